import { expect, test } from 'vitest';
import { addReadings, TrafficMeter } from '../../../src/console/server/traffic-meter.js';

const cluster = (id: string, ...hsms: string[]) => ({
  id,
  members: hsms.map((hsm) => ({ id: hsm, supervisor: { requestCount: 0, directCount: 0 } })),
});

/** The reading of a daemon with two clusters that has served one request. */
function readAfter(request: object) {
  let observe;
  const [own, other] = [cluster('own', 'a', 'b'), cluster('other', 'c')];
  const events = { watchRequests: (watcher) => (observe = watcher) };
  const meter = new TrafficMeter(events, { all: [other, own], own } as never);
  meter.read();
  observe({ action: 'Encrypt', ...request });
  return meter.read();
}

const read = (hsm: string, latencyMs: number, code?: string) =>
  readAfter({ requestId: hsm, hsm, hsmMs: latencyMs, latencyMs, code });

test.each([
  [{ hsm: 'c', entry: 'a' }, 'other'],
  [{ refusedBy: 'c' }, 'other'],
  [{ attempts: [{ hsm: 'c', beganMs: 0, endedMs: 1 }] }, 'other'],
  [{ entry: 'c' }, 'other'],
  [{ cluster: 'other' }, 'other'],
  [{}, 'own'],
])('an error with %j counts only for the %s cluster', (request, id) => {
  const { clusters } = readAfter({ ...request, code: 'Failed' });
  expect(Object.keys(clusters).filter((one) => clusters[one].traffic.failed > 0)).toEqual([id]);
});

test("two machines' counts add up, and the slower one's latency is shown", () => {
  const [one, other] = [read('a', 2, 'DisabledException'), read('b', 5, 'DisabledException')];
  const { clusters, hsms } = addReadings(one, other);
  const { traffic, requests } = clusters.own;
  expect(traffic).toEqual({
    rate: one.clusters.own.traffic.rate + other.clusters.own.traffic.rate,
    latency: { medianMs: 5, p99Ms: 5 },
    failed: 2,
    failedOver: 0,
  });
  expect(requests.map(({ id }) => id).sort()).toEqual(['a', 'b']);
  expect([hsms.a.latency?.medianMs, hsms.b.latency?.medianMs]).toEqual([2, 5]);
});
