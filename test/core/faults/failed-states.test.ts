import { expect, test } from 'vitest';
import { showsFailedState } from '../../../src/core/faults/failed-states.js';

const HSM = 'cloudhsm:CreateHsm';
const STORE = 'kms:ConnectCustomKeyStore';
const withHsm = (State: string) => ({ Clusters: [{ Hsms: [{ State: 'ACTIVE' }, { State }] }] });
const withStore = (ConnectionState: string) => ({ CustomKeyStores: [{ ConnectionState }] });

test.each([
  [HSM, withHsm('DEGRADED'), true],
  [HSM, withHsm('CREATE_IN_PROGRESS'), false],
  [HSM, withStore('FAILED'), false],
  [STORE, withStore('FAILED'), true],
  [STORE, withStore('CONNECTING'), false],
  ['kms:Encrypt', { Clusters: [{ Hsms: [{}] }] }, false],
])('after %s, %j shows the failure: %s', (operation, answer, shows) => {
  expect(showsFailedState(operation, answer)).toBe(shows);
});
