import { expect, test } from 'vitest';
import { KeyedMutex } from '../../../src/core/tasks/keyed-mutex.js';

test('runs the tasks of a key one at a time, in order, even after a failure', async () => {
  const order = new KeyedMutex();
  const seen: string[] = [];
  const task =
    (name: string, fails = false) =>
    async (): Promise<string> => {
      seen.push(`${name} begins`);
      await new Promise((resolve) => setImmediate(resolve));
      seen.push(`${name} ends`);
      if (fails) throw new Error(name);
      return name;
    };
  const outcomes = await Promise.allSettled([
    order.run('x', task('a', true)),
    order.run('x', task('b')),
    order.run('y', task('c')),
  ]);
  expect(outcomes.map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
  expect(seen.filter((one) => !one.startsWith('c'))).toEqual([
    'a begins',
    'a ends',
    'b begins',
    'b ends',
  ]);
  expect(seen.indexOf('c begins')).toBeLessThan(seen.indexOf('a ends'));
  expect(await order.run('x', task('d'))).toBe('d');
});
