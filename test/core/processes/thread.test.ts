// @module-tag disk
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { startThread } from '../../../src/core/processes/thread.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('a bundle of the package runs in a thread, with its data', async () => {
  const workerData = { directory: temporaryDirectory() };
  const thread = startThread('dist/store/sqlite/sqlite-worker.cjs', { workerData });
  const [message] = (await once(thread, 'message')) as [unknown];
  thread.postMessage('close');
  await once(thread, 'exit');
  expect(message).toMatchObject({ type: 'opened' });
});
