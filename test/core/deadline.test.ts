import { expect, test } from 'vitest';
import {
  deadlineIn,
  hasPassed,
  pause,
  remainingMs,
  waitUntil,
  within,
} from '../../src/core/deadline.js';

const never = new Promise<never>(() => undefined);

test('returns a result or an error that arrives in time', async () => {
  expect(await within(Promise.resolve(7), deadlineIn(60_000), 'x')).toBe(7);
  await expect(within(Promise.reject(new Error('no')), deadlineIn(60_000), 'x')).rejects.toThrow(
    'no',
  );
});

test('fails with a code after the deadline', async () => {
  const late = within(never, deadlineIn(1), 'the thing');
  await expect(late).rejects.toMatchObject({
    code: 'KeyspanDeadlineExceeded',
    message: 'the thing: the deadline passed',
  });
  const past = within(never, deadlineIn(-1), 'x', 'VaultTimeout');
  await expect(past).rejects.toMatchObject({ code: 'VaultTimeout' });
});

test('reports whether a deadline has passed', () => {
  expect(hasPassed(deadlineIn(60_000))).toBe(false);
  expect(hasPassed(deadlineIn(0))).toBe(true);
  expect(remainingMs(deadlineIn(60_000))).toBeGreaterThan(0);
});

test('a pause ends early when its signal aborts', async () => {
  const aborting = new AbortController();
  const waiting = pause(3_600_000, aborting.signal);
  aborting.abort();
  await waiting;
  await pause(3_600_000, aborting.signal);
  await pause(1);
});

test.each([
  ['holds at once', 1, { deadline: deadlineIn(-1) }, true, 1],
  ['holds at the third test', 3, { deadline: Infinity }, true, 3],
  ['does not hold by the deadline', 3, { deadline: deadlineIn(-1) }, false, 1],
  ['is given up', 3, { deadline: Infinity, signal: AbortSignal.abort() }, false, 1],
])('waits for a condition that %s', async (_, holdsAt, limits, holds, expectedTests) => {
  let tests = 0;
  const condition = async () => (tests += 1) >= holdsAt;
  expect(await waitUntil(condition, { ...limits, pollMs: 1 })).toBe(holds);
  expect(tests).toBe(expectedTests);
});
