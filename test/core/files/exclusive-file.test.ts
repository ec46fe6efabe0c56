// @module-tag disk
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createExclusively } from '../../../src/core/files/exclusive-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('the first content stays, in a private file, and no draft is left', () => {
  const folder = temporaryDirectory();
  const path = join(folder, 'file');
  expect([createExclusively(path, 'a'), createExclusively(path, 'b')]).toEqual([true, false]);
  expect([readFileSync(path, 'utf8'), statSync(path).mode & 0o777]).toEqual(['a', 0o600]);
  expect(readdirSync(folder)).toEqual(['file']);
});
