import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { writeSources } from '../../../src/pkcs11/module/sources.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('the sources are written to one folder with their tables, without TypeScript files', () => {
  const folder = temporaryDirectory();
  writeFileSync(`${folder}/old.c`, 'of an earlier version');
  writeSources(packageFile('src/pkcs11/module'), folder, '1.2.3');
  const names = readdirSync(folder);
  expect(names).toEqual(expect.arrayContaining(['call.c', 'pkcs11.h', 'tables.c', 'tables.h']));
  expect(names.filter((name) => !/\.[ch]$/.test(name) || name === 'old.c')).toEqual([]);
  expect(readFileSync(`${folder}/tables.h`, 'utf8')).toContain('#define VERSION_MINOR 2\n');
});
