import { expect, test } from 'vitest';
import { FLAGS, formatFlag } from '../../src/settings/flags.js';

const SWITCHES = FLAGS.filter(({ type, negatedHelp }) => type.kind === 'switch' && !negatedHelp);

test.for(SWITCHES)('--$long is passed only for the value that it stands for', (flag) => {
  const meaning = !flag.long.startsWith('no-');
  expect(formatFlag(flag, meaning)).toEqual([`--${flag.long}`]);
  expect(formatFlag(flag, !meaning)).toEqual([]);
});

test.for(FLAGS.filter(({ negatedHelp }) => negatedHelp))('--$long has three states', (flag) => {
  const words = [true, false, undefined].map((value) => formatFlag(flag, value));
  expect(words).toEqual([[`--${flag.long}`], [`--no-${flag.long}`], []]);
});
