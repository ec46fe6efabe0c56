import { expect, onTestFinished, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { Roster } from '../../../src/machines/records/roster.js';
import { MemoryStore } from '../../../src/store/memory.js';

test('the wait for a revision that never arrives ends at its deadline', async () => {
  await using store = await MemoryStore.open();
  await using roster = await Roster.open(store);
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const outcome = roster.waitFor(Number.MAX_SAFE_INTEGER).catch((error: unknown) => error);
  await vi.advanceTimersByTimeAsync(LIMITS.request_timeout_ms);
  const ended = await Promise.race([outcome, Promise.resolve('waiting')]);
  expect(ended).toMatchObject({ code: 'KeyspanDeadlineExceeded' });
});
