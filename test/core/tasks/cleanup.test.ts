import { expect, test } from 'vitest';
import { Cleanup } from '../../../src/core/tasks/cleanup.js';

test('steps run once, in reverse order, even if one fails', async () => {
  const cleanup = new Cleanup();
  const seen: unknown[] = [];
  cleanup.use({ [Symbol.asyncDispose]: async () => void seen.push('first') });
  cleanup.defer(() => Promise.reject(new Error('second')));
  cleanup.defer(() => void seen.push('third'));
  await cleanup.run((error) => seen.push(error));
  await cleanup.run((error) => seen.push(error));
  expect(seen).toEqual(['third', new Error('second'), 'first']);
});
