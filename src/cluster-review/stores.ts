// Which key store depends on the cluster under review.
import { findOrigin, type Case } from './case.js';
import type { Item } from './outputs.js';

type Store = Item<'keyStores'>;

const listOn = ({ evidence }: Case, cluster: string | undefined): Store[] =>
  evidence
    .listKnown('keyStores')
    .filter((store) => cluster !== undefined && store.CloudHsmClusterId === cluster);

/** The store of the cluster from whose backup this one was restored. */
export function findStoreOfOrigin(given: Case): Store | undefined {
  const mayBeOfOrigin = given.evidence
    .listKnown('keyStores')
    .some((store) => store.CloudHsmClusterId);
  return mayBeOfOrigin ? listOn(given, findOrigin(given))[0] : undefined;
}

/** @returns undefined if the evidence does not show it */
export function judgeOrigin(
  { evidence }: Case,
  { CloudHsmClusterId: id, ConnectionState, ConnectionErrorCode }: Store,
): 'is gone' | 'has no HSMs' | 'has HSMs' | undefined {
  const described = evidence
    .listKnown('clusters')
    .map((cluster) => ({ ...cluster, HsmCount: cluster.Hsms.length }));
  const origin = [...described, ...evidence.listKnown('region')].find(
    ({ ClusterId }) => ClusterId === id,
  );
  if (origin?.State.startsWith('DELETE')) return 'is gone';
  if (origin) return origin.HsmCount > 0 ? 'has HSMs' : 'has no HSMs';
  const isNotFound = ConnectionState === 'FAILED' && ConnectionErrorCode === 'CLUSTER_NOT_FOUND';
  return isNotFound || evidence.find('region') ? 'is gone' : undefined;
}

/** The cluster's own store, or else that of its origin, if the origin can no longer serve it. */
export function findStore(given: Case): Store | undefined {
  const [own] = listOn(given, given.cluster.ClusterId);
  if (own) return own;
  const store = findStoreOfOrigin(given);
  const origin = store && judgeOrigin(given, store);
  return origin === 'is gone' || origin === 'has no HSMs' ? store : undefined;
}

export const backsKeyStore = (given: Case): boolean => findStore(given) !== undefined;
