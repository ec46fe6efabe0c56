import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { pause } from '../../src/core/deadline.js';
import type { ClusterStatus } from '../../src/protocol/keyspan/operator.js';
import { CloudHsmAccount, REGION } from '../support/aws/cloudhsm-account.js';
import { eventually, signal } from '../support/daemon/daemon-fixture.js';
import { useDefaultPasswordCost } from '../support/hsm/password-cost.js';
import { killDice } from '../support/faults/kill-moments.js';
import { sample } from '../support/sample.js';
import { MANY_STEPS } from '../support/step.js';

useDefaultPasswordCost();

/** How many times the daemon is killed at each step. Raise it for longer runs. */
const ROUNDS = Number(process.env['CEREMONY_ROUNDS'] ?? 1);
const AFTER_MS_MAX = 60;

let account: CloudHsmAccount;
let clusterId: string;
/** has a copy of the home before each step, under the step's name */
const copies = mkdtempSync(join(tmpdir(), 'keyspan-ceremony-'));

beforeAll(async () => {
  account = await CloudHsmAccount.open();
  ({ ClusterId: clusterId = '' } = await account.create());
  for (const name of NAMES) {
    await waitUntilSettled();
    await account.daemon.down();
    cpSync(account.daemon.home.root, join(copies, name), { recursive: true });
    if (name === NAMES.at(-1)) break;
    await account.up();
    await waitUntilSettled();
    await STEPS[name]?.(clusterId);
  }
}, MANY_STEPS.timeout);
afterAll(async () => {
  rmSync(copies, { recursive: true, force: true });
  await account?.[Symbol.asyncDispose]();
});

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
  'CreateHsm, from a backup': (id) => account.createHsm(id),
};

/** Waits for `count` active HSMs, and deletes the last one. */
async function deleteLast(id: string, count: number): Promise<void> {
  const hsms = await account.active(id, count);
  await account.deleteHsm(id, { HsmId: hsms.at(-1)?.HsmId });
}
const NAMES = Object.keys(STEPS);

async function waitUntilSettled(): Promise<void> {
  await eventually(async () => {
    const { Hsms = [] } = await account.cluster(clusterId);
    return Hsms.every(({ State }) => State === 'ACTIVE') || undefined;
  }, 'the HSMs are active');
}

/** Starts the daemon on the home as it was before the named step, and returns its cluster. */
async function clusterBefore(name: string): Promise<string> {
  const { root } = account.daemon.home;
  await account.daemon.down();
  rmSync(root, { recursive: true });
  cpSync(join(copies, name), root, { recursive: true });
  await account.up();
  await waitUntilSettled();
  return clusterId;
}

describe('the ceremony can be completed', () => {
  test.each(sample(NAMES, 3))(
    'when the daemon is killed at %s',
    async (name) => {
      const dice = killDice();
      for (let round = 0; round < ROUNDS; round += 1) {
        const id = await clusterBefore(name);
        const asked = STEPS[name]?.(id).catch(() => undefined);
        await pause(dice.roll() * AFTER_MS_MAX);
        await account.daemon.kill();
        await asked;
        await account.up();
        await finishCeremony(id);
        await account.daemon.kill();
        await account.up();
        await account.active(id, 1);
      }
    },
    ROUNDS * 180_000,
  );

  test.each(sample(NAMES, 2))('when its HSM is killed at %s', async (name) => {
    const id = await clusterBefore(name);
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
  });
});
