import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { downloadMicromamba, MICROMAMBA_FILE } from '../support/programs/installed-programs.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('a download of micromamba is used only if its checksum is right', () => {
  const [release, folder] = [temporaryDirectory(), temporaryDirectory()];
  const download = (): void => downloadMicromamba(folder, `file://${release}`);
  expect(download).toThrow('Install micromamba');

  const program = '#!/bin/sh\necho it runs\n';
  const path = join(release, MICROMAMBA_FILE);
  writeFileSync(`${path}.sha256`, `${createHash('sha256').update(program).digest('hex')}\n`);
  writeFileSync(path, `${program}# damaged`);
  expect(download).toThrow('Install micromamba');

  writeFileSync(path, program);
  download();
  expect(execFileSync(join(folder, 'micromamba'), { encoding: 'utf8' })).toBe('it runs\n');
});
