import { expect, test } from 'vitest';
import { addReadings, TrafficMeter } from '../../../src/console/server/traffic-meter.js';

/** The reading of a daemon that has served one request on an HSM. */
function read(hsm: string, latencyMs: number, code?: string) {
  let observe;
  const members = ['a', 'b'].map((id) => ({ id, supervisor: { requestCount: 0, directCount: 0 } }));
  const events = { watchRequests: (watcher) => (observe = watcher) };
  const meter = new TrafficMeter(events, { all: [{ members }] } as never);
  meter.read();
  observe({ requestId: hsm, action: 'Encrypt', hsm, hsmMs: latencyMs, latencyMs, code });
  return meter.read();
}

test("two machines' counts add up, and the slower one's latency is shown", () => {
  const [one, other] = [read('a', 2, 'DisabledException'), read('b', 5, 'DisabledException')];
  const { traffic, requests, hsms } = addReadings(one, other);
  expect(traffic).toEqual({
    rate: one.traffic.rate + other.traffic.rate,
    latency: { medianMs: 5, p99Ms: 5 },
    failed: 2,
    failedOver: 0,
  });
  expect(requests.map(({ id }) => id).sort()).toEqual(['a', 'b']);
  expect([hsms.a.latency?.medianMs, hsms.b.latency?.medianMs]).toEqual([2, 5]);
});
