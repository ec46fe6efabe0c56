import { expect, test } from 'vitest';
import { watchProgress } from '../../../src/verdicts/drill/time-limit.js';

test.each([
  ['works through its calls', 1_000_000, [500_000, 520_000], true],
  ['has stopped', 1_000_000, [500_000, 500_000], false],
  ['pauses between its attempts', 1_000_000, [500_000, 500_010], false],
  ['retries for ever', 1_000_000, [1_900_000, 2_100_000], false],
  ['should have only a few calls to make', 500, [200, 400], false],
])('at its time limit, a program that %s', (_, usual, counts, isBusy) => {
  const look = watchProgress({ calls: { C_Sign: usual } });
  expect(counts.map((C_Sign) => look([{ drill: { calls: { C_Sign } } }])).at(-1)).toBe(isBusy);
});
