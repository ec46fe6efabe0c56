import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import { LIST, parseDifferences } from '../../../scripts/previous/differences.mjs';
import { read } from '../../../scripts/testing/test-files.mjs';
import { readVersion } from '../../../src/core/package-file.js';

const CHANGELOG = `# Changelog

## 1.1.0 (unreleased)

### Headlines

- A headline has its own words.

### Upgrading

- Write the new
  name instead.

### Security and lost data

- A fix has its own words.

## 1.0.0

### Upgrading

- Take the older step.
`;
const ENTRY = { file: 'a', test: 'one', failure: 'differs', upgrading: 'the new name instead' };

const parse = (list: unknown, version = '1.1.0') =>
  parseDifferences(stringify(list), { changelog: CHANGELOG, version });

test('an entry may quote Upgrading across its lines', () => {
  expect(parse([ENTRY])).toEqual([ENTRY]);
});

test.each([
  ['quotes a headline', { upgrading: 'A headline has' }, 'lacks under Upgrading for 1.1.0'],
  ['quotes a fix', { upgrading: 'A fix has' }, 'lacks under Upgrading'],
  ["quotes an earlier release's step", { upgrading: 'the older step' }, 'lacks under Upgrading'],
  ['quotes too little', { upgrading: 'the new' }, 'at least 3 words'],
  ['quotes nothing', { upgrading: undefined }, 'needs a string in "upgrading"'],
  ['matches every failure', { failure: ' ' }, 'needs a string in "failure"'],
  ['has an unknown field', { why: 'Reworded.' }, 'unknown field "why"'],
])('an entry that %s is refused', (_what, fields, message) => {
  expect(() => parse([ENTRY, { ...ENTRY, ...fields }])).toThrow(
    new RegExp(`^Entry 2 .*${message}`),
  );
});

test('an entry does not outlive its version', () => {
  expect(() => parse([ENTRY], '1.2.0')).toThrow('lacks under Upgrading for 1.2.0');
});

test('a file without a list is refused', () => {
  expect(() => parse(ENTRY)).toThrow('must be a list');
});

test('the changelog names each listed difference', () => {
  const current = { changelog: read('CHANGELOG.md'), version: readVersion() };
  expect(parseDifferences(read(LIST), current)).toBeInstanceOf(Array);
});
