import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test.each([
  'check --baseline INPUT --junit INPUT -- true',
  'check --baseline INPUT --junit LINK -- true',
  'check --report INPUT -- sh INPUT',
  'check --seed INPUT --report INPUT -- true',
  'check --report INPUT -- with-seed-variable',
  'drill --baseline INPUT --junit INPUT -- true',
  'report --baseline INPUT --junit INPUT',
])('keyspan %s overwrites nothing', async (command) => {
  const home = temporaryDirectory();
  const paths = { INPUT: join(home, 'input.json'), LINK: join(home, 'link.json') };
  writeFileSync(paths.INPUT, '{}');
  symlinkSync(paths.INPUT, paths.LINK);
  const words = command.split(' ').map((word) => paths[word] ?? word);
  const env = { KEYSPAN_SEED: command.endsWith('variable') ? paths.INPUT : undefined };
  const { code, stderr } = await quickKeyspan(words, { home, env });
  expect(stderr).toContain('is also an input');
  expect(code).toBe(252);
  expect(readFileSync(paths.INPUT, 'utf8')).toBe('{}');
});
