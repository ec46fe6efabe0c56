import { execFileSync } from 'node:child_process';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { printable } from '../../../src/core/text/printable-text.js';
import { quoteForScript, quoteWord, sh } from '../../../src/core/text/shell-words.js';

const character = fc.constantFrom(
  ...'ab \'"\\$`!*?~#=,%;&|<>(){}[]-\n\t\u001b\u202eä🔑'.match(/./gsu),
);
const words = await fc.sample(fc.string({ unit: character, maxLength: 8 }), {
  seed: 1,
  numRuns: 500,
});

function passThrough(shell: string, quoted: readonly string[]): string[] {
  const script = `printf '%s\\0' ${quoted.join(' ')}`;
  return execFileSync(shell, ['-c', script], { encoding: 'utf8' }).split('\0').slice(0, -1);
}

test('a word for people reaches the program unchanged, and is safe to show', () => {
  const quoted = words.map(quoteWord);
  expect(passThrough('bash', quoted)).toEqual(words);
  expect(quoted.map(printable)).toEqual(quoted);
});

test('a word for a script reaches the program unchanged in a POSIX shell', () => {
  expect(passThrough('sh', words.map(quoteForScript))).toEqual(words);
});

test('a template quotes its values, and joins its lines', () => {
  const command = sh`run ${'a b'} ${7}
    --in ${{ quoted: '"$FILE"' }}`;
  expect(command).toBe(`run 'a b' 7 --in "$FILE"`);
});
