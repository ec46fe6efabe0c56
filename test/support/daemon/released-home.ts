import { execFileSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { DaemonFixture } from './daemon-fixture.js';

const LOCK_TIMEOUT_SECONDS = 400;

/**
 * All copies of a home have the same addresses. A copy in SQLite takes others if they are in use,
 * so such copies share the lock. A copy in etcd cannot, and must be the only one.
 */
export function lockAddresses(archive: string, mode: 'shared' | 'exclusive'): Disposable {
  const file = openSync(archive, 'r');
  // the lock belongs to the open file, and so outlasts the command
  const words = [`--${mode}`, `--timeout=${LOCK_TIMEOUT_SECONDS}`, '0'];
  if (process.platform === 'linux') execFileSync('flock', words, { stdio: [file] });
  return { [Symbol.dispose]: () => closeSync(file) };
}

/** Unpacks a home that an earlier release has written, without starting a daemon on it. */
export function unpackHome(archive: string): DaemonFixture {
  const fixture = DaemonFixture.prepare();
  fixture.hold(lockAddresses(archive, 'shared'));
  execFileSync('tar', ['-xzf', archive, '-C', fixture.home.root, '--strip-components=1']);
  return fixture;
}
