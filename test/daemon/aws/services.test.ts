import { expect, onTestFinished, test, vi } from 'vitest';
import { performAction } from '../../../src/aws/endpoint/service.js';
import { pause } from '../../../src/core/deadline.js';
import { createCloudHsmService } from '../../../src/daemon/aws/services.js';

test.each([
  ['CreateCluster', 2, 'done'],
  ['DescribeClusters', 2, 'done'],
  ['CreateCluster', 60, 'KeyspanDeadlineExceeded'],
])('%s that takes %i minutes on a large cluster ends as %s', async (action, minutes, expected) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const load = () => ({ perform: () => pause(minutes * 60_000) });
  const service = { ...createCloudHsmService({ hsms: {} }), load };
  const request = { service, action, params: {}, caller: {} };
  const outcome = performAction(request, () => 'done').catch(({ code }) => code);
  await vi.advanceTimersByTimeAsync(minutes * 60_000);
  expect(await outcome).toBe(expected);
});
