import { expect, onTestFinished, test, vi } from 'vitest';
import { performAction } from '../../../src/aws/endpoint/service.js';
import { pause } from '../../../src/core/deadline.js';
import { createCloudHsmService } from '../../../src/daemon/aws/services.js';

test.each([
  ['CreateCluster', 'done'],
  ['CopyBackupToRegion', 'done'],
  ['DeleteHsm', 'done'],
  ['DescribeClusters', 'KeyspanDeadlineExceeded'],
])('%s that takes a minute on a large cluster ends as %s', async (action, expected) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const load = () => ({ perform: () => pause(60_000) });
  const service = { ...createCloudHsmService({ hsms: {} }), load };
  const request = { service, action, params: {}, caller: {} };
  const outcome = performAction(request, () => 'done').catch(({ code }) => code);
  await vi.advanceTimersByTimeAsync(60_000);
  expect(await outcome).toBe(expected);
});
