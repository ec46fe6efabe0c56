import { KeyspanError } from '../../core/errors.js';
import { classifyFailure, UNAVAILABLE_MESSAGES } from '../../core/errors/unavailable.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import { formatEndOfEnforcement } from '../../core/recovery/mtls-advice.js';
import type { ServedCluster } from '../served-cluster.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import type { VaultReaderOptions } from '../sessions/vault-reader.js';

/** Creating or updating a key store, and creating a key, need active HSMs in this many zones. */
export const ZONES_MIN = 2;

/** AWS's exact wording (KMS developer guide, "Troubleshooting a custom key store"). */
const UNAVAILABLE = 'KMS cannot communicate with your CloudHSM cluster';

/** A key store's keys belong to the user `kmsuser` of a customer's cluster. */
export function toVaultOptions(
  id: string,
  cluster: ServedCluster,
  session: ClusterSession,
): VaultReaderOptions {
  // KMS has no client certificate, so enforcing mutual TLS cuts it off
  const run: ClusterSession['run'] = (...args) =>
    cluster.mtls.admits() ? session.run(...args) : Promise.reject(mtlsEnforced());
  const members = (): ServedCluster['members'] => cluster.members;
  const unavailable = (failure: unknown): KeyspanError => {
    if (!cluster.mtls.admits()) return cannotCommunicate(explainEnforcement(cluster.id));
    const cause = classifyFailure(failure);
    const error = cannotCommunicate(cause && UNAVAILABLE_MESSAGES[cause]);
    return Object.assign(error, { cause: failure });
  };
  return { id, session: { run }, ledger: cluster.ledger, members, unavailable };
}

/** @param reason for the audit record, because the message is AWS's */
function cannotCommunicate(reason: string | undefined): KeyspanError {
  const detail = { kind: 'unusable-key', scope: 'key-store' } as const;
  return reason === undefined
    ? new KeyspanError('KMSInvalidStateException', UNAVAILABLE, { detail })
    : new ExplainedError('KMSInvalidStateException', reason, UNAVAILABLE, detail);
}

export const clusterGone = (): KeyspanError =>
  cannotCommunicate(UNAVAILABLE_MESSAGES['cluster-gone']);

const mtlsEnforced = (): KeyspanError =>
  new KeyspanError('VaultUnavailable', 'the cluster enforces mutual TLS');

export const explainEnforcement = (cluster: string): string =>
  `The cluster ${cluster} enforces mutual TLS, which KMS does not support. From a client with a ` +
  `certificate, run: ${formatEndOfEnforcement(cluster)}`;

export const tooFewHsms = (cluster: string, zones: number): KeyspanError => {
  const needed = zones > 1 ? `active HSMs in ${zones} Availability Zones` : 'an HSM';
  return new KeyspanError(
    'CloudHsmClusterInvalidConfigurationException',
    `The cluster ${cluster} needs ${needed}.`,
  );
};
