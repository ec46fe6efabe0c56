import type { Call } from '../../core/call.js';
import { KeyspanError, isErrorCode, isKeyspanError } from '../../core/errors.js';
import { type ClusterRecord, getFamily } from '../records/cluster.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { KMS_PURPOSE, USER_PURPOSE, type KeyLedger } from '../keys/key-ledger.js';
import type { KeyView } from '../keys/key-views.js';
import type { KeyUsers, Recipients } from '../keys/key-users.js';
import type { LeaderObjects } from './leader-objects.js';
import type { UserKeys } from './user-keys.js';

/** A cluster and a user's session on it. */
export interface ClusterLogin {
  readonly cluster: {
    readonly record: ClusterRecord;
    readonly ledger: KeyLedger;
    readonly keys: UserKeys;
    readonly objects: LeaderObjects;
    readonly keyUsers: KeyUsers;
  };
  readonly session: ClusterSession;
}

/**
 * Copies a key to a cluster in the same family, keeping its id and attributes (CloudHSM CLI, `key
 * replicate`). Idempotent.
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
  const refusals = answers.flatMap((one) =>
    one.status === 'rejected' ? [one.reason as unknown] : [],
  );
  if (answers.length === 0) throw new KeyspanError('VaultUnavailable');
  if (refusals.length > 0) throw combineRefusals(refusals, answers.length);
  const isHere = answers.every((one) => one.status === 'fulfilled' && one.value.isHere);
  // the material of a KMS key must count as such in the destination too
  const isMaterial = from.cluster.ledger.get(known.id)?.purpose === KMS_PURPOSE;
  const purpose = isMaterial ? KMS_PURPOSE : USER_PURPOSE;
  if (!isHere) {
    await claim.declare(findRecipients(known), [known.id]);
    await to.cluster.objects.importKey({ id: known.id, purpose }, made, claim, call);
  }
  return await to.cluster.keys.describeNew(to.session, reference, known);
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
  const message = `Key replicate failed on ${refusals.length} of ${total} connections`;
  return new KeyspanError('KeyspanRefused', message, { cause: refusals[0] });
}
