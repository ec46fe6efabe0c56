import { expect, test } from 'vitest';
import { durationMs, durationText } from '../../../src/core/text/duration.js';

const DAY_MS = 86_400_000;

test.each([
  ['30d', 30 * DAY_MS],
  ['12h', DAY_MS / 2],
  ['2w', 14 * DAY_MS],
  ['1w2d3h4m5s', 9 * DAY_MS + 11_045_000],
  ['0s', 0],
  ['-1d', -DAY_MS],
])('parses the duration %s', (text, ms) => expect(durationMs(text)).toBe(ms));

test.each(['', '30', 'd', '3 d', '1.5d', '--1d', '1y', '30D', '2700w', '9999999999d'])(
  'refuses the duration %o',
  (text) => {
    expect(() => durationMs(text)).toThrow(expect.objectContaining({ code: 'KeyspanUsage' }));
  },
);

test.each([
  [31 * DAY_MS, '31d'],
  [DAY_MS + 3_600_000 + 60_000 + 1_400, '1d1h1m1s'],
  [400, '0s'],
])('formats %i ms as %s', (ms, text) => expect(durationText(ms)).toBe(text));
