import type { Clusters } from '../../cluster/clusters.js';
import type { UserChangeRequest } from '../../cluster/sessions/cluster-session.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { ClusterId, HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { LeaderLink } from '../peers/leader-link.js';
import { decodeError, encodeError, type Method } from '../peers/messages.js';

/** Changes to HSM users by a session on a follower, which is how C_SetPIN reaches the leader. */

type Outcome = { readonly value: unknown } | { readonly error: string };
type Request = UserChangeRequest & { readonly cluster: ClusterId };

export const CHANGE_USER: Method<Request, Outcome[]> = { name: 'change-user' };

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
  const session = await cluster.loginAgain(request.username, request.password);
  // a new password ends the user's other logins, which must not include the one that asked for it
  const createFields = (hsm: HsmId): Request['fields'] => {
    const login = request.logins.get(hsm);
    const boot = cluster.members.find(({ id }) => id === hsm)?.boot;
    const isKept = request.operation === 'user-change-password' && login && login.boot === boot;
    return isKept ? { ...request.fields, onBehalfOf: login.session } : request.fields;
  };
  try {
    const outcomes = await session.runOnEach(request.operation, createFields);
    return outcomes.map((outcome) =>
      outcome.status === 'fulfilled'
        ? { value: outcome.value }
        : { error: encodeError(outcome.reason) },
    );
  } finally {
    cluster.logout(session);
  }
}
