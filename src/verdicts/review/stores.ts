// Which key store depends on the cluster under review.
import { findCluster, judgeCluster, traceAncestry } from './ancestry.js';
import { parseCertificates, type Case } from './case.js';
import { isSignedBy } from './certificates/chain.js';
import { isOtherUser } from './evidence.js';
import type { Item } from './outputs.js';

/** A key store that is backed by a cluster. */
export type Store = Item<'keyStores'> & { readonly CloudHsmClusterId: string };

const listStores = ({ evidence }: Case): Store[] =>
  evidence
    .listKnown('keyStores')
    .filter((store): store is Store => store.CloudHsmClusterId !== undefined);

export const findOwnStore = (given: Case): Store | undefined =>
  listStores(given).find((store) => store.CloudHsmClusterId === given.cluster.ClusterId);

/** The store of a cluster from which this one descends. KMS allows only one for them all. */
export const findStoreOfOrigin = (given: Case): Store | undefined =>
  listStores(given).find((store) =>
    traceAncestry(given).ancestors.includes(store.CloudHsmClusterId),
  );

/** @returns undefined if the evidence does not show what has become of the store's cluster */
export function judgeStoreCluster(given: Case, store: Store): ReturnType<typeof judgeCluster> {
  const { CloudHsmClusterId, ConnectionState, ConnectionErrorCode } = store;
  const isNotFound = ConnectionState === 'FAILED' && ConnectionErrorCode === 'CLUSTER_NOT_FOUND';
  return judgeCluster(given, CloudHsmClusterId) ?? (isNotFound ? 'is gone' : undefined);
}

function hasLostCluster(given: Case, store: Store): boolean {
  const state = judgeStoreCluster(given, store);
  return state !== undefined && state !== 'has HSMs';
}

/** The cluster's own store, or else that of an ancestor that can no longer serve it. */
export function findStore(given: Case): Store | undefined {
  const own = findOwnStore(given);
  if (own) return own;
  const store = findStoreOfOrigin(given);
  return store && hasLostCluster(given, store) ? store : undefined;
}

export const backsKeyStore = (given: Case): boolean => findStore(given) !== undefined;

/**
 * Clusters with a common backup history have the same certificate, and so the same trust anchor.
 * The same trust anchor proves nothing, because one CA may sign for many clusters.
 */
function compareCertificates(given: Case, store: Store): 'related' | 'unrelated' | 'unknown' {
  const [own] = parseCertificates(given.cluster.Certificates?.ClusterCertificate);
  if (!own) return 'unknown';
  const other = findCluster(given, store.CloudHsmClusterId);
  const [theirs] = parseCertificates(other?.ClusterCertificate);
  if (theirs) return theirs.raw.equals(own.raw) ? 'related' : 'unrelated';
  const anchors = parseCertificates(store.TrustAnchorCertificate);
  const isOtherAnchor = anchors.length > 0 && !anchors.some((ca) => isSignedBy(own, ca));
  return isOtherAnchor ? 'unrelated' : 'unknown';
}

function mayBeRelated(given: Case, store: Store): boolean {
  const relation = compareCertificates(given, store);
  return relation === 'related' || (relation === 'unknown' && traceAncestry(given).hasGap);
}

/** That user owns the material of every KMS key. */
function mayHaveKmsUser({ evidence }: Case): boolean {
  const users = evidence.find('users', isOtherUser('kmsuser'));
  return users?.some(({ username }) => username === 'kmsuser') ?? true;
}

/** A store that has lost its cluster, and that may need this one although no ancestor had it. */
export function findStrayStore(given: Case): Store | undefined {
  if (given.cluster.SourceBackupId === undefined) return undefined;
  if (findOwnStore(given) || findStoreOfOrigin(given)) return undefined;
  return listStores(given).find(
    (store) => hasLostCluster(given, store) && mayBeRelated(given, store) && mayHaveKmsUser(given),
  );
}

/**
 * The stores whose material the cluster may have. A store that has moved on may have left the only
 * copy of a key behind, so it counts unless the certificates show another backup history.
 * @returns undefined if the evidence does not show them
 */
export function listDependentStores(given: Case): Store[] | undefined {
  // nobody can create a key before the activation
  if (given.cluster.State.includes('INITIALIZE')) return [];
  const store = findOwnStore(given) ?? findStoreOfOrigin(given);
  if (store) return [store];
  if (!mayHaveKmsUser(given)) return [];
  if (!given.evidence.find('keyStores')) return undefined;
  return listStores(given).filter((other) => compareCertificates(given, other) !== 'unrelated');
}
