import type { Clusters } from '../../cluster/clusters.js';
import type { UserChangeRequest } from '../../cluster/sessions/cluster-session.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { LeaderLink } from '../peers/leader-link.js';
import { decodeError, encodeError, type Method } from '../peers/messages.js';

/** Changes to HSM users by a session on a follower, which is how C_SetPIN reaches the leader. */

type Outcome = { readonly value: unknown } | { readonly error: string };
type Request = UserChangeRequest & { readonly cluster: ClusterId };

export const CHANGE_USER: Method<Request, Outcome[]> = { name: 'change-user' };
/** Returns once the changes to a cluster's users that have begun are known on every machine. */
export const AWAIT_USERS: Method<ClusterId, void> = { name: 'await-users' };

export const SYNC_LOCK: Method<{ cluster: ClusterId; username: string }, void> = {
  name: 'sync-lock',
};

export async function forwardUserChange(
  leader: LeaderLink,
  request: Request,
): Promise<PromiseSettledResult<unknown>[]> {
  const outcomes = await leader.call(CHANGE_USER, request, deadlineIn(LIMITS.request_timeout_ms));
  return outcomes.map((outcome) =>
    'value' in outcome
      ? { status: 'fulfilled', value: outcome.value }
      : { status: 'rejected', reason: decodeError(outcome.error) },
  );
}

/** Makes the change on the leader, with a login of its own. */
export async function changeUser(request: Request, clusters: Clusters): Promise<Outcome[]> {
  const cluster = clusters.get(request.cluster);
  if (!cluster) throw new KeyspanError('VaultUnavailable');
  const session = await cluster.login(request.username, request.password);
  try {
    const outcomes = await session.runOnEach(request.operation, request.fields);
    return outcomes.map((outcome) =>
      outcome.status === 'fulfilled'
        ? { value: outcome.value }
        : { error: encodeError(outcome.reason) },
    );
  } finally {
    cluster.logout(session);
  }
}
