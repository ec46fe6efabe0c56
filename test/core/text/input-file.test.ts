import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readInputFile, withFile, withFileAsync } from '../../../src/core/text/input-file.js';
import { decodeJson } from '../../../src/core/text/input-json.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('a read error names the file and the reason', () => {
  const folder = temporaryDirectory();
  const path = (name: string, content?: string | Buffer): string => {
    if (content !== undefined) writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  symlinkSync('circle', path('circle'));
  const cases: readonly (readonly [string, string])[] = [
    [path('none'), 'there is no such file or folder (ENOENT)'],
    [folder, 'it is a folder (EISDIR)'],
    [join(path('file', ''), 'x'), 'a part of its path is not a folder (ENOTDIR)'],
    [path('circle'), 'its symbolic links form a loop (ELOOP)'],
    [path('x'.repeat(300)), 'its name is too long (ENAMETOOLONG)'],
    [path('long', 'x'.repeat(11)), 'it has more than 10 bytes'],
    ['/dev/zero', 'it has more than 10 bytes'],
    ['/dev/null', 'it is empty'],
    [path('page', Buffer.from('[]\nö', 'latin1')), 'line 2 is not UTF-8'],
  ];
  for (const [name, why] of cases) {
    expect(() => readInputFile(name, 10, decodeJson)).toThrow(
      `The file ${name} cannot be read: ${why}`,
    );
  }
  expect(() => readInputFile('a\0b\nc', 10)).toThrow(
    String.raw`The file a\u0000b\nc cannot be read: its name has an invalid character`,
  );
});

test('a write error names the file and the reason', async () => {
  const nowhere = join(temporaryDirectory(), 'none', 'x');
  const why = `The file ${nowhere} cannot be written: there is no such folder (ENOENT)`;
  expect(() => withFile(nowhere, 'written', () => mkdirSync(nowhere))).toThrow(why);
  const full = withFileAsync('/dev/full', 'written', () => writeFile('/dev/full', 'x'));
  await expect(full).rejects.toThrow('The file /dev/full cannot be written: the disk is full');
  const mistake = (): never => {
    throw new TypeError('a mistake');
  };
  expect(() => withFile('x', 'read', mistake)).toThrow(TypeError);
});
