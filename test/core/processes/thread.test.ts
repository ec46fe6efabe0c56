// @module-tag disk
import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startThread } from '../../../src/core/processes/thread.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test.each([
  ['plainly', undefined],
  ['under node --watch', '1'],
])("a bundle runs in a thread %s, and the first message is the bundle's", async (_, watch) => {
  vi.stubEnv('WATCH_REPORT_DEPENDENCIES', watch);
  onTestFinished(() => void vi.unstubAllEnvs());
  const workerData = { directory: temporaryDirectory() };
  const thread = startThread('dist/store/sqlite/sqlite-worker.cjs', { workerData });
  const [message] = (await once(thread, 'message')) as [unknown];
  thread.postMessage('close');
  await once(thread, 'exit');
  expect(message).toMatchObject({ type: 'opened' });
});
