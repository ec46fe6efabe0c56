import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/cli/operator-client.js';
import { pause } from '../../src/core/deadline.js';
import type { ClusterStatus } from '../../src/protocol/keyspan/operator.js';
import { CloudHsmAccount, REGION } from '../support/aws/cloudhsm-account.js';
import { eventually, signal } from '../support/daemon/daemon-fixture.js';
import { useDefaultPasswordCost } from '../support/runner/password-cost.js';

useDefaultPasswordCost();

/** How many times the daemon is killed at each step. Raise it for longer runs. */
const ROUNDS = Number(process.env['CEREMONY_ROUNDS'] ?? 1);
const AFTER_MS_MAX = 60;

/** Each test creates its own cluster in this account, and deletes it afterwards. */
let account: CloudHsmAccount;
beforeAll(async () => {
  account = await CloudHsmAccount.open();
});
afterAll(() => account?.[Symbol.asyncDispose]());

const getClusterStatus = async (id: string): Promise<ClusterStatus | undefined> =>
  (await callOperator(account.daemon.home, 'Status')).clusters.find((cluster) => cluster.id === id);

/** Waits until the HSMs that were deleted are gone. */
async function waitForDeletions(id: string): Promise<void> {
  await eventually(async () => {
    const states = ((await account.cluster(id)).Hsms ?? []).map((hsm) => hsm.State);
    return states.includes('DELETE_IN_PROGRESS') ? undefined : true;
  }, 'the deleted resources are gone');
}

/**
 * Follows the documented commands from the cluster's current state to an active cluster with two
 * HSMs, and then deletes the first HSM.
 */
async function finishCeremony(id: string): Promise<void> {
  const { State, Hsms = [] } = await account.cluster(id);
  if (State === 'UNINITIALIZED' && Hsms.length === 0) await account.createHsm(id);
  if (State === 'UNINITIALIZED') await account.initialize(id);
  if (State !== 'ACTIVE') await account.activate(id);
  await eventually(
    async () => ((await account.cluster(id)).State === 'ACTIVE' ? true : undefined),
    'the cluster is active',
  );
  await waitForDeletions(id);
  const zones = ['a', 'b'].map((letter) => ({ AvailabilityZone: `${REGION}${letter}` }));
  const left = (await account.cluster(id)).Hsms?.length ?? 0;
  for (const zone of zones.slice(left)) await account.createHsm(id, zone);
  const [first] = await account.active(id, 2);
  await account.deleteHsm(id, { HsmId: first?.HsmId });
  await account.active(id, 1);
  const { users } = await callOperator(account.daemon.home, 'UserList', { cluster: id });
  expect(users).toContainEqual(
    expect.objectContaining({ username: 'admin', role: 'admin', 'cluster-coverage': 'full' }),
  );
}

/** The operator's requests, in order. */
const STEPS: Record<string, (id: string) => Promise<unknown>> = {
  'CreateHsm, the first': (id) => account.createHsm(id),
  InitializeCluster: (id) => account.initialize(id),
  activation: (id) => account.activate(id),
  'CreateHsm, another': (id) => account.createHsm(id, { AvailabilityZone: `${REGION}b` }),
  DeleteHsm: (id) => deleteLast(id, 2),
  'DeleteHsm, the last one': (id) => deleteLast(id, 1),
  'CreateHsm, from a backup': async (id) => {
    await account.active(id, 0);
    await account.createHsm(id);
  },
};

/** Waits for `count` active HSMs, and deletes the last one. */
async function deleteLast(id: string, count: number): Promise<void> {
  const hsms = await account.active(id, count);
  await account.deleteHsm(id, { HsmId: hsms.at(-1)?.HsmId });
}
const NAMES = Object.keys(STEPS);

/** Creates a cluster and takes it through all steps before the named one. */
async function clusterBefore(name: string): Promise<string> {
  const { ClusterId: id = '' } = await account.create();
  for (const before of NAMES.slice(0, NAMES.indexOf(name))) await STEPS[before]?.(id);
  return id;
}

/** Deletes a cluster with one HSM. */
async function remove(id: string): Promise<void> {
  await deleteLast(id, 1);
  await account.active(id, 0);
  await account.delete(id);
}

describe('the ceremony can be completed', () => {
  test.each(NAMES)(
    'when the daemon is killed at %s',
    async (name) => {
      for (let round = 0; round < ROUNDS; round += 1) {
        const id = await clusterBefore(name);
        const asked = STEPS[name]?.(id).catch(() => undefined);
        await pause(Math.random() * AFTER_MS_MAX);
        await account.daemon.kill();
        await asked;
        await account.up();
        await finishCeremony(id);
        await account.daemon.kill();
        await account.up();
        await account.active(id, 1);
        await remove(id);
      }
    },
    20_000 + ROUNDS * 40_000,
  );

  test.each(NAMES)(
    'when its HSM is killed at %s',
    async (name) => {
      const id = await clusterBefore(name);
      // the last HSM in the list could be one that an earlier step deleted, which exits on its own
      await waitForDeletions(id);
      const getLastPid = async (): Promise<number | undefined> =>
        (await getClusterStatus(id))?.hsms.at(-1)?.pid ?? undefined;
      const before = name.startsWith('Delete') ? await getLastPid() : undefined;
      const asked = STEPS[name]?.(id).catch(() => undefined);
      const pid = before ?? (await eventually(getLastPid, 'an HSM process'));
      signal(pid, 'SIGKILL');
      await asked;
      await eventually(
        async () =>
          (await getClusterStatus(id))?.hsms.every(({ state }) => state === 'ACTIVE')
            ? true
            : undefined,
        'the HSMs are active again',
      );
      await finishCeremony(id);
      await remove(id);
    },
    60_000,
  );
});
