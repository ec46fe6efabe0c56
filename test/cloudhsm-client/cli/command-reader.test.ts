import { expect, test } from 'vitest';
import { readCommands } from '../../../src/cloudhsm-client/cli/command-reader.js';
import { splitWords } from '../../../src/cloudhsm-client/cli/split-words.js';
import { LIMITS } from '../../../src/core/limits.js';

/** @returns the text of each command, or its failure */
async function read(lines: readonly string[]): Promise<string[]> {
  const rest = [...lines];
  const line = (): Promise<string | undefined> => Promise.resolve(rest.shift());
  const input = { line, continuation: line, addToHistory: () => undefined };
  const commands: string[] = [];
  for await (const command of readCommands(input, () => '')) {
    commands.push('text' in command ? command.text : `failure: ${command.failure}`);
  }
  return commands;
}

test.each([
  [
    ['a \\', '  b \\', '  c'],
    ['a', 'b', 'c'],
  ],
  [['a\\', 'b'], ['ab']],
  [['\\', 'a'], ['a']],
  [['a \\', ''], ['a']],
  [['a\\\\\\', 'b'], ['a\\b']],
  [['"a \\', 'b"'], ['a b']],
  [[`"it's \\`, 'b"'], [`it's b`]],
  [
    [`'a"' \\`, 'b'],
    ['a"', 'b'],
  ],
  [
    [`\\' \\`, 'b'],
    [`'`, 'b'],
  ],
])('%j is one command with the words %j', async (lines, words) => {
  const commands = await read([...lines, 'next']);
  expect(commands.map(splitWords)).toEqual([words, ['next']]);
});

test.each(['a\\\\', 'a\\ ', `'a\\`, `'a\\'`, '"a', '"a\\\\'])(
  '%j is not continued',
  async (line) => {
    expect(await read([line, 'next'])).toEqual([line, 'next']);
  },
);

test('a command that the input cuts off is not run', async () => {
  expect(await read(['first', 'key delete \\'])).toEqual([
    'first',
    'failure: The input ends after a backslash, so the command was not run',
  ]);
});

test('no part of a command with too many lines is run', async () => {
  const max = LIMITS.cli_command_max_lines;
  const command = (count: number): string[] => [...Array<string>(count - 1).fill('a\\'), 'a'];
  const failure = `failure: A command can have at most ${max} lines`;
  const lines = [max, max + 1, max + 3, 1].flatMap(command);
  expect(await read(lines)).toEqual(['a'.repeat(max), failure, failure, 'a']);
});
