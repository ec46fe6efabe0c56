import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ReadWriteLock } from '../../../src/core/tasks/read-write-lock.js';

test('shared tasks overlap, and an exclusive one keeps its turn even if it fails', async () => {
  const lock = new ReadWriteLock();
  const events: string[] = [];
  const task = (name: string) => async (): Promise<void> => {
    events.push(`+${name}`);
    await setImmediate();
    events.push(`-${name}`);
    if (name === 'w') throw new Error('failed');
  };
  const first = [lock.shared(task('a')), lock.shared(task('b'))];
  await Promise.allSettled([...first, lock.exclusive(task('w')), lock.shared(task('c'))]);
  expect(events.join(' ')).toBe('+a +b -a -b +w -w +c -c');
});

test('a suspended task lets others run, and goes on alone after them', async () => {
  const lock = new ReadWriteLock();
  const events: string[] = [];
  const writer = lock.exclusive(async () => {
    await lock.suspend(Promise.reject(new Error('failed'))).catch(() => events.push('resumed'));
  });
  const reader = lock.shared(async () => {
    await setImmediate();
    events.push('read');
  });
  await Promise.all([writer, reader]);
  expect(events).toEqual(['read', 'resumed']);
});
