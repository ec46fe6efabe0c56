import { existsSync, lstatSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SharedDirectory } from '../../../src/machines/joining/shared-directory.js';
import { refused } from '../../support/refusal.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** A file in a new home. */
function newFile(content?: string): string {
  const file = join(temporaryDirectory(), 'root.pem');
  if (content !== undefined) writeFileSync(file, content);
  return file;
}

const read = (file: string): string => readFileSync(file, 'utf8');

test("the first home's file is shared, and a different one in another home is kept", () => {
  const shared = new SharedDirectory(temporaryDirectory());
  const files = [newFile(), newFile('first'), newFile('own')];
  for (const file of [...files, ...files]) shared.linkFile(file);
  expect(files.map(read)).toEqual(['first', 'first', 'own']);

  for (const file of files) shared.takeBack('machine', { folders: [], file });
  expect(files.map(read)).toEqual(['first', 'first', 'own']);
  expect(files.filter((file) => lstatSync(file).isSymbolicLink())).toEqual([]);
});

test('a link to a file that was never created leaves nothing behind', () => {
  const shared = new SharedDirectory(temporaryDirectory());
  const file = newFile();
  shared.linkFile(file);
  expect(existsSync(file)).toBe(false);
  shared.takeBack('machine', { folders: [], file });
  expect(lstatSync(file, { throwIfNoEntry: false })).toBeUndefined();
});

test('a home that is given as its own shared directory keeps its files', () => {
  const home = temporaryDirectory();
  const folder = join(home, 'backups');
  mkdirSync(folder);
  writeFileSync(join(folder, 'backup'), 'keys');
  expect(() => new SharedDirectory(home).link(folder, 'backups')).toThrow(refused('KeyspanConfig'));
  expect(read(join(folder, 'backup'))).toBe('keys');
});
