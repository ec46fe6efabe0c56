import type { Call } from '../../core/call.js';
import { KeyspanError, isErrorCode, isKeyspanError } from '../../core/errors.js';
import { getFamily } from '../records/cluster.js';
import type { Member } from '../records/member.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { KMS_PURPOSE, USER_PURPOSE } from '../keys/key-ledger.js';
import type { KeyView } from '../keys/key-views.js';
import type { KeyUsers, Recipients } from '../keys/key-users.js';
import type { LeaderObjects } from './leader-objects.js';
import { describeFailures, returnLostKey, type RelatedCluster } from './lost-key-transfer.js';
import type { MissingCopies } from '../keys/missing-copies.js';
import type { HsmKeyId } from '../../core/ids.js';
import type { UserKeys } from './user-keys.js';

/** A cluster and a user's session on it. */
export interface ClusterLogin {
  readonly cluster: RelatedCluster & {
    readonly missingCopies: MissingCopies;
    readonly keys: UserKeys;
    readonly objects: LeaderObjects;
    readonly keyUsers: KeyUsers;
  };
  readonly session: ClusterSession;
}

/**
 * Copies a key to a cluster in the same family, keeping its id and attributes (CloudHSM CLI, `key
 * replicate`). Idempotent. A key that the destination has lost gets its attributes there back.
 * @throws KeyspanError KeyspanRefused if the clusters are unrelated, the key is inconsistent, or
 * the destination's HSMs reject it; HsmUserNotFound if the key's users do not exist in the
 * destination
 */
export async function replicateKey(
  from: ClusterLogin,
  to: ClusterLogin,
  reference: string,
  call: Call,
): Promise<KeyView> {
  if (getFamily(from.cluster.record) !== getFamily(to.cluster.record)) {
    throw new KeyspanError('KeyspanRefused', 'The clusters do not share a backup history');
  }
  const known = await from.cluster.keys.describe(from.session, reference);
  if (JSON.stringify(known.described).includes('"inconsistent"')) {
    const message = 'The selected key is not synchronized throughout the cluster';
    throw new KeyspanError('KeyspanRefused', message);
  }
  const made = await from.session.run('key-export', { keyId: known.id }, call, known.id);
  using claim = to.cluster.keyUsers.claim(call.deadline);
  const answers = await to.session.runOnEach('key-acceptable', { masked: made.masked });
  await to.cluster.ledger.refresh();
  const isLive = to.cluster.ledger.get(known.id)?.state === 'live';
  // a lost key does not get the source's users, so they need not exist
  const isIrrelevant = (refusal: unknown): boolean =>
    isKeyspanError(refusal, 'HsmUserNotFound') && isLive && isLostWithRecord(to, known.id);
  const refusals = answers
    .flatMap((answer) => (answer.status === 'rejected' ? [answer.reason as unknown] : []))
    .filter((refusal) => !isIrrelevant(refusal));
  if (answers.length === 0) throw new KeyspanError('VaultUnavailable');
  if (refusals.length > 0) throw combineRefusals(refusals, answers.length);
  const holders = answers.filter((answer) => answer.status === 'fulfilled' && answer.value.isHere);
  const isHere = holders.length === answers.length;
  // an HSM also finds a copy that is damaged
  if (isLive && (!isHere || listLacking(to, known.id).length > 0)) {
    const isSameRecord = holders.length > 0;
    await returnLostKey({ from: from.cluster, to: to.cluster, id: known.id, made, isSameRecord });
  } else if (!isHere) {
    // the material of a KMS key must count as such in the destination too
    const isMaterial = from.cluster.ledger.get(known.id)?.purpose === KMS_PURPOSE;
    const purpose = isMaterial ? KMS_PURPOSE : USER_PURPOSE;
    await claim.declare(findRecipients(known), [known.id]);
    await to.cluster.objects.importKey({ id: known.id, purpose }, made, claim, call);
  }
  return await to.cluster.keys.describeNew(to.session, reference, known);
}

/** Lists the active HSMs that are known to have no usable copy. */
const listLacking = ({ cluster }: ClusterLogin, key: HsmKeyId): Member[] =>
  cluster.members.filter(
    ({ id, channel }) => channel && cluster.missingCopies.hsmsWithout(key)?.has(id),
  );

/** Whether no active HSM has the key, and the ledger has its record. */
function isLostWithRecord(login: ClusterLogin, key: HsmKeyId): boolean {
  const { ledger, members } = login.cluster;
  const active = members.filter(({ channel }) => channel);
  return Boolean(ledger.get(key)?.record) && listLacking(login, key).length === active.length;
}

function findRecipients({ described: { 'key-info': info } }: KeyView): Recipients {
  const sharedWith = info['shared-users'].map(({ username }) => username);
  return { owner: info['key-owners'][0]?.username, sharedWith };
}

/**
 * Returns the HSMs' error if they all agree, and otherwise an error with the number of failures.
 */
function combineRefusals(refusals: readonly unknown[], total: number): unknown {
  const codes = new Set(refusals.map((one) => (isKeyspanError(one) ? one.code : '')));
  const [code] = codes;
  const isShared = codes.size === 1 && refusals.length === total && isErrorCode(code);
  if (isShared && code !== 'HsmAlreadyExists') return refusals[0];
  const message = describeFailures(refusals.length, total);
  return new KeyspanError('KeyspanRefused', message, { cause: refusals[0] });
}
