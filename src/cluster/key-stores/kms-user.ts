import { deadlineIn, pause, type Deadline } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError, type ErrorCode } from '../../core/errors.js';
import { hasCode } from '../../core/errors/retryable.js';
import {
  ConnectionFailure,
  type ConnectionErrorCode,
} from '../../core/key-stores/connection-failure.js';
import type { KeyStoreSecrets } from '../../core/key-stores/connector.js';
import { LIMITS } from '../../core/limits.js';
import { retry } from '../../core/tasks/retry.js';
import type { HsmUser } from '../../protocol/hsm/frames.js';
import type { Channel } from '../supervision/channel.js';
import { Member } from '../records/member.js';
import { USERS } from '../records/new-cluster.js';
import { generatePassword } from '../../core/cryptography/generated-password.js';
import { RunningCluster } from '../running-cluster.js';
import type { ServedCluster } from '../served-cluster.js';
import { queryAllHsms } from '../sessions/hsm-queries.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { mostDecisive } from '../sessions/failures.js';
import { isRefusedLogin } from '../sessions/logins.js';
import { isExpected, waitWhileExpected } from '../sessions/wait-for-hsm.js';
import { changePassword } from '../users/user-changes.js';

const USERNAME = USERS.kms;
const ROLE = 'crypto-user';
const RETRY_MS = 100;

/** Maps HSM errors to connection error codes. Any other error becomes INTERNAL_ERROR. */
const FAILURES: { readonly [code in ErrorCode]?: ConnectionErrorCode } = {
  HsmBusy: 'NETWORK_ERRORS',
  HsmCredentialsRefused: 'INVALID_CREDENTIALS',
  HsmDeadlineExceeded: 'NETWORK_ERRORS',
  HsmMfaRequired: 'INVALID_CREDENTIALS',
  HsmUserLocked: 'USER_LOCKED_OUT',
  HsmUserNotFound: 'USER_NOT_FOUND',
  KeyspanConnection: 'NETWORK_ERRORS',
  KeyspanDeadlineExceeded: 'NETWORK_ERRORS',
  VaultUnavailable: 'INSUFFICIENT_CLOUDHSM_HSMS',
};

export function connectionFailure(error: unknown): ConnectionFailure {
  if (error instanceof ConnectionFailure) return error;
  const code = isKeyspanError(error) ? FAILURES[error.code] : undefined;
  const reason = error instanceof Error ? error.message : 'an unknown error';
  return new ConnectionFailure(code ?? 'INTERNAL_ERROR', reason, { cause: error });
}

/**
 * Logs in `kmsuser` on all active HSMs and gives it a password that only KMS knows. If an HSM dies
 * in the meantime, it starts over with the remaining ones.
 * @throws ConnectionFailure
 */
export async function takeOverKmsUser(
  cluster: RunningCluster,
  secrets: KeyStoreSecrets,
): Promise<ClusterSession> {
  return await keepTrying(hasCode('KeyspanConnection'), async (deadline) => {
    await waitWhileExpected(
      () => cluster.members,
      () => !cluster.members.some(isExpected),
      Math.min(deadline, deadlineIn(LIMITS.request_timeout_ms)),
    );
    await checkUser(cluster);
    return await logIn(cluster, secrets);
  });
}

/** @throws ConnectionFailure */
async function keepTrying<T>(
  when: (error: unknown) => boolean,
  work: (deadline: Deadline) => Promise<T>,
): Promise<T> {
  const deadline = deadlineIn(LIMITS.key_store_connect_timeout_ms);
  try {
    return await retry(() => work(deadline), {
      when,
      deadline,
      beforeRetry: () => pause(RETRY_MS),
    });
  } catch (error) {
    throw connectionFailure(error);
  }
}

async function logIn(cluster: RunningCluster, secrets: KeyStoreSecrets): Promise<ClusterSession> {
  const [password = '', former] = secrets.known.map(decodeSecret);
  if (former !== undefined) await completeChange(cluster, { password, former });
  const session = cluster.logins.open(USERNAME, password);
  // count before logging in, because an HSM that leaves in the meantime is no longer listed
  const excused = hsmsWithOldPassword(cluster);
  try {
    const outcomes = await cluster.logins.complete(session);
    await requireAccepted(cluster, outcomes, excused);
    if (session.size === 0) throw pickLoginError(outcomes);
    await renewPassword(cluster, session, secrets);
    return session;
  } catch (error) {
    cluster.logout(session);
    throw error;
  }
}

/** Counts the active HSMs that missed a password change. They will get the next one. */
function hsmsWithOldPassword({ users, members }: RunningCluster): number {
  const missing = users.missedBy(USERNAME);
  return members.filter(({ id, channel }) => channel && missing.includes(id)).length;
}

/**
 * Checks that every HSM accepted the login. This is stricter than for other users, for whom one HSM
 * is enough.
 * @param excused how many HSMs are allowed to reject the password
 * @throws an HSM's error if more than that rejected it
 */
async function requireAccepted(
  { users }: RunningCluster,
  outcomes: readonly PromiseSettledResult<void>[],
  excused: number,
): Promise<void> {
  const refusals = outcomes.flatMap((one) =>
    one.status === 'rejected' && isRefusedLogin(one.reason) ? [one.reason as unknown] : [],
  );
  const isAccepted = outcomes.length > refusals.length && refusals.length <= excused;
  if (isAccepted || refusals.length === 0) return;
  await users.syncLock(USERNAME);
  throw refusals[0];
}

/** The error to report when no login succeeded and no up-to-date HSM rejected the password. */
const pickLoginError = (outcomes: readonly PromiseSettledResult<void>[]): unknown =>
  mostDecisive(
    outcomes.filter((one) => one.status !== 'rejected' || !isRefusedLogin(one.reason)),
  ) ?? new KeyspanError('VaultUnavailable');

const decodeSecret = (secret: Uint8Array): string => Buffer.from(secret).toString('utf8');

/** Checks for problems that a login would not reveal, or would count as a wrong password. */
async function checkUser(cluster: RunningCluster): Promise<void> {
  if (await isLoggedIn(cluster)) {
    throw new ConnectionFailure('USER_LOGGED_IN', `${USERNAME} is logged in elsewhere`);
  }
  const answers = await queryAllHsms(cluster.members, 'user-list', {});
  for (const { member, result } of answers) {
    const user = result.users.find(({ username }) => username === USERNAME);
    const fault = findUserProblem(user);
    if (fault) throw new ConnectionFailure(fault, `${USERNAME} on ${member.id}`);
  }
}

/** Only the HSMs know of the logins that went through a follower. */
async function isLoggedIn({ logins, members }: RunningCluster): Promise<boolean> {
  if (logins.has(USERNAME)) return true;
  const answers = await queryAllHsms(members, 'login-list', {});
  return answers.some(({ result }) => result.usernames.includes(USERNAME));
}

function findUserProblem(user: HsmUser | undefined): ConnectionErrorCode | undefined {
  if (user?.role !== ROLE) return 'USER_NOT_FOUND';
  if (user.locked) return 'USER_LOCKED_OUT';
  return user.mfa ? 'INVALID_CREDENTIALS' : undefined;
}

/** Completes a password change that was interrupted after reaching only some HSMs. */
async function completeChange(
  { members }: RunningCluster,
  { password, former }: { readonly password: string; readonly former: string },
): Promise<void> {
  await Promise.all(
    members.map(async ({ channel, epoch }) => {
      if (!channel || (await acceptsPassword(channel, password))) return;
      const deadline = deadlineIn(LIMITS.request_timeout_ms);
      const user = { username: USERNAME, password: former };
      const { session } = await Member.login(channel, user, deadline);
      const fields = { username: USERNAME, role: ROLE, password } as const;
      const operation = 'user-change-password';
      await channel.request({ operation, fields, session, deadline, epoch });
      await channel.request({ operation: 'logout', fields: {}, session, deadline });
    }),
  );
}

async function acceptsPassword(channel: Channel, password: string): Promise<boolean> {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  try {
    // only a probe: if the former password is wrong too, that counts
    const user = { username: USERNAME, password, isRepeated: true };
    const { session } = await Member.login(channel, user, deadline);
    await channel.request({ operation: 'logout', fields: {}, session, deadline });
    return true;
  } catch (error) {
    if (isKeyspanError(error, 'HsmCredentialsRefused')) return false;
    throw error;
  }
}

/** Changes the password, retrying so that an HSM that dies in the meantime also gets it. */
async function renewPassword(
  cluster: RunningCluster,
  session: ClusterSession,
  secrets: KeyStoreSecrets,
): Promise<void> {
  const password = generatePassword();
  await secrets.replace(Buffer.from(password));
  // the HSMs may already have the new password, so a failure must not lead to the old one
  await keepTrying(
    (error) => !isKeyspanError(error, 'VaultUnavailable') && !session.isLoggedOut,
    () => setPassword(cluster, session, password),
  );
  keepPassword(cluster, session, password);
}

async function setPassword(
  cluster: RunningCluster,
  session: ClusterSession,
  password: string,
): Promise<void> {
  await changePassword(session, { username: USERNAME, role: ROLE, password });
  await cluster.logins.complete(session);
}

/**
 * Arranges for the password to be set on HSMs that the operator had stopped when it was changed.
 */
function keepPassword(cluster: RunningCluster, session: ClusterSession, password: string): void {
  cluster.logins.repeatMissed(session, () => setPassword(cluster, session, password));
}

/** Logs in `kmsuser` on every active or starting HSM, with the password that KMS gave it. */
export function resumeKmsUser(cluster: ServedCluster, secret: Uint8Array): ClusterSession {
  const password = decodeSecret(secret);
  const session = cluster.logins.openAgain(USERNAME, password);
  if (cluster instanceof RunningCluster) keepPassword(cluster, session, password);
  void cluster.logins.complete(session);
  return session;
}
