import { linkSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { HeldFile } from '../../../src/core/files/held-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

function replace(path: string, create: (other: string) => void): void {
  create(`${path}.new`);
  renameSync(`${path}.new`, path);
}

function replaceFolder(path: string, create: (folder: string) => void): void {
  rmSync(dirname(path), { recursive: true });
  create(dirname(path));
}

test.each<[string, string, (path: string) => void]>([
  ['new content', 'same', (path) => writeFileSync(path, 'new')],
  ['a hard link in its place', 'same', (path) => replace(path, (to) => linkSync(path, to))],
  ['another file', 'other', (path) => replace(path, (to) => writeFileSync(to, 'old'))],
  ['a deletion', 'missing', (path) => rmSync(path)],
  ['a renamed folder', 'missing', (path) => renameSync(dirname(path), `${dirname(path)}.old`)],
  ['ENOTDIR', 'unknown', (path) => replaceFolder(path, (folder) => writeFileSync(folder, ''))],
  ['ELOOP', 'unknown', (path) => replaceFolder(path, (folder) => symlinkSync(folder, folder))],
])('after %s, the file at the path is %s', (_, presence, change) => {
  const path = join(temporaryDirectory(), 'folder', 'file');
  mkdirSync(dirname(path));
  writeFileSync(path, 'old');
  const held = HeldFile.open(path);
  change(path);
  expect(held?.compare(path)).toBe(presence);
});
