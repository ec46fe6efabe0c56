import { expect, test } from 'vitest';
import { MovableClock, systemClock } from '../../src/core/clock.js';

const DAY_MS = 86_400_000;

test('only the simulated time can be moved, forwards or backwards', () => {
  const [now, moved] = [systemClock(), new MovableClock(DAY_MS)];
  const aheadMs = (): number => Math.round((moved.simulated() - now.simulated()) / DAY_MS);
  expect(aheadMs()).toBe(1);
  moved.move(31 * DAY_MS);
  expect([aheadMs(), moved.offsetMs]).toEqual([31, 31 * DAY_MS]);
  moved.move(-DAY_MS);
  expect(aheadMs()).toBe(-1);
  expect(moved.real() - now.real()).toBeLessThan(DAY_MS);
  expect(moved.monotonic() - now.monotonic()).toBeLessThan(DAY_MS);
});

test('listeners are notified of each move until they are removed', () => {
  const clock = new MovableClock();
  const seen: number[] = [];
  const end = clock.onMove(() => seen.push(clock.offsetMs));
  clock.move(5);
  clock.move(5);
  clock.move(3);
  end();
  clock.move(9);
  expect(seen).toEqual([5, 3]);
});
