import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { lookUpCredentials } from '../../../src/client/connection/credential-lookup.js';
import { LIMITS } from '../../../src/core/limits.js';
import { refused } from '../../support/refusal.js';

const KEY = { accessKeyId: 'id', secretAccessKey: 'secret' };
const hang = (): Promise<typeof KEY> => new Promise(() => undefined);
const patient = { signal: new AbortController().signal, deadline: Infinity, onError: () => {} };

beforeEach(() => void vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] }));
afterEach(() => void vi.useRealTimers());

test('another lookup starts beside one that hangs', async () => {
  const provider = vi.fn(async () => KEY).mockImplementationOnce(hang);
  const lookup = lookUpCredentials(provider, patient);
  await vi.advanceTimersByTimeAsync(LIMITS.client_lookup_slow_ms);
  expect(await lookup).toBe(KEY);
  expect(vi.getTimerCount()).toBe(0);
});

test('a slow provider succeeds, even if it refuses to run twice at once', async () => {
  const provider = vi
    .fn((): Promise<typeof KEY> => Promise.reject(new Error('locked')))
    .mockImplementationOnce(() => new Promise((resolve) => setTimeout(resolve, 600_000, KEY)));
  const lookup = lookUpCredentials(provider, patient);
  await vi.advanceTimersByTimeAsync(600_000);
  expect(await lookup).toBe(KEY);
});

test('a deadline ends a lookup after the grace period', async () => {
  const ended = vi.fn();
  lookUpCredentials(hang, { ...patient, deadline: 0 }).catch(ended);
  await vi.advanceTimersByTimeAsync(LIMITS.client_lookup_grace_ms - 1);
  expect(ended).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(1);
  expect(ended).toHaveBeenCalledWith(refused('KeyspanConnection'));
});

test('a cancelled lookup leaves no timer', async () => {
  const closing = new AbortController();
  const lookup = lookUpCredentials(hang, { ...patient, signal: closing.signal });
  closing.abort(new Error('closed'));
  await expect(lookup).rejects.toThrow('closed');
  expect(vi.getTimerCount()).toBe(0);
});
