import { expect, test } from 'vitest';
import {
  describeProxyTrouble,
  diagnoseProxy,
  findRepair,
  type ProxyHealth,
} from '../../src/protocol/keyspan/key-stores.js';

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

test.each(['CONNECTED', 'DISCONNECTED'])("a proxy's own full stop is not doubled: %s", (state) => {
  const health = { state: 'UNAVAILABLE', reason: 'it said: No login.', managers: [] } as const;
  expect(describeProxyTrouble({ ...place, state, health })).toMatch(/No login\.$/);
});

const failed = { ...place, state: 'FAILED', proxy: 'https://localhost/kms/xks/v1' };

test('no cause is guessed from the error code once the daemon has forgotten it', () => {
  expect(findRepair({ ...failed, error: 'XKS_PROXY_NOT_REACHABLE' })).toEqual({
    text: 'Reconnect. If the proxy still fails, the error will say why.',
    commands: ['keyspan key-store connect cks-1'],
  });
});

test("a fault of the endpoint service is not explained by the proxy's earlier failure", () => {
  const health = {
    state: 'UNAVAILABLE',
    reason: 'refused',
    advice: 'Start it.',
    managers: [],
  } as const;
  const store = { ...failed, error: 'XKS_VPC_ENDPOINT_SERVICE_NOT_FOUND', health };
  expect(describeProxyTrouble(store)).toBeUndefined();
  expect(findRepair(store)?.text).toMatch(/^The VPC endpoint service was deleted/);
});
