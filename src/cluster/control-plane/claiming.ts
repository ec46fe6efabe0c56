import { X509Certificate } from 'node:crypto';
import { wipe } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { isActivated, shownState } from '../records/cluster-states.js';
import type { ClusterRecord } from '../records/cluster.js';
import type { RunningCluster } from '../running-cluster.js';
import type { Secrets } from '../records/secrets.js';
import { attest } from '../trust/ceremony-certificates.js';

/**
 * Generates the cluster's key on its first HSM, along with the CSR and the certificates that the
 * operator verifies (CloudHSM User Guide, "Verify HSM identity"). It is safe to repeat after a
 * crash.
 */
export async function prepareClaim(cluster: RunningCluster, secrets: Secrets): Promise<void> {
  if (cluster.record.ceremony ?? cluster.record.certificate) return;
  const { founder } = cluster.record;
  if (cluster.record.clusterKey === null) {
    const clusterKey = await cluster.makeClusterKey('RSA-2048');
    // do not record the key if the HSM was deleted in the meantime, because the key was lost with
    // it
    await cluster.changeRecord((record) =>
      record.founder === founder ? { ...record, clusterKey } : record,
    );
  }
  const { clusterKey } = cluster.record;
  if (clusterKey === null || founder === null) {
    throw new KeyspanError('KeyspanRefused', 'the first HSM was deleted');
  }
  const [aws, manufacturer, hardware, privateKey] = await Promise.all([
    secrets.authority('aws'),
    secrets.authority('manufacturer'),
    secrets.authority('hardware'),
    cluster.clusterKey(clusterKey),
  ]);
  try {
    const ceremony = await attest({ privateKey, hsm: founder, aws, manufacturer, hardware });
    await cluster.changeRecord((record) =>
      record.clusterKey === clusterKey ? { ...record, ceremony } : record,
    );
  } finally {
    wipe(privateKey);
  }
}

/** Whether the API shows no CSR yet, because the cluster or its first HSM is being created. */
export function isCsrPending({ record, members }: RunningCluster, nowMs: number): boolean {
  if (isActivated(record)) return false;
  const state = shownState(record, nowMs);
  const isCreatingHsm = members.some((member) => (member.record.readyMs ?? 0) > nowMs);
  return state === 'CREATE_IN_PROGRESS' || (state === 'UNINITIALIZED' && isCreatingHsm);
}

/** The PEM certificates with which an operator claims a cluster. */
export interface Claim {
  readonly signedCert: string;
  readonly trustAnchor: string;
}

/**
 * Claims a cluster for its operator.
 * @param initialized makes additional changes to the record
 * @throws KeyspanError CloudHsmInvalidRequestException
 */
export async function claim(
  cluster: RunningCluster,
  { signedCert, trustAnchor }: Claim,
  initialized: (record: ClusterRecord) => ClusterRecord,
  nowMs: number,
): Promise<void> {
  const { ceremony, id } = cluster.record;
  if (!ceremony) {
    const message = `Cluster '${id}' has no HSM yet, so there is no certificate to sign.`;
    throw new KeyspanError('CloudHsmInvalidRequestException', message);
  }
  const { publicKey } = new X509Certificate(ceremony.hsmCertificate);
  const spki = new Uint8Array(publicKey.export({ type: 'spki', format: 'der' }));
  const { checkClaim } = await import('../../protocol/cloudhsm/trust-anchor.js');
  const checked = await checkClaim({ signedCert, trustAnchor, publicKey: spki, nowMs });
  await cluster.changeRecord((record) => {
    if (record.ceremony?.csr !== ceremony.csr) {
      const message = `Cluster '${id}' is already initialized, or its HSM has been replaced.`;
      throw new KeyspanError('CloudHsmInvalidRequestException', message);
    }
    return initialized({ ...record, ...checked, ceremony: null });
  });
}
