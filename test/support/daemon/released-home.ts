import { execFileSync } from 'node:child_process';
import { DaemonFixture } from './daemon-fixture.js';

/** Unpacks a home that an earlier release has written, without starting a daemon on it. */
export function unpackHome(archive: string): DaemonFixture {
  const fixture = DaemonFixture.prepare();
  execFileSync('tar', ['-xzf', archive, '-C', fixture.home.root, '--strip-components=1']);
  return fixture;
}
