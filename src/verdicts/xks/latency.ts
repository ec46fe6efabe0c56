import { monotonic } from '../../core/clock.js';
import { pause } from '../../core/deadline.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import type { ProxyClient } from '../../xks/proxy-client.js';
import { REQUEST } from './clause.js';

export interface Load {
  /** requests per second */
  readonly rate: number;
  readonly seconds: number;
}

/** How a proxy kept up with a load. Times in milliseconds. */
export interface LatencyReport extends Load {
  readonly requests: number;
  /** requests that got an error or no response in time */
  readonly failed: number;
  readonly median: number;
  readonly p99: number;
  readonly max: number;
  /** whether at least 99% of the requests were answered within the time that KMS allows */
  readonly passed: boolean;
}

/**
 * Encrypts at a steady rate, whether or not the proxy keeps up. Each request is timed from when it
 * was due, so that queueing on our side is included.
 */
export async function measureLatency(
  client: ProxyClient,
  keyId: string,
  { rate, seconds }: Load,
): Promise<LatencyReport> {
  const plaintext = Buffer.alloc(32);
  const content = { requestMetadata: REQUEST, encryptionAlgorithm: 'AES_GCM', plaintext } as const;
  const times: number[] = [];
  let failed = 0;
  const send = async (dueMs: number): Promise<void> => {
    try {
      await client.ask('Encrypt', keyId, content);
    } catch {
      failed += 1;
    }
    times.push(monotonic() - dueMs);
  };
  const begin = monotonic();
  const requests = Math.max(1, Math.round(rate * seconds));
  const pending: Promise<void>[] = [];
  for (let count = 0; count < requests; count += 1) {
    const dueMs = begin + (count * 1_000) / rate;
    const early = dueMs - monotonic();
    if (early > 0) await pause(early);
    pending.push(send(dueMs));
  }
  await Promise.all(pending);
  times.sort((a, b) => a - b);
  const at = (share: number): number =>
    Math.round((times[Math.ceil(times.length * share) - 1] ?? 0) * 10) / 10;
  const late = times.filter((ms) => ms > XKS_BOUNDS.answer_ms).length;
  const passed = Math.max(failed, late) <= requests * 0.01;
  const [median, p99, max] = [at(0.5), at(0.99), at(1)];
  return { rate, seconds, requests, failed, median, p99, max, passed };
}
