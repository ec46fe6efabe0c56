import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { RequestSampler } from '../../../src/console/server/request-sampler.js';

const served = {
  requestId: 'r',
  door: 'aws',
  principal: 'p',
  action: 'Encrypt',
  hsm: 'hsm-b',
  beganMs: 100,
  latencyMs: 10,
  decideMs: 1,
  hsmMs: 8,
};
const attempts = [
  { hsm: 'hsm-a', beganMs: 101, endedMs: 106, code: 'KeyspanConnection' },
  { hsm: 'hsm-b', beganMs: 106, endedMs: 109, code: undefined },
];

test('counts every request, keeps few, and keeps a failover among 100,000 others', () => {
  const sampler = new RequestSampler();
  for (let at = 0; at < 100_000; at += 1) {
    sampler.observe(at === 5_500 ? { ...served, attempts } : served);
    if (at % 1_000 === 0) sampler.endFrame();
  }
  sampler.observe({ ...served, code: 'DisabledException' });
  expect(sampler.count).toBe(100_001);
  expect(sampler.endFrame()).toEqual({
    failed: 1,
    failedOver: 1,
    latency: { medianMs: 10, p99Ms: 10 },
  });
  expect(sampler.requests).toHaveLength(LIMITS.console_recent_max);
  expect(sampler.failovers.map((one) => one.attempts)).toEqual([
    [
      { hsm: 'hsm-a', startMs: 1, durationMs: 5, code: 'KeyspanConnection' },
      { hsm: 'hsm-b', startMs: 6, durationMs: 3 },
    ],
  ]);
});

test('forgets the latency of an HSM that has become idle', () => {
  const sampler = new RequestSampler();
  sampler.observe(served);
  const readings = Array.from({ length: 10 }, () => sampler.readLatency('hsm-b'));
  expect([readings[0]?.medianMs, readings.at(-1)]).toEqual([8, undefined]);
});
