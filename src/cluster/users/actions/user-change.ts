import { USERS } from '../../records/new-cluster.js';
import type { ServedCluster } from '../../served-cluster.js';
import { KeyspanError } from '../../../core/errors.js';
import type { ChangedUser, CliUser } from '../../../protocol/hsm/session-results.js';
import type { ClusterUsers } from '../cluster-users.js';
import type { LoginSessions } from './login-sessions.js';
import type { UserContext } from './user-context.js';

export type Login = ReturnType<LoginSessions['use']>;
type AuditContext = Pick<UserContext, 'events' | 'sessions'>;

/** Runs an action and audits it, whether it succeeds or not. */
export async function audited<T>(
  { events }: Pick<AuditContext, 'events'>,
  { action, target }: { readonly action: string; readonly target: string },
  work: () => Promise<T>,
): Promise<T> {
  try {
    const result = await work();
    events.operatorEvent({ action, target });
    return result;
  } catch (error) {
    const code = error instanceof KeyspanError ? error.code : 'InternalFailure';
    events.operatorEvent({ action, target, code });
    throw error;
  }
}

/** Runs and audits an action that changes an HSM user. */
export const userChange =
  ({ sessions, events, findCluster }: AuditContext & Pick<UserContext, 'findCluster'>) =>
  async (
    action: string,
    { session, username, role }: { readonly session: string } & CliUser,
    work: (login: Login) => Promise<void>,
  ): Promise<ChangedUser> => {
    const login = sessions.use(session);
    const name = username.toLowerCase();
    const target = `${login.cluster.id} ${name}`;
    await audited({ events }, { action, target }, () => work(login));
    const missedBy = findCluster(login.cluster.id).users.missedBy(name);
    return { username: name, role, ...(missedBy.length > 0 && { 'missed-by': missedBy }) };
  };

/** The users whose passwords `keyspan credentials` shows, if Keyspan generated them. */
const SHOWN: ReadonlyMap<string, CliUser['role']> = new Map([
  [USERS.admin, 'admin'],
  [USERS.cryptoUser, 'crypto-user'],
]);

/** Whether a new user would take the place of a deleted one whose password Keyspan may show. */
export async function replacesShownUser(
  users: ClusterUsers,
  { username, role }: CliUser,
): Promise<boolean> {
  const name = username.toLowerCase();
  if (SHOWN.get(name) !== role) return false;
  // if some HSMs still have the user, the stored password stays valid there
  return (await users.userList()).every((user) => user.username !== name);
}

/**
 * Runs a change that sets a password, and stores the password if `keyspan credentials` shows it.
 */
export async function withShownPassword(
  { cluster, secrets }: Pick<UserContext, 'secrets'> & { readonly cluster: ServedCluster },
  { username, password }: { readonly username: string; readonly password?: string | undefined },
  change: () => Promise<unknown>,
): Promise<void> {
  const name = username.toLowerCase();
  if (!SHOWN.has(name) || password === undefined) {
    await change();
    return;
  }
  await cluster.shownPasswordTurns.run(async () => {
    await change();
    // the default cluster's password may have been forgotten when an old store was adopted
    const isShown =
      cluster.record.origin === 'installation' ||
      (await secrets.findPassword(cluster.id, name)) !== undefined;
    if (isShown) await secrets.replacePassword(cluster.id, name, password);
  });
}

/**
 * Refuses changes to the user that KMS logs in as on the default cluster, because KMS would
 * lose access to its keys.
 */
export function refuseKmsUser({ record }: Pick<ServedCluster, 'record'>, username: string): void {
  if (record.origin !== 'installation' || username.toLowerCase() !== USERS.kms) return;
  throw new KeyspanError('KeyspanRefused', `${USERS.kms} is reserved for KMS in this cluster`);
}
