import { expect, test } from 'vitest';
import { takeDrillOptions } from '../../../src/cli/run/drill-options.js';
import { formatRepetition } from '../../../src/verdicts/drill/drill-options.js';

test.each([
  [{ duration: 3 }, '--duration applies only to kms-hangs and kms-away'],
  [{ severe: true }, '--severe adds nothing to --only'],
])('a drill refuses %o if it would have no effect', (drillExtras, message) => {
  expect(() => takeDrillOptions({ drill: ['login-lost'], drillExtras })).toThrow(message);
});

test.each([
  ['login-lost', '--strict'],
  ['kms-away', '--duration 3 --strict'],
] as const)('the command that repeats %s has no option that would be refused', (name, kept) => {
  const argv = 'drill --severe --duration 3 --strict -- app'.split(' ');
  const repetition = formatRepetition({ name }, { argv, command: ['app'] });
  expect(repetition).toBe(`keyspan drill --only ${name} ${kept} -- app`);
});
