import { expect, test } from 'vitest';
import { describeLoggedProblems } from '../../../src/cli/installation/logged-problems.js';

test('a failed start shows each problem once, and the output of a crash', () => {
  const err = { message: 'the disk is full', stack: 'at start' };
  const records = [
    { level: 30, time: '10:00', msg: 'starting' },
    { level: 40, time: '10:01', msg: 'the HSM failed', err },
    { level: 40, time: '10:02', msg: 'the HSM failed', err },
    { level: 60, time: '10:03', msg: 'giving up' },
  ];
  const log = [...records.map((record) => JSON.stringify(record)), 'Out of memory', ''].join('\n');
  expect(describeLoggedProblems(log)).toEqual([
    '10:02 the HSM failed: the disk is full',
    '10:03 giving up',
    'Out of memory',
  ]);
});
