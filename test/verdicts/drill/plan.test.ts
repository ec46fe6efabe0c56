import { expect, test } from 'vitest';
import { formatRepetition, validateDrillPlan } from '../../../src/verdicts/drill/plan.js';

test.each([
  [{ duration: 3 }, '--duration applies only to kms-hangs and kms-away'],
  [{ severe: true }, '--severe adds nothing to --only'],
])('a drill refuses %o if it would have no effect', (options, message) => {
  expect(() => validateDrillPlan({ only: ['login-lost'], ...options })).toThrow(message);
});

test.each([
  ['login-lost', '--strict'],
  ['kms-away', '--duration 3 --strict'],
] as const)('the command that repeats %s has no option that would be refused', (name, kept) => {
  const argv = 'drill --severe --duration 3 --strict -- app'.split(' ');
  const repetition = formatRepetition({ name }, { argv, command: ['app'] });
  expect(repetition).toBe(`keyspan drill --only ${name} ${kept} -- app`);
});

test('the command that repeats a run has its places, and the options that choose its calls', () => {
  const argv = 'drill --exhaustive --call Sign --include-set-up --all -- app'.split(' ');
  expect(
    formatRepetition({ name: 'login-lost', places: ['a', 'b'] }, { argv, command: ['app'] }),
  ).toBe(
    'keyspan drill --only login-lost --place a --place b --exhaustive --include-set-up -- app',
  );
});
