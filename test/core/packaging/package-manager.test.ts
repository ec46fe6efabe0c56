// @module-tag disk
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { installCommand } from '../../../src/core/packaging/package-manager.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const PACKAGES = { 'apt-get': 'softhsm2', dnf: 'softhsm', apk: 'softhsm', brew: 'softhsm' };

/** Returns a PATH that contains only the given package managers. */
function pathWith(...names: string[]): { PATH: string } {
  const folder = temporaryDirectory();
  for (const name of names) writeFileSync(join(folder, name), '', { mode: 0o755 });
  return { PATH: folder };
}

test.each([
  ['apt-get', 'apt-get update && apt-get install -y softhsm2'],
  ['dnf', 'dnf install -y softhsm'],
  ['apk', 'apk add softhsm'],
  ['brew', 'brew install softhsm'],
])('%s', (name, command) => {
  expect(installCommand(PACKAGES, pathWith(name), true)).toBe(`Run: ${command}`);
  const asUser = name === 'brew' ? command : command.replaceAll(name, `sudo ${name}`);
  expect(installCommand(PACKAGES, pathWith(name), false)).toBe(`Run: ${asUser}`);
});

test('on an unknown system, only the package is named', () => {
  expect(installCommand(PACKAGES, pathWith())).toBe('Install the package softhsm2.');
});
