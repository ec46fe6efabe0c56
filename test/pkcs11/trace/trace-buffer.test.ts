import { afterEach, expect, test, vi } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { TraceBuffer } from '../../../src/pkcs11/trace/trace-buffer.js';
import type { TracedCall } from '../../../src/protocol/keyspan/pkcs11-trace.js';

const call = (application: number): TracedCall => ({ application }) as TracedCall;

afterEach(() => {
  vi.useRealTimers();
});

test('a slow reader gets the newest calls and the number of those that it missed', async () => {
  const buffer = new TraceBuffer();
  const { next } = await buffer.read();
  for (let i = 0; i < LIMITS.p11_trace_buffer_max + 7; i += 1) buffer.add(call(i));
  const page = await buffer.read(next);
  expect(page.dropped).toBe(7);
  expect(page.calls).toHaveLength(LIMITS.p11_trace_buffer_max);
  expect(page.calls[0]).toEqual(call(7));
  expect(await buffer.read(page.next)).toEqual({ calls: [], dropped: 0, next: page.next });
});

test('recording stops when the reader has vanished, and the gap is counted', async () => {
  vi.useFakeTimers();
  const buffer = new TraceBuffer();
  expect(buffer.hasReader).toBe(false);
  const { next } = await buffer.read();
  buffer.add(call(1));
  vi.advanceTimersByTime(LIMITS.p11_trace_idle_ms);
  expect(buffer.hasReader).toBe(false);
  buffer.add(undefined);
  expect(await buffer.read(next)).toMatchObject({ calls: [], dropped: 2 });
});
