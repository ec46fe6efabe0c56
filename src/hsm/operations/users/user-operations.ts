import { equalConstantTime } from '../../../core/bytes.js';
import { deadlineIn, type Deadline } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import {
  beginLogin,
  endLogin,
  forgetFailures,
  checkPasswordChange,
  checkUserCreation,
  checkUserDeletion,
  type Session,
} from '../../authority/authority.js';
import type { Hsm } from '../../state/hsm.js';
import { requireApproval } from '../quorum/key-approval.js';
import { noteDeletion } from './user-table.js';
import { USER_RECORD_VERSION, withKey, type UserRecord } from '../../authority/records.js';
import { isFactorValid, hashPublicKey } from '../../authority/user-factors.js';
import { checkHoldings } from '../../authority/user-holdings.js';
import { granted, enforce } from '../../authority/refusal.js';

/**
 * Called after hashing a password, because the session may have closed in the meantime. If this HSM
 * was paused, an old request must not undo newer changes.
 * @throws KeyspanError HsmNotLoggedIn
 */
export function requireActive(hsm: Hsm, { id }: Session): void {
  if (!hsm.session(id)) throw new KeyspanError('HsmNotLoggedIn');
}

/**
 * Logins with the same user name run one at a time. Otherwise, many concurrent guesses could find
 * the password before the first ones lock the user.
 */
export function login(
  hsm: Hsm,
  fields: HsmFields<'login'>,
  timeoutMs: number,
): Promise<HsmResults['login']> {
  const name = fields.username.toLowerCase();
  const deadline = deadlineIn(timeoutMs);
  return hsm.logins.run(name, () => performLogin(hsm, fields, deadline));
}

async function performLogin(
  hsm: Hsm,
  fields: HsmFields<'login'>,
  deadline: Deadline,
): Promise<HsmResults['login']> {
  const start = granted(beginLogin(hsm.user(fields.username)));
  requireFactor(start.verify, fields);
  const matches = await hsm.passwords.matches(start.verify, fields.password, deadline);
  // the record may have changed during the hashing
  const user = start.verify && (hsm.user(fields.username) ?? null);
  if (user?.locked === true) throw new KeyspanError('HsmUserLocked');
  // the password was changed meanwhile, so this does not count as a failed login
  if (user && start.verify && !equalConstantTime(user.salt, start.verify.salt)) {
    throw new KeyspanError('HsmCredentialsRefused');
  }
  requireFactor(user, fields);
  if (fields.isRepeated && !matches) throw new KeyspanError('HsmCredentialsRefused');
  const proves = isFactorValid(hsm.tokens, user, fields.mfa);
  const outcome = endLogin(user, matches && proves);
  if (outcome.persist) hsm.putUser(outcome.persist);
  if (outcome.refuse || !user) throw new KeyspanError(outcome.refuse ?? 'HsmCredentialsRefused');
  if (user.mfa && fields.mfa) hsm.tokens.consumeChallenge(fields.mfa.token);
  const session = hsm.openSession({
    username: user.username,
    role: user.role,
    ...(fields.isKms && { isKms: true }),
  });
  return { session: session.id, role: session.role };
}

/** Checked before the password, so that it reveals nothing and does not count as a failed login. */
function requireFactor(user: UserRecord | null, { mfa }: HsmFields<'login'>): void {
  if (user?.mfa && !mfa) throw new KeyspanError('HsmMfaRequired');
}

/** Unlike a new password, this ends none of the user's logins. */
export function resetFailedLogins(
  hsm: Hsm,
  _session: Session,
  { username, counted = [] }: HsmFields<'user-reset-failures'>,
): HsmResults['user-reset-failures'] {
  const changed = forgetFailures(hsm.user(username), counted);
  if (changed) hsm.putUser(changed);
  return { hadFailures: changed !== undefined };
}

export function logout(hsm: Hsm, session: Session): Record<string, never> {
  hsm.closeSession(session.id);
  return {};
}

export async function newUser(
  hsm: Hsm,
  user: Pick<UserRecord, 'username' | 'role'> & NewPassword,
): Promise<UserRecord> {
  const { role, passwordId } = user;
  const username = user.username.toLowerCase();
  const hashed = await hsm.passwords.hash(user.password, { username, role });
  const state = { revision: 1, failures: 0, locked: false };
  return {
    username,
    role,
    ...hashed,
    ...(passwordId && { passwordId }),
    ...state,
    version: USER_RECORD_VERSION,
  };
}

interface NewPassword {
  readonly password: string;
  readonly passwordId?: string | undefined;
}

/** @param change further changes, applied to the current record after the hashing */
export async function setPassword(
  hsm: Hsm,
  user: UserRecord,
  { password, passwordId }: NewPassword,
  change: (user: UserRecord) => UserRecord = (now) => now,
): Promise<void> {
  const hashed = await hsm.passwords.hash(password, user);
  const known = hsm.user(user.username);
  // the user was deleted, replaced or activated during the hashing
  if (!known || known.role !== user.role) throw new KeyspanError('HsmUserNotFound');
  const { random: _random, cost: _cost, passwordId: _passwordId, ...now } = known;
  const secret = { ...hashed, ...(passwordId && { passwordId }) };
  const role = now.role === 'unactivated-admin' ? 'admin' : now.role;
  const revision = now.revision + 1;
  hsm.putUser(
    change({
      ...now,
      ...secret,
      role,
      revision,
      failures: 0,
      locked: false,
      version: USER_RECORD_VERSION,
    }),
  );
}

/** Turns the unactivated admin into an admin with a new password. */
export async function activate(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'activate'>,
): Promise<Record<string, never>> {
  const user = hsm.user(session.username);
  if (!user) throw new KeyspanError('HsmUserNotFound');
  await setPassword(hsm, user, fields, (now) => {
    requireActive(hsm, session);
    return now;
  });
  hsm.closeUserSessions(user.username);
  return {};
}

export function listLogins(hsm: Hsm): HsmResults['login-list'] {
  const others = [...hsm.sessions].filter(({ isKms }) => !isKms);
  return { usernames: [...new Set(others.map(({ username }) => username))] };
}

export function listUsers(hsm: Hsm): HsmResults['user-list'] {
  const users = [...hsm.users.values()].map(
    ({ username, role, locked, mfa, quorum, publicKey }) => ({
      username,
      role,
      locked,
      ...(mfa && { mfa }),
      ...(quorum && { quorum }),
      ...(publicKey && { keyHash: hashPublicKey(publicKey) }),
    }),
  );
  return { users };
}

/**
 * Runs the checks before hashing the password. This way all HSMs decide concurrent requests in the
 * same order, even if the hashing finishes in a different order.
 */
export async function createUser(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'user-create'>,
): Promise<Record<string, never>> {
  const name = fields.username.toLowerCase();
  enforce(checkUserCreation(hsm.users, name, hsm.pendingUsers));
  requireApproval(hsm, session, { service: 'user' }, fields.approval);
  hsm.pendingUsers.add(name);
  try {
    const user = await newUser(hsm, fields);
    requireActive(hsm, session);
    // a user may have been copied from another cluster meanwhile
    enforce(checkUserCreation(hsm.users, name));
    hsm.putUser(user);
  } finally {
    hsm.pendingUsers.delete(name);
  }
  return {};
}

export function deleteUser(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'user-delete'>,
): Record<string, never> {
  const user = hsm.user(fields.username);
  enforce(checkUserDeletion(session, user, fields.role));
  if (!user) return {};
  // if the HSMs disagree about a user's role, the keys belong to the crypto-user
  if (user.role === 'crypto-user') {
    enforce(checkHoldings(user.username, hsm.listRecordsOf(user.username), hsm.users));
  }
  requireApproval(hsm, session, { service: 'user' }, fields.approval);
  noteDeletion(hsm, user.username);
  hsm.deleteUser(user.username);
  return {};
}

export async function changePassword(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'user-change-password'>,
): Promise<Record<string, never>> {
  const user = hsm.user(fields.username);
  enforce(checkPasswordChange(session, user, fields.role));
  if (!user) throw new KeyspanError('HsmUserNotFound');
  const { approval, deregisterMfa = false, deregisterQuorum = false } = fields;
  const isOwn = user.username === session.username;
  // admins need no approval to change their own password, but do to deregister their keys
  if (session.role === 'admin' && (!isOwn || deregisterMfa || deregisterQuorum)) {
    requireApproval(hsm, session, { service: 'user' }, approval);
  }
  await setPassword(hsm, user, fields, (now) => {
    requireActive(hsm, session);
    return withKey(now, {
      publicKey: now.publicKey,
      mfa: now.mfa === true && !deregisterMfa,
      quorum: now.quorum === true && !deregisterQuorum,
    });
  });
  hsm.closeUserSessions(user.username, fields.onBehalfOf ?? session.id);
  return {};
}
