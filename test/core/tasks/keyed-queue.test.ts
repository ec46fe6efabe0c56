import { expect, test } from 'vitest';
import { KeyedQueue } from '../../../src/core/tasks/keyed-queue.js';

test('runs the tasks of a key one at a time, and refuses tasks beyond the waiting limit', async () => {
  const queue = new KeyedQueue<string>({ waiting: 1, refusal: 'VaultBusy' });
  const started: string[] = [];
  const finish: (() => void)[] = [];
  const task = (name: string) => async (): Promise<void> => {
    started.push(name);
    await new Promise<void>((resolve) => finish.push(resolve));
  };
  const runs = [queue.run('x', task('a')), queue.run('x', task('b')), queue.run('y', task('c'))];
  await expect(queue.run('x', task('d'))).rejects.toMatchObject({ code: 'VaultBusy' });
  expect(started).toEqual(['a', 'c']);
  expect([queue.has('x'), queue.has('y'), queue.has('z')]).toEqual([true, true, false]);
  finish[0]?.();
  await runs[0];
  expect(started).toEqual(['a', 'c', 'b']);
  for (const done of finish) done();
  await Promise.all(runs);
  expect([queue.has('x'), queue.has('y')]).toEqual([false, false]);
});

test('a failed task lets the next one run', async () => {
  const queue = new KeyedQueue<string>({ waiting: 1, refusal: 'VaultBusy' });
  const runs = [
    queue.run('x', () => Promise.reject(new Error('no'))),
    queue.run('x', () => Promise.resolve('yes')),
  ];
  await expect(runs[0]).rejects.toThrow('no');
  expect(await runs[1]).toBe('yes');
});
