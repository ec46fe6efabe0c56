import { expect, onTestFinished, test, vi } from 'vitest';
import { Sweeper } from '../../../../src/aws/s3/files/sweeper.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { silentLog } from '../../../support/silent-log.js';

test('a sweep that fails is repeated after a pause, until it succeeds', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const sweep = vi.fn().mockRejectedValueOnce(new Error('the store is away')).mockResolvedValue(0);
  await using sweeper = new Sweeper({ sweep, isHeld: () => false, log: silentLog() });
  sweeper.request();
  await vi.advanceTimersByTimeAsync(LIMITS.s3_sweep_retry_ms - 1);
  expect(sweep).toHaveBeenCalledTimes(1);
  await vi.advanceTimersByTimeAsync(3 * LIMITS.s3_sweep_retry_ms);
  expect(sweep).toHaveBeenCalledTimes(2);
});
