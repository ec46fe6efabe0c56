import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { isUsable, needsDisk, DISK_TESTS } from '../support/runner/temporary-place.js';

test('each test that is listed as needing a disk exists', () => {
  const names = readdirSync(packageFile('test'), { recursive: true, encoding: 'utf8' });
  const isThere = (start: string): boolean =>
    names.some((name) => `test/${name}`.startsWith(start));
  expect(DISK_TESTS.filter((start) => !isThere(start))).toEqual([]);
  expect(needsDisk(packageFile('test/store/sqlite/sqlite.test.ts'))).toBe(true);
  expect(needsDisk(packageFile('test/faults/daemon.slow.test.ts'))).toBe(false);
});

test('a missing folder is not usable, and probing a folder leaves nothing in it', () => {
  const folder = temporaryDirectory();
  expect(isUsable(join(folder, 'missing'))).toBe(false);
  isUsable(folder);
  expect(readdirSync(folder)).toEqual([]);
});
