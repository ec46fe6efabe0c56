import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { NewFiles } from '../../../src/hsm/token/new-files.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('each object is found once, in a small folder, a watched one, and after lost events', async () => {
  const folder = temporaryDirectory();
  writeFileSync(join(folder, 'old.object'), '');
  const files = new NewFiles(folder);
  // 9,000 objects cause more events than Linux keeps
  for (const [round, count] of [1, 0, 300, 1, 1, 0, 5, 9_000, 1].entries()) {
    const names = Array.from({ length: count }, (_, index) => `${round}-${index}.object`).sort();
    for (const name of names) {
      writeFileSync(join(folder, name), '');
      writeFileSync(join(folder, name.replace('object', 'lock')), '');
    }
    expect(files.peek().sort()).toEqual(names);
    const taken = new Set<string>();
    await files.moveTo(taken);
    expect([...taken].sort()).toEqual(names);
  }
});
