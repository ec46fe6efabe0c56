import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { ListedUser } from '../../protocol/hsm/session-results.js';
import { getFamily, type ClusterRecord } from '../records/cluster.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { ClusterUsers, type ClusterUsersOptions } from './cluster-users.js';
import { checkOutcomes } from './user-changes.js';
import { HSM1, HSM2 } from '../records/cluster-states.js';

/** An admin's session on a cluster. */
interface AdminLogin {
  readonly cluster: { readonly record: Pick<ClusterRecord, 'id' | 'family' | 'hsmType'> };
  readonly session: Pick<ClusterSession, 'runOnEach'>;
}

const NEEDS_APPROVAL =
  'Quorum approval is required for this operation on the destination cluster, but user replicate ' +
  'takes no approval. Run user create with --approval there instead';

const lacksApproval = (outcome: PromiseSettledResult<unknown>): boolean =>
  outcome.status === 'rejected' && isKeyspanError(outcome.reason, 'HsmQuorumRequired');

/**
 * Copies a user to all HSMs of a related cluster, encrypted with the masking keys that both
 * clusters share. Idempotent.
 * @param users the destination's users
 * @returns the user in the destination
 * @throws KeyspanError KeyspanRefused if the clusters are unrelated or some HSMs fail;
 * HsmUserNotFound; HsmAlreadyExists if a different user has this name; HsmQuorumRequired if the
 * destination has a quorum for users
 */
export async function replicateUser(
  source: AdminLogin,
  destination: AdminLogin,
  user: HsmFields<'user-extract'>,
  users: ClusterUsersOptions,
): Promise<ListedUser> {
  if (getFamily(source.cluster.record) !== getFamily(destination.cluster.record)) {
    throw new KeyspanError('KeyspanRefused', 'The clusters are not related');
  }
  if (source.cluster.record.hsmType === HSM2 && destination.cluster.record.hsmType === HSM1) {
    const message = `Users cannot be replicated from ${HSM2} to ${HSM1}. Create the user again`;
    throw new KeyspanError('KeyspanRefused', message);
  }
  const given = await source.session.runOnEach('user-extract', user);
  // the user must exist on all HSMs of the source
  checkOutcomes('User replicate', given);
  const [first] = given;
  if (first?.status !== 'fulfilled') throw new KeyspanError('VaultUnavailable');
  const { sealed } = first.value;
  const name = user.username.toLowerCase();
  const inserted = await destination.session.runOnEach(
    'user-insert',
    { sealed },
    { creates: name },
  );
  if (inserted.length > 0 && inserted.every(lacksApproval)) {
    throw new KeyspanError('HsmQuorumRequired', NEEDS_APPROVAL);
  }
  checkOutcomes('User replicate', inserted);
  const listed = (await new ClusterUsers(users).userList()).find(
    ({ username }) => username === name,
  );
  if (!listed) throw new KeyspanError('HsmUserNotFound', 'Specified user does not exist');
  return listed;
}
