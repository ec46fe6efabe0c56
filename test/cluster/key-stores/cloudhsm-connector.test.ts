import { describe, expect, test } from 'vitest';
import { CloudHsmConnector } from '../../../src/cluster/key-stores/cloudhsm-connector.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { newClusterId, newKeyStoreId } from '../../../src/core/ids.js';
import { refused } from '../../support/refusal.js';

const OWNER = { account: '111122223333', region: 'us-west-2' };
const SECRET = Buffer.from('password');
const id = newClusterId();
const cluster = { id, record: { ...OWNER, state: 'UNINITIALIZED' } } as unknown as RunningCluster;
const connector = new CloudHsmConnector({
  clusters: () => [cluster],
  findRecord: async () => undefined,
  findBackupSource: () => undefined,
  placement: () => Promise.reject(new Error('there is no network')),
  steady: () => 0,
});

const describeStore = (scope: typeof OWNER) =>
  ({
    ...scope,
    id: newKeyStoreId(),
    place: { type: 'AWS_CLOUDHSM', cluster: id, trustAnchor: '' },
  }) as const;
const check = (scope: typeof OWNER, step: 'create' | 'update'): Promise<void> =>
  connector.check({ ...describeStore(scope), step, secret: SECRET, others: [] });

test("a key store finds the cluster of its own account, and checks the cluster's state", async () => {
  await expect(check(OWNER, 'create')).rejects.toThrow(
    refused('CloudHsmClusterNotActiveException'),
  );
});

describe.each([
  { of: 'account', scope: { ...OWNER, account: '444455556666' } },
  { of: 'region', scope: { ...OWNER, region: 'eu-west-1' } },
])('the cluster of another $of', ({ scope }) => {
  test.each(['create', 'update'] as const)('is not found to %s a key store', async (step) => {
    await expect(check(scope, step)).rejects.toThrow(refused('CloudHsmClusterNotFoundException'));
  });

  test('is not opened for a connected key store', () => {
    expect(() => connector.resume(describeStore(scope), SECRET)).toThrow(
      refused('KMSInvalidStateException'),
    );
  });
});
