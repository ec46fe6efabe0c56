import { expect, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { TurnScheduler } from '../../../src/core/tasks/turn-scheduler.js';

test('resumes the requests of one turn together, a few at a time, in order', async () => {
  const turns = new TurnScheduler(2);
  const seen: string[] = [];
  const all = ['a', 'b', 'c', 'd', 'e'].map(async (name) => {
    await turns.next();
    seen.push(name);
  });
  expect(seen).toEqual([]);
  const after: string[] = [];
  while (seen.length < all.length) {
    await new Promise((resolve) => setImmediate(resolve));
    after.push(seen.join(''));
  }
  await Promise.all(all);
  expect([...new Set(after)]).toEqual(['ab', 'abcd', 'abcde']);
});

test('a later request waits for its own turn', async () => {
  const turns = new TurnScheduler(8);
  await turns.next();
  let isOver = false;
  const next = turns.next().then(() => (isOver = true));
  await Promise.resolve();
  expect(isOver).toBe(false);
  await next;
});

test('a turn ends early when its requests are slow, even after an await', async () => {
  let nowMs = 0;
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
  const turns = new TurnScheduler(64);
  let started = 0;
  const all = Array.from({ length: 64 }, async () => {
    await turns.next();
    await Promise.resolve();
    started += 1;
    nowMs += LIMITS.port_turn_ms;
  });
  await new Promise((resolve) => setImmediate(resolve));
  expect(started).toBe(4);
  await Promise.all(all);
});
