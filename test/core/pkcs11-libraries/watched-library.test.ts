// @module-tag disk
// @module-tag linux
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { examineLibrary } from '../../../src/core/pkcs11-libraries/watched-library.js';
import { provideArtifact } from '../../../src/native-files/lookup.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

function write(content: string | Buffer): string {
  const path = join(temporaryDirectory(), 'library.so');
  writeFileSync(path, content);
  return path;
}

test('a copy of SoftHSM2 is recognized under any name', () => {
  expect(examineLibrary(write(readFileSync(findModuleLibrary()))).isSoftHsm).toBe(true);
});

test.each<[string, () => string | Promise<string>]>([
  ['there is no such file', () => '/missing.so'],
  ['it is not a file', () => '/'],
  ['it is not a shared library', () => write('text')],
  ['it is truncated', () => write(readFileSync(findModuleLibrary()).subarray(0, 50_000))],
  ['it has no function C_GetFunctionList', () => '/bin/sh'],
  ["it is Keyspan's own module", () => provideArtifact('module')],
])('a library is refused if %s', async (reason, find) => {
  const path = await find();
  expect(() => examineLibrary(path)).toThrow(`"${path}" cannot be watched: ${reason}`);
});
