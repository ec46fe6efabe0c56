import { expect, test } from 'vitest';
import { ProxyMonitor } from '../../../src/aws/external-stores/proxy-monitor.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { Logger } from '../../../src/core/logs/log.js';
import { XksFailure, type XksFault } from '../../../src/protocol/xks/failure.js';
import type { Exchange } from '../../../src/protocol/xks/proxy-client.js';
import { silentLog } from '../../support/silent-log.js';

const request = { requestMetadata: { kmsRequestId: '1', kmsOperation: 'Encrypt' } };
const sizes = { keyId: undefined, request, requestBytes: 1, ms: 1 };

function answerHealth(...states: string[]): Exchange {
  const ekmFleetDetails = states.map((healthStatus, id) => ({ id, model: 'a', healthStatus }));
  return { ...sizes, operation: 'GetHealthStatus', answer: { ekmFleetDetails } } as Exchange;
}

const failEncrypt = (fault: XksFault): Exchange => ({
  ...sizes,
  operation: 'Encrypt',
  failure: new XksFailure(fault, fault),
});

test("each change in health and each new reason is logged once, and a key's error is no trouble", () => {
  const lines: string[] = [];
  const note = ({ health, reason }: Record<string, string>) => lines.push(health ?? reason);
  const monitor = new ProxyMonitor('cks-1', { info: note, warn: note } as unknown as Logger);
  for (const exchange of [
    answerHealth('ACTIVE', 'ACTIVE'),
    failEncrypt('KeyNotFoundException'),
    answerHealth('ACTIVE', 'DEGRADED'),
    answerHealth('ACTIVE', 'DEGRADED'),
    failEncrypt('TimedOut'),
    failEncrypt('TimedOut'),
    answerHealth('ACTIVE'),
  ]) {
    monitor.note(exchange);
  }
  expect(lines).toEqual(['KeyNotFoundException', 'DEGRADED', 'TimedOut', 'UNAVAILABLE', 'ACTIVE']);
});

test('a reader that falls behind is told how many exchanges it has missed', () => {
  const monitor = new ProxyMonitor('cks-1', silentLog());
  const { next } = monitor.read();
  for (let i = 0; i < LIMITS.key_store_traced_max + 3; i++) monitor.note(answerHealth('ACTIVE'));
  const page = monitor.read(next);
  expect(page.dropped).toBe(3);
  expect(page.exchanges).toHaveLength(LIMITS.key_store_traced_max);
  expect(monitor.read(page.next)).toMatchObject({ exchanges: [], dropped: 0 });
});
