import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Condition } from '../../../src/core/tasks/condition.js';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

test('a notification wakes all waiters, and leaves no timer', async () => {
  const condition = new Condition();
  const waits = [condition.wait(100), condition.wait(200)];
  condition.notify();
  expect(vi.getTimerCount()).toBe(0);
  await Promise.all(waits);
});

test('a wait lasts its full time if no notification follows', async () => {
  const condition = new Condition();
  condition.notify();
  const woke = vi.fn();
  void condition.wait(100).then(woke);
  await vi.advanceTimersByTimeAsync(99);
  expect(woke).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(woke).toHaveBeenCalled();
});
