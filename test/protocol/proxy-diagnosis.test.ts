import { expect, test } from 'vitest';
import { diagnoseProxy, type ProxyHealth } from '../../src/protocol/keyspan/key-stores.js';

const place = { id: 'cks-1', name: 'outside', account: '111122223333', region: 'us-east-1' };
const diagnose = (state: string, health: ProxyHealth['state']) =>
  diagnoseProxy({ ...place, state, health: { state: health, reason: 'refused', managers: [] } });

test('the keys of a connected store do not work while its proxy is down', () => {
  expect(diagnose('CONNECTED', 'UNAVAILABLE')).toMatchObject({
    cause: 'proxy-unavailable',
    keyStore: 'cks-1',
    reason: 'The keys of the key store outside cannot be used. The proxy is unhealthy: refused.',
    commands: ['keyspan key-store show cks-1'],
  });
});

test.each([
  ['CONNECTED', 'ACTIVE'],
  ['CONNECTED', 'DEGRADED'],
  ['FAILED', 'UNAVAILABLE'],
] as const)('the proxy is not blamed if the store is %s and the proxy is %s', (state, health) => {
  expect(diagnose(state, health)).toBeUndefined();
});
