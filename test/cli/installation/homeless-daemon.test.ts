import { mkdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { noticeDeletion } from '../../../src/cli/installation/homeless-daemon.js';
import { newHome } from '../../../src/core/home-paths.js';
import { readVersion } from '../../../src/core/package-file.js';
import type { InstallationStatus } from '../../../src/protocol/keyspan/operator.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test.each([
  ['an older daemon that has recreated a folder', '0.13.0', 'hsms', 'deleted'],
  ['an older daemon that still has its store', '0.13.0', 'store', undefined],
  ['an older daemon that still has its secrets', '0.13.0', 'secrets', undefined],
  ['a daemon that would report it itself', readVersion(), 'hsms', undefined],
] as const)('a command judges the home of %s', (_, version, folder, change) => {
  const home = newHome(temporaryDirectory());
  mkdirSync(home[folder]);
  expect(noticeDeletion(home, { version } as InstallationStatus).homeChange).toBe(change);
});
