import { expect, onTestFinished, test, vi } from 'vitest';
import { performAction } from '../../../src/aws/endpoint/service.js';
import { pause } from '../../../src/core/deadline.js';
import { isSlow } from '../../../src/protocol/aws/kms.js';

test.each([
  ['RSA_4096', 'done'],
  ['SYMMETRIC_DEFAULT', 'KeyspanDeadlineExceeded'],
])('a key of type %s that takes five minutes ends as %s', async (KeySpec, expected) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const service = { isSlow, load: () => ({ perform: () => pause(300_000) }) };
  const request = { service, action: 'CreateKey', params: { KeySpec }, caller: {} };
  const outcome = performAction(request, () => 'done').catch(({ code }) => code);
  await vi.advanceTimersByTimeAsync(300_000);
  expect(await outcome).toBe(expected);
});
