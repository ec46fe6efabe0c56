// The load's verdict on simulated proxies, while the check is stalled in various ways.
import { describe, expect, test } from 'vitest';
import { Stalls } from '../../../../src/verdicts/xks-check/timing/stalls.js';
import {
  isOverloaded,
  measure,
  type Tally,
  type TimedRequest,
} from '../../../../src/verdicts/xks-check/timing/tally.js';

const TURNS = 100;
const GAP_MS = 20;

/** Each period ends with a stall. */
interface Machine {
  readonly periodMs: number;
  readonly stallMs: number;
}

function simulate(
  { periodMs, stallMs }: Machine,
  answerMs: (turn: number) => number,
  failsInStalls = false,
): Promise<Tally> {
  const stalls = new Stalls();
  for (let endMs = periodMs; endMs < 60_000; endMs += periodMs)
    stalls.add(endMs - stallMs, stallMs);
  const resume = (timeMs: number): number =>
    timeMs % periodMs < periodMs - stallMs ? timeMs : timeMs - (timeMs % periodMs) + periodMs;
  let turn = 0;
  const send = (): TimedRequest => {
    const beganMs = (turn += 1) * GAP_MS;
    const ms = resume(resume(beganMs) + answerMs(turn)) - beganMs;
    if (failsInStalls && resume(beganMs) > beganMs) return { beganMs, ms, result: 'error' };
    return { beganMs, ms, result: ms > 250 ? 'late' : 'answered' };
  };
  return measure(async () => Array.from({ length: TURNS }, send), { stalls });
}

const BUSY: Machine[] = [
  { periodMs: 2_000, stallMs: 600 },
  { periodMs: 1_300, stallMs: 300 },
  { periodMs: 1_900, stallMs: 400 },
];
const SWAMPED = { periodMs: 500, stallMs: 400 };
const IDLE = { periodMs: 1_000, stallMs: 0 };

describe.each(BUSY)('with a stall of $stallMs ms in every $periodMs ms', (machine) => {
  test.each([2, 100, 240])('a proxy that takes %i ms passes on a full sample', async (ms) => {
    const tally = await simulate(machine, () => ms);
    expect(isOverloaded(tally)).toBe(false);
    expect(tally.times.length).toBeGreaterThanOrEqual(TURNS);
    expect(tally.dropped).toBeGreaterThan(0);
  });

  test("a stall excuses late answers, but not the proxy's errors", async () => {
    const tally = await simulate(machine, () => 2, true);
    expect(tally.errors).toBeGreaterThan(0);
    expect(isOverloaded(tally)).toBe(true);
  });
});

describe.each([IDLE, ...BUSY, SWAMPED])('with $stallMs ms lost in $periodMs ms', (machine) => {
  test.each([260, 400, 3_000])('a proxy with some answers of %i ms fails', async (ms) => {
    for (const every of [1, 7, 23]) {
      const tally = await simulate(machine, (turn) => (turn % every === 0 ? ms : 2));
      expect(isOverloaded(tally), `every ${every}`).toBe(true);
    }
  });
});

test('if too few requests remain, the load fails and blames the machine', async () => {
  const tally = await simulate(SWAMPED, () => 2);
  expect(isOverloaded(tally)).toBe(true);
  expect(tally).toMatchObject({ isMachineBusy: true, dropped: 0 });
});

test('on an idle machine, a slow proxy is measured once and gets the blame', async () => {
  const tally = await simulate(IDLE, (turn) => (turn <= 2 ? 300 : 2));
  expect(tally).toEqual({ times: expect.anything(), late: 2, errors: 0, throttled: 0, dropped: 0 });
  expect(tally.times).toHaveLength(TURNS);
});
