import { expect, test } from 'vitest';
import { buildFault } from '../../../src/core/faults/fault-settings.js';

const build = (delay: number | string) =>
  buildFault({ action: 'kms:Sign', when: 'before', nth: 1, times: 1, delay }, async (id) => id);

test.each([
  [5, 5],
  ['5', 5],
  ['500ms', 500],
  ['5s', 5_000],
  ['1.5s', 1_500],
])('the delay %j has %i ms, for the command and for every kit', async (delay, ms) => {
  expect((await build(delay)).rule.action).toEqual({ do: 'delay', ms });
});

test.each([0, -1, 1.5, '', 'soon', '5 s', '1e9s', 2 ** 40])('the delay %j is refused', (delay) =>
  expect(build(delay)).rejects.toThrow('milliseconds, or a duration such as 2s'),
);
