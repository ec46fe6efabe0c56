import { expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { waitForCluster } from '../../../src/daemon/clusters/startup.js';

test.each([
  { isTakingOver: true, outcome: 'serving' },
  { isTakingOver: false, outcome: 'waiting' },
])('a slow cluster leaves a daemon $outcome if isTakingOver is $isTakingOver', async (row) => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  let becomeReady = (): void => undefined;
  const ready = () => new Promise<void>((resolve) => (becomeReady = resolve));
  const cluster = { record: { origin: 'caller' }, ready, abandonLeftIntents: vi.fn() };
  const context = { ...row, config: { startTimeoutSeconds: 60 }, ending: new AbortController() };
  const waiting = waitForCluster(context as never, cluster as never).then(() => 'serving');
  await vi.advanceTimersByTimeAsync(LIMITS.takeover_wait_ms);
  expect(await Promise.race([waiting, Promise.resolve('waiting')])).toBe(row.outcome);
  // either way, the cluster's startup is completed
  becomeReady();
  await vi.advanceTimersByTimeAsync(0);
  expect(cluster.abandonLeftIntents).toHaveBeenCalledOnce();
});
