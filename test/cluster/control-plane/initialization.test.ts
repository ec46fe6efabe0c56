import { expect, test } from 'vitest';
import { isCsrPending } from '../../../src/cluster/control-plane/claiming.js';
import { initializeCluster } from '../../../src/cluster/control-plane/initialization.js';
import { STEP_TIMES_MS } from '../../../src/cluster/records/cluster-states.js';
import type { ClusterRecord } from '../../../src/cluster/records/cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { DAY_MS } from '../../../src/core/clock.js';
import { clusterRecord, hsmRecord } from '../../support/cluster/cluster-record.js';
import { certify, certifyCa } from '../../support/cryptography/quick-certificates.js';

const STEADY_MS = 1_000;
const CLOCK = { steady: () => STEADY_MS, simulated: Date.now, timeScale: 0.5 };
const root = certifyCa('root');
const signed = certify({ CN: 'cluster' }, { issuer: root });
const CLAIM = { signedCert: signed.pem, trustAnchor: root.pem };
const ceremony = { csr: 'first', hsmCertificate: signed.pem } as ClusterRecord['ceremony'];

/** @param readyMs when each HSM is shown as active */
function makeCluster(changes: Partial<ClusterRecord>, readyMs: (number | null)[] = [null]) {
  const cluster = {
    record: clusterRecord({ state: 'UNINITIALIZED', ceremony, ...changes }),
    members: readyMs.map((ms) => ({ record: hsmRecord({ readyMs: ms }) })),
    /** what another request has changed before this one commits */
    meanwhile: {},
    async changeRecord(change: (record: ClusterRecord) => ClusterRecord): Promise<void> {
      cluster.record = change({ ...cluster.record, ...cluster.meanwhile });
    },
  };
  return cluster as typeof cluster & RunningCluster;
}

test.each<Partial<ClusterRecord>>([{}, { state: 'CREATE_IN_PROGRESS', dueMs: STEADY_MS }])(
  'an uninitialized cluster with %j takes both certificates',
  async (changes) => {
    const cluster = makeCluster(changes);
    cluster.meanwhile = { retentionDays: 7 };
    await initializeCluster(cluster, CLAIM, CLOCK);
    expect(cluster.record).toMatchObject({
      state: 'INITIALIZE_IN_PROGRESS',
      dueMs: STEADY_MS + STEP_TIMES_MS.initialize / 2,
      certificate: signed.x509.toString(),
      trustAnchor: root.x509.toString(),
      ceremony: null,
      retentionDays: 7,
    });
  },
);

test.each<[string, Partial<ClusterRecord>]>([
  ['CREATE_IN_PROGRESS', { state: 'CREATE_IN_PROGRESS', dueMs: STEADY_MS + 1 }],
  ['INITIALIZE_IN_PROGRESS', { state: 'INITIALIZE_IN_PROGRESS', dueMs: STEADY_MS + 1 }],
  ['INITIALIZED', { state: 'INITIALIZE_IN_PROGRESS' }],
  ['ACTIVE', { state: 'ACTIVE' }],
  ['ACTIVE', { state: 'CREATE_IN_PROGRESS', sourceBackupId: 'backup-a' as never }],
  ['DELETE_IN_PROGRESS', { state: 'DELETE_IN_PROGRESS', dueMs: STEADY_MS + 1 }],
])('a cluster that is %s is refused, and stays as it is', async (state, changes) => {
  const cluster = makeCluster(changes);
  const { record } = cluster;
  const error = await initializeCluster(cluster, CLAIM, CLOCK).catch((reason) => reason);
  expect(error.code).toBe('CloudHsmInvalidRequestException');
  expect(error.message).toBe(`Cluster '${record.id}' is in state ${state}.`);
  expect(error.detail?.kind).toBe(state === 'CREATE_IN_PROGRESS' ? 'premature' : undefined);
  expect(cluster.record).toBe(record);
});

test.each([
  [STEADY_MS + 1, 'premature'],
  [STEADY_MS, undefined],
])('without a CSR, and with an HSM that is ready at %i, the refusal is %s', async (ms, kind) => {
  const cluster = makeCluster({ ceremony: null }, [ms]);
  const error = await initializeCluster(cluster, CLAIM, CLOCK).catch((reason) => reason);
  expect(error.message).toContain('has no HSM yet');
  expect(error.detail?.kind).toBe(kind);
});

test('the certificates must be valid at the simulated time', async () => {
  const later = { ...CLOCK, simulated: () => Date.now() + 2 * DAY_MS };
  await expect(initializeCluster(makeCluster({}), CLAIM, later)).rejects.toThrow('has expired');
});

test('a claim is refused if a second HSM has replaced the CSR meanwhile', async () => {
  const cluster = makeCluster({});
  cluster.meanwhile = { ceremony: { ...ceremony, csr: 'second' } };
  await expect(initializeCluster(cluster, CLAIM, CLOCK)).rejects.toThrow('has been replaced');
  expect(cluster.record.certificate).toBeNull();
});

test.each<[Partial<ClusterRecord>, (number | null)[], boolean]>([
  [{}, [], false],
  [{}, [null, STEADY_MS], false],
  [{}, [null, STEADY_MS + 1], true],
  [{}, [STEADY_MS + 1, null], true],
  [{ state: 'INITIALIZE_IN_PROGRESS' }, [STEADY_MS + 1], false],
  [{ state: 'CREATE_IN_PROGRESS', dueMs: 2_000 }, [], true],
  [{ state: 'CREATE_IN_PROGRESS', dueMs: 2_000, sourceBackupId: 'backup-a' as never }, [], false],
])('with %j and HSMs that are ready at %j, the CSR is pending: %s', (changes, ready, isPending) => {
  expect(isCsrPending(makeCluster(changes, ready), STEADY_MS)).toBe(isPending);
});
