import { describe, expect, onTestFinished, test } from 'vitest';
import { neverRewound } from '../../support/simulated-time.js';
import type { ClusterRecord } from '../../../src/cluster/records/cluster.js';
import { STEP_TIMES_MS, shownState } from '../../../src/cluster/records/cluster-states.js';
import { ControlPlane } from '../../../src/cluster/control-plane/control-plane.js';
import { Reservations } from '../../../src/cluster/records/address-reservations.js';
import { LazyNetworks } from '../../../src/daemon/clusters/networks.js';
import { Subnets } from '../../../src/cluster/records/subnets.js';
import { clusterRecord } from '../../support/cluster/cluster-record.js';
import { silentLog } from '../../support/silent-log.js';
import { BLOCK, emptyClusters } from '../../support/cluster/empty-clusters.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const REGION = 'us-west-2';
const SUBNETS = ['subnet-fd54af9b', 'subnet-49a1bc00'];
const noHsm = () => Promise.reject(new Error('no HSM'));

describe('the HSM type', () => {
  const DAY_MS = 86_400_000;
  const HSM1 = 'hsm1.medium';
  const HSM2 = 'hsm2m.medium';
  const wanted = { account: '1'.repeat(12), region: REGION, subnetIds: SUBNETS, retentionDays: 90 };

  /** Creates a control plane whose simulated clock the test controls. */
  async function createControlPlane(
    records: ClusterRecord[],
    timeScale = 0,
  ): Promise<{ control: ControlPlane; clock: { nowMs: number } }> {
    const { clusters, store, secrets, backups } = await emptyClusters(records);
    const clock = { nowMs: Date.UTC(2026, 0) };
    const plain = new Subnets(store, BLOCK, 'here', new Reservations(temporaryDirectory()));
    const networks = new LazyNetworks({ store, plain, block: BLOCK });
    onTestFinished(() => networks[Symbol.asyncDispose]());
    const control = new ControlPlane({
      clusters,
      store,
      secrets,
      backups,
      jobs: { request: () => undefined, create: noHsm, takeComplete: noHsm },
      placement: networks.placement,
      ...neverRewound(() => clock.nowMs),
      timeScale,
      quotas: { clusters: 2, hsms: 2 },
      allowsHsm1: true,
      hsmAdded: () => undefined,
      claimed: () => undefined,
      log: silentLog(),
    });
    onTestFinished(() => control[Symbol.asyncDispose]());
    return { control, clock };
  }

  test('can be upgraded, and reverted within a day', async () => {
    const { control, clock } = await createControlPlane([clusterRecord({ hsmType: HSM1 })], 1);
    const cluster = control.find(undefined);
    const shown = (): string =>
      `${shownState(cluster.record, clock.nowMs)} ${cluster.record.hsmType}`;
    await control.changeType(cluster, HSM2);
    expect(shown()).toBe(`MODIFY_IN_PROGRESS ${HSM2}`);
    await expect(control.changeType(cluster, HSM2)).rejects.toMatchObject({
      message: `Cluster ${cluster.id} is in state MODIFY_IN_PROGRESS and cannot be modified.`,
    });
    clock.nowMs += STEP_TIMES_MS.modifyType;
    expect(shown()).toBe(`ACTIVE ${HSM2}`);
    expect(cluster.record.rollbackUntilMs).toBe(Date.UTC(2026, 0) + DAY_MS);
    await control.changeType(cluster, HSM1);
    expect(shown()).toBe(`ROLLBACK_IN_PROGRESS ${HSM1}`);
    clock.nowMs += STEP_TIMES_MS.modifyType;
    expect(shown()).toBe(`ACTIVE ${HSM1}`);
    expect(cluster.record.formerHsmType).toBeNull();
  });

  test('cannot be reverted after a day, or set to the current type', async () => {
    const { control, clock } = await createControlPlane([clusterRecord({ hsmType: HSM1 })]);
    const cluster = control.find(undefined);
    await control.changeType(cluster, HSM2);
    await expect(control.changeType(cluster, HSM2)).rejects.toMatchObject({
      message: `Cluster '${cluster.id}' already has that HsmType.`,
    });
    clock.nowMs += DAY_MS;
    await expect(control.changeType(cluster, HSM1)).rejects.toMatchObject({
      message: 'Provided HsmType is not supported.',
    });
  });

  test('hsm1.medium supports only FIPS mode and IPv4', async () => {
    const { control } = await createControlPlane([]);
    const hsm1 = { ...wanted, hsmType: HSM1, mode: 'FIPS', networkType: 'IPV4' } as const;
    await expect(control.create({ ...hsm1, mode: 'NON_FIPS' })).rejects.toMatchObject({
      message: `Mode NON_FIPS needs the HsmType ${HSM2}.`,
    });
    await expect(control.create({ ...hsm1, networkType: 'DUALSTACK' })).rejects.toMatchObject({
      message: `DUALSTACK needs the HsmType ${HSM2}.`,
    });
    expect((await control.create(hsm1)).record.hsmType).toBe(HSM1);
  });

  test('the default cluster is the only one that exists', async () => {
    const { control } = await createControlPlane([]);
    const usage = { code: 'KeyspanUsage' };
    expect(() => control.find(undefined)).toThrow(expect.objectContaining(usage) as Error);
    const hsm2 = { ...wanted, hsmType: HSM2, mode: 'FIPS', networkType: 'IPV4' } as const;
    const first = await control.create(hsm2);
    expect(control.find(undefined)).toBe(first);
    await control.create(hsm2);
    expect(control.find(first.id)).toBe(first);
    expect(() => control.find(undefined)).toThrow('name the cluster');
    expect(() => control.find('cluster-aaaaaaaaaaa')).toThrow('there is no cluster');
    await expect(control.create(hsm2)).rejects.toMatchObject({
      message: `The account has reached its quota of 2 clusters in ${REGION}.`,
    });
  });

  test('concurrent requests cannot exceed the quota', async () => {
    const { control } = await createControlPlane([]);
    const hsm2 = { ...wanted, hsmType: HSM2, mode: 'FIPS', networkType: 'IPV4' } as const;
    const outcomes = await Promise.allSettled([1, 2, 3].map(() => control.create(hsm2)));
    expect(outcomes.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected']);
  });

  test('an activation is shown after a delay', async () => {
    const record = clusterRecord({ state: 'INITIALIZE_IN_PROGRESS', certificate: 'signed' });
    const { control, clock } = await createControlPlane([record], 1);
    const cluster = control.find(record.id);
    await control.activated(record.id);
    expect(shownState(cluster.record, clock.nowMs)).toBe('INITIALIZED');
    clock.nowMs += STEP_TIMES_MS.activate;
    expect(shownState(cluster.record, clock.nowMs)).toBe('ACTIVE');
    const { dueMs } = cluster.record;
    await control.activated(record.id);
    expect(cluster.record.dueMs).toBe(dueMs);
  });
});
