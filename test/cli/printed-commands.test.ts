// Checks the `keyspan` commands in messages and in the console against the real commands.
import type { Command } from 'commander';
import { describe, expect, test } from 'vitest';
import { withoutComments } from '../../scripts/testing/imports.mjs';
import { findCommand, listPath } from '../../src/cli/help/guesses.js';
import { loadProgram } from '../../src/cli/program.js';
import { packageFile } from '../../src/core/package-file.js';
import { readFiles } from '../support/tidy.js';

const program = await loadProgram([]);
const sources = readFiles(packageFile('.').replace(/\/$/, ''), ['src']).filter(({ path }) =>
  /\.tsx?$/.test(path),
);

/** Words of a message that follow `keyspan`, as in "the surrounding keyspan command". */
const NO_COMMANDS = /^(?:command|complete|found|on the PATH|\S+ v?1\b|s3 |and )/;
/** These pass their arguments on to another program. */
const FOREIGN = ['aws', 'cloudhsm-cli'];

const listFlags = (command: Command): (string | undefined)[] => [
  '--help',
  '--all',
  ...command.options.map(({ long }) => long),
];

/** Prose may follow such a command, so only its name and its options can be checked. */
function isValidInProse(line: string): boolean {
  const path = line.split(' ').filter((word) => !word.startsWith('-'));
  const command = findCommand(program, path) ?? findCommand(program, path.slice(0, 1));
  if (!command) return false;
  if (FOREIGN.includes(command.name())) return true;
  const flags = (line.split(' -- ')[0] ?? '').match(/(?<= )--[a-z][\w-]*/g) ?? [];
  return flags.every((flag) => listFlags(command).includes(flag));
}

const BUILT =
  /\b(?:sh|inlineSh)`[^`]*?\bkeyspan ([^`]*)`(?:\s+\+\s+formatOptions\(\{([^}]*)\}\))?/g;

/** Lists the commands in `sh` templates, with VALUE for each value and with their options. */
function listBuilt(source: string): string[] {
  return [...source.matchAll(BUILT)].map(([, template = '', options = '']) => {
    const names = [...options.matchAll(/(?:^|,)\s*'?([\w-]+)/g)].map(([, name]) => name);
    const words = template.replaceAll(/\$\{[^}]*\}/g, 'VALUE').split(/\s+/);
    return [...words, ...names.flatMap((name) => [`--${name}`, 'VALUE'])].join(' ');
  });
}

function findFault(line: string): string | undefined {
  const words = line.split(' ');
  const command = findCommand(program, words);
  if (!command || command.commands.length > 0) return 'there is no such command';
  if (FOREIGN.includes(command.name())) return undefined;
  const rest = words.slice(listPath(command).length);
  let operands = 0;
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const option = command.options.find(({ long }) => long === word);
    if (!word.startsWith('--')) operands += 1;
    else if (!listFlags(command).includes(word)) return `${word} is unknown`;
    else if (option?.required && (rest.shift() ?? '--').startsWith('--')) {
      return `${word} needs a value`;
    }
  }
  const { registeredArguments } = command;
  const takesAny = registeredArguments.some(({ variadic }) => variadic);
  return takesAny || operands <= registeredArguments.length ? undefined : 'too many arguments';
}

/** Lists the commands that get a value without `sh`, which would neither quote nor check it. */
function listUnbuilt(source: string): string[] {
  const others = withoutComments(source).replaceAll(/\b(?:sh|inlineSh)`[^`]*`/g, '');
  const found = [...others.matchAll(/(?<![\w/.-])keyspan ([a-z][\w -]*)\$\{/g)];
  return found
    .map(([, words = '']) => words)
    .filter((words) => !NO_COMMANDS.test(words))
    .filter((words) => !FOREIGN.some((name) => words.startsWith(name)));
}

test('every command that a message names exists, with its options', () => {
  const named = sources
    .flatMap(({ text }) => text.match(/(?<![\w/.-])keyspan [a-z](?:[\w:-]| (?=\S))*/g) ?? [])
    .map((line) => line.slice('keyspan '.length))
    .filter((line) => !NO_COMMANDS.test(line));
  expect(named.length).toBeGreaterThan(150);
  expect([...new Set(named)].filter((line) => !isValidInProse(line))).toEqual([]);
});

test('every command with a value in it is valid to its end', () => {
  const built = sources.flatMap(({ text }) => listBuilt(text));
  expect(built.length).toBeGreaterThan(70);
  const faults = built.map((line) => [line, findFault(line)]);
  expect(faults.filter(([, fault]) => fault !== undefined)).toEqual([]);
});

test('every command with a value in it is built with sh', () => {
  const prose = [
    'src/verdicts/analysis/record-text.ts: up has ',
    'src/operator/seeds/seed-warnings.ts: check lists ',
  ];
  const unbuilt = sources.flatMap(({ path, text }) =>
    listUnbuilt(text).map((words) => `${path}: ${words}`),
  );
  expect(unbuilt.filter((place) => !prose.includes(place))).toEqual([]);
});

describe('the checks find', () => {
  const value = `\${id}`;

  test.each([
    [`key-store connect ${value} --reset-pasword\``, '--reset-pasword is unknown'],
    [`hsm add\` + formatOptions({ zone, zones: 1 })`, '--zones is unknown'],
    [`hsm start ${value} ${value}\``, 'too many arguments'],
    [`hsm ${value} ${value}\``, 'there is no such command'],
    [`backup create --cluster --skip-lost\``, '--cluster needs a value'],
  ])('the fault in %s', (rest, fault) => {
    expect(listBuilt(`sh\`keyspan ${rest}`).map(findFault)).toEqual([fault]);
  });

  test('a value outside sh', () => {
    expect(listUnbuilt(`\`Run keyspan key show ${value}.\``)).toEqual(['key show ']);
  });
});
