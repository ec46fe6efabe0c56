import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { removeLargeFolder } from '../../../src/core/files/large-folder.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('a folder is removed with its files and links, but not their targets', async () => {
  const parent = temporaryDirectory();
  const outside = temporaryDirectory();
  writeFileSync(join(outside, 'kept'), '');
  mkdirSync(join(parent, 'hsm/tokens'), { recursive: true });
  for (let file = 0; file < 150; file += 1) writeFileSync(join(parent, `hsm/tokens/${file}`), '');
  for (const link of ['link', 'hsm/link']) symlinkSync(outside, join(parent, link));

  for (const name of ['hsm', 'link', 'missing']) await removeLargeFolder(join(parent, name));
  expect([readdirSync(parent), readdirSync(outside)]).toEqual([[], ['kept']]);
});
