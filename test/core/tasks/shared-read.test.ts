import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { SharedRead } from '../../../src/core/tasks/shared-read.js';

test('callers that arrive during a read share the next one', async () => {
  const shared = new SharedRead<number>();
  let reads = 0;
  const read = (): Promise<number> => nextTurn((reads += 1));
  const results = [1, 2, 3].map(() => shared.run(read));
  expect(shared.isRunning).toBe(true);
  expect(await Promise.all(results)).toEqual([1, 2, 2]);
  expect(shared.isRunning).toBe(false);
});

test('a failed read fails only its own caller', async () => {
  const shared = new SharedRead<string>();
  const fail = (): Promise<string> => Promise.reject(new Error('logged out'));
  const reads = [fail, fail, () => Promise.resolve('read')];
  const results = await Promise.allSettled(reads.map((read) => shared.run(read)));
  expect(results.map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled']);
});
