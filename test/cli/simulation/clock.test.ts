import { describe, expect, test } from 'vitest';
import { durationMs, durationText } from '../../../src/cli/simulation/clock.js';
import type { Outcome } from '../../support/daemon/command.js';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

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

describe('the command', () => {
  const installation = useFakeInstallation(() => ahead);

  const real = '2030-01-01T00:00:00.000Z';
  const ahead = { civil: '2030-02-01T00:00:00.000Z', real, offsetMs: 31 * DAY_MS };
  const run = (...args: readonly string[]): Promise<Outcome> =>
    quickKeyspan(['clock', ...args], { home: installation.home.root });

  test('shows the simulated time', async () => {
    const outcome = await run('show');
    expect([outcome.code, outcome.stdout.toString()]).toEqual([
      0,
      `2030-02-01T00:00:00.000Z, 31d ahead of the machine's clock (${real})\n`,
    ]);
    expect(JSON.parse((await run('show', '--json')).stdout.toString())).toEqual({
      ...ahead,
      simulated: ahead.civil,
    });
    installation.admin = () => ({ civil: real, real, offsetMs: 0 });
    expect((await run('show')).stdout.toString()).toBe(
      `${real}, the same as the machine's clock\n`,
    );
  });

  test.each<[string[], string, object]>([
    [['advance', '31d'], 'ClockAdvance', { byMs: 31 * DAY_MS, force: false }],
    [['advance', '--force', '--', '-1d'], 'ClockAdvance', { byMs: -DAY_MS, force: true }],
    [['reset'], 'ClockReset', { force: false }],
    [['reset', '--force'], 'ClockReset', { force: true }],
  ])('%j calls the daemon', async (args, action, params) => {
    expect((await run(...args)).code).toBe(0);
    expect(installation.calls).toEqual([{ action, params }]);
  });

  test('refuses a missing or invalid duration', async () => {
    for (const args of [['advance'], ['advance', 'soon'], ['advance', '1d', '2d']]) {
      expect((await run(...args)).code).toBe(252);
    }
    expect(installation.calls).toEqual([]);
  });
});
