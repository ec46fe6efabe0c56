import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { StallTimer } from '../../../src/core/tasks/stall-timer.js';

const PARTIAL = { frames: 0, isPartial: true };
let stalls: number;
let isPaused: boolean;
let timer: StallTimer;
const wait = (share: number): void => void vi.advanceTimersByTime(share * LIMITS.frame_stall_ms);

beforeEach(() => {
  vi.useFakeTimers();
  [stalls, isPaused] = [0, false];
  timer = new StallTimer({ onStall: () => (stalls += 1), isPaused: () => isPaused });
});
afterEach(() => vi.useRealTimers());

test('a frame that only trickles in has stalled', () => {
  for (let i = 0; i < 2; i += 1) {
    timer.received(1, PARTIAL);
    wait(0.6);
  }
  expect(stalls).toBe(1);
});

test('a growing frame, a series of frames and an idle connection have not', () => {
  for (let i = 0; i < 3; i += 1) {
    timer.received(LIMITS.frame_progress_min_bytes, PARTIAL);
    wait(0.6);
  }
  for (let i = 0; i < 3; i += 1) {
    timer.received(20, { frames: 1, isPartial: true });
    wait(0.6);
  }
  timer.received(1, { frames: 1, isPartial: false });
  wait(100);
  expect(stalls).toBe(0);
});

test('the time in which this side does not read does not count', () => {
  timer.received(1, PARTIAL);
  isPaused = true;
  wait(5);
  expect(stalls).toBe(0);
  isPaused = false;
  wait(1.1);
  expect(stalls).toBe(1);
});
