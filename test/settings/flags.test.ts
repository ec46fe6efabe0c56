import { expect, test } from 'vitest';
import { FLAGS, formatFlag } from '../../src/settings/flags.js';

const SWITCHES = FLAGS.filter(({ type }) => type.kind === 'switch');

test.for(SWITCHES)('--$long is passed only for the value that it stands for', (flag) => {
  const meaning = !flag.long.startsWith('no-');
  expect(formatFlag(flag, meaning)).toEqual([`--${flag.long}`]);
  expect(formatFlag(flag, !meaning)).toEqual([]);
});
