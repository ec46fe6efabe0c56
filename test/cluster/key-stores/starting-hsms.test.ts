// A key in a CloudHSM key store, while the daemon and its HSMs are starting.
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { CloudHsmConnector } from '../../../src/cluster/key-stores/cloudhsm-connector.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { MemberStartup } from '../../../src/cluster/repair/member-startup.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newKeyStoreId } from '../../../src/core/ids.js';
import { requireCreating, SYMMETRIC, type CreatingVault } from '../../../src/core/vault.js';
import { newCall, PartsFixture } from '../../support/cluster/parts-fixture.js';
import { holdNextCall } from '../../support/faults/hold-point.js';
import { refused } from '../../support/refusal.js';
import { step } from '../../support/step.js';

/** Opens the default cluster as a key store's, because it has a `kmsuser` already. */
async function openVault({ own, secrets, parts, time }: PartsFixture): Promise<CreatingVault> {
  const connector = new CloudHsmConnector({
    clusters: () => [own],
    findRecord: async () => undefined,
    findBackupSource: () => undefined,
    placement: parts.networks.placement,
    steady: () => time.steady(),
  });
  const { account, region } = own.record;
  const place = { type: 'AWS_CLOUDHSM', cluster: own.id, trustAnchor: '' } as const;
  const password = Buffer.from(await secrets.getPassword(own.id, USERS.kms));
  const store = { id: newKeyStoreId(), account, region, place };
  return requireCreating(connector.resume(store, password));
}

test('a new key waits for the HSMs that start with the daemon, but not for others', async () => {
  await using fixture = await PartsFixture.start(['--hsms', '2']);
  await fixture.close();
  const start = holdNextCall(MemberStartup.prototype, 'start');
  const opening = fixture.open();
  await start.reached;
  const vault = await openVault(fixture);
  const create = async (call: Call = newCall()): Promise<void> =>
    (await vault.createKey(SYMMETRIC, call)).abandon();

  await step('a request that runs out of time can be retried', async () => {
    const late = create({ ...newCall(), deadline: deadlineIn(0) });
    await expect(late).rejects.toThrow(refused('VaultTimeout'));
  });

  await step('another one succeeds', async () => {
    const creation = create();
    await Promise.race([creation, setImmediate()]);
    start.release();
    await Promise.all([creation, opening]);
  });

  await step('an HSM that dies later is not waited for', async () => {
    const restart = holdNextCall(MemberStartup.prototype, 'start');
    fixture.own.crash(fixture.own.members[0]?.id ?? '');
    await restart.reached;
    await expect(create()).rejects.toThrow(refused('CloudHsmClusterInvalidConfigurationException'));
    restart.release();
    await fixture.serving(fixture.own, 2);
  });
});
