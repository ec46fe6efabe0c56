import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { FLAGS } from '../../src/settings/flags.js';
import { shareKeyspan, startKeyspan } from '../../src/testing/testing.js';
import { keyspan } from '../../src/testing/vitest/config.js';

const PAGE = readFileSync(packageFile('docs/reference/javascript-api.md'), 'utf8');

const FLAGS_IN_CAMEL_CASE = FLAGS.filter(({ name, help }) => help && name !== 'ephemeral').map(
  ({ option }) => option,
);

/** Gives a value to each option that the reference lists for a type. */
function fillDocumented(type: string): Record<string, unknown> {
  const section = PAGE.split('\n### ').find((text) => text.startsWith(`${type}\n`)) ?? '';
  const names = [...section.matchAll(/`(\w+)\?/g)].map(([, name]) => name);
  expect(names).toContain('seed');
  return Object.fromEntries([...names, ...FLAGS_IN_CAMEL_CASE].map((name) => [name, true]));
}

const unknownOption = (name: string): unknown =>
  expect.objectContaining({
    code: 'KeyspanUsage',
    message: expect.stringMatching(`^Keyspan has no option ${name}\\.`),
  });

describe.each([
  { name: 'startKeyspan', start: startKeyspan, type: 'KeyspanOptions', foreign: 'perService' },
  { name: 'shareKeyspan', start: shareKeyspan, type: 'KeyspanOptions', foreign: 'separate' },
  {
    name: 'the vitest plugin',
    start: async (options: object) => keyspan(options),
    type: 'VitestOptions',
    foreign: 'clock',
  },
])('$name', ({ start, type, foreign }) => {
  test.each([
    ['hsm', 2],
    ['clusters', false],
    ['tokens', []],
    ['cloudhsmClient', true],
    ['projectSettings', {}],
    [foreign, true],
  ])('refuses the unknown option %s', async (name, value) => {
    await expect(start({ [name]: value })).rejects.toEqual(unknownOption(name));
  });

  test('objects to no documented option, and to none that is undefined', async () => {
    const options = { ...fillDocumented(type), unset: undefined, last: true };
    await expect(start(options)).rejects.toEqual(unknownOption('last'));
  });
});
