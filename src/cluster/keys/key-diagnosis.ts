import type { Attempt } from '../../core/call.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { Member } from '../records/member.js';
import type { ServedCluster } from '../served-cluster.js';

type MaterialCause = 'holder-down' | 'material-lost';
export type ClusterCause = 'no-hsm' | 'mtls-enforced' | 'login-refused' | MaterialCause;

/** On a follower, KMS also uses an HSM that lags behind in changes to users. */
export const isInService = ({ channel, supervisor }: Member): boolean =>
  (channel ?? supervisor.laggingChannel) !== undefined;

/**
 * Finds out why KMS cannot use an HSM key or, without `key`, any key of a cluster. It reads only
 * what the daemon already knows, so it asks no HSM and costs no login attempt.
 * @param attempts those of a request that has just failed, which may know more than the last repair
 * @returns undefined if no cause is known
 */
export function diagnoseKey(
  cluster: ServedCluster,
  key?: HsmKeyId,
  attempts: readonly Attempt[] = [],
): ClusterCause | undefined {
  const serving = cluster.members.filter(isInService);
  if (serving.length === 0) return 'no-hsm';
  if (cluster.mtls.isEnforced) return 'mtls-enforced';
  const refusesLogin = (member: Member): boolean =>
    cluster.logins.refusesKms(member) || hasAnswered(member, 'HsmNotLoggedIn', attempts);
  if (serving.every(refusesLogin)) return 'login-refused';
  if (key === undefined) return undefined;
  const cause = diagnoseMaterial(cluster, key, attempts);
  if (cause) return cause;
  const holders = listHolders(cluster, key, attempts);
  return holders.length > 0 && holders.every(refusesLogin) ? 'login-refused' : undefined;
}

/** The part of `diagnoseKey` that does not depend on who uses the key. */
export function diagnoseMaterial(
  cluster: ServedCluster,
  key: HsmKeyId,
  attempts: readonly Attempt[] = [],
): MaterialCause | undefined {
  const state = cluster.ledger.get(key)?.state;
  if (state === 'intent') return undefined;
  if (state !== 'live') return 'material-lost';
  if (listHolders(cluster, key, attempts).length > 0) return undefined;
  // a cluster without HSMs has its keys in a backup
  if (cluster.members.length === 0) return undefined;
  return cluster.members.every(isInService) ? 'material-lost' : 'holder-down';
}

function listHolders(
  cluster: ServedCluster,
  key: HsmKeyId,
  attempts: readonly Attempt[],
): Member[] {
  const without = cluster.missingCopies.hsmsWithout(key);
  const lacksKey = (member: Member): boolean =>
    without?.has(member.id) === true || hasAnswered(member, 'HsmKeyNotFound', attempts);
  return cluster.members.filter((member) => isInService(member) && !lacksKey(member));
}

const hasAnswered = ({ id }: Member, code: string, attempts: readonly Attempt[]): boolean =>
  attempts.findLast(({ hsm }) => hsm === id)?.code === code;
