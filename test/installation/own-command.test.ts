import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ownCommand } from '../../src/installation/own-command.js';
import { quoteWord } from '../../src/core/text/shell-words.js';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('suggests npx only in a project that has keyspan installed', () => {
  const project = temporaryDirectory();
  const binaries = join(project, 'node_modules', '.bin');
  const within = join(project, 'src', 'deep');
  for (const folder of [binaries, within]) mkdirSync(folder, { recursive: true });
  writeFileSync(join(binaries, 'keyspan'), '', { mode: 0o755 });
  expect(ownCommand(within, {})).toBe('npx --no -- keyspan');
  expect(ownCommand(within, { PATH: packageFile('bin') })).toBe('keyspan');
  const elsewhere = temporaryDirectory();
  const program = `node ${quoteWord(packageFile('dist/cli/keyspan.cjs'))}`;
  expect(ownCommand(elsewhere, { PATH: binaries })).toBe(program);
  writeFileSync(join(elsewhere, 'keyspan'), '', { mode: 0o755 });
  expect(ownCommand(elsewhere, { PATH: `${binaries}:${elsewhere}` })).toBe('keyspan');
});

test('quotes words for the shell', () => {
  expect(quoteWord('/opt/a-b_c/1.2')).toBe('/opt/a-b_c/1.2');
  expect(quoteWord("/it's $HOME")).toBe(String.raw`'/it'\''s $HOME'`);
});
