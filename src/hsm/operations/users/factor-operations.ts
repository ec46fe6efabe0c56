import { equalConstantTime } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { checkPasswordChange, type Session } from '../../authority/authority.js';
import { enforce } from '../../authority/refusal.js';
import { requireApproval } from '../quorum/key-approval.js';
import { requireActive, setPassword } from './user-operations.js';
import type { Hsm } from '../../state/hsm.js';
import { withKey, type UserRecord } from '../../authority/records.js';
import { verifyPossession, readUserKey } from '../../authority/user-factors.js';

/** Anybody may request a challenge for any user: it is useless without the user's key. */
export function challenge(
  hsm: Hsm,
  { username }: HsmFields<'mfa-challenge'>,
): HsmResults['mfa-challenge'] {
  return { token: hsm.tokens.challenge(username.toLowerCase()) };
}

/** Registers or removes a second factor. Admins may do it for other users. */
export async function changeMfa(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'user-change-mfa'>,
): Promise<HsmResults['user-change-mfa']> {
  const user = hsm.user(fields.username);
  enforce(checkPasswordChange(session, user, fields.role));
  if (!user) throw new KeyspanError('HsmUserNotFound');
  const { approval, password, passwordId, changeQuorum = false, proof } = fields;
  const publicKey = fields.publicKey && readUserKey(fields.publicKey);
  // checked before tokens are consumed, and again when the user is changed
  requireSameKey(user, publicKey, changeQuorum);
  const proven = publicKey && verifyPossession(hsm.tokens, session, publicKey, proof);
  if (session.role === 'admin') requireApproval(hsm, session, { service: 'user' }, approval);
  if (proven) hsm.tokens.consume(proven);
  const changed = (now: UserRecord): UserRecord => {
    requireActive(hsm, session);
    requireSameKey(now, publicKey, changeQuorum);
    const approves = changeQuorum ? publicKey !== undefined : now.quorum === true;
    const key = publicKey ?? now.publicKey;
    return withKey(now, { publicKey: key, mfa: publicKey !== undefined, quorum: approves });
  };
  if (password !== undefined) await setPassword(hsm, user, { password, passwordId }, changed);
  else hsm.putUser(changed({ ...user, revision: user.revision + 1 }));
  // older logins used the old factor
  hsm.closeUserSessions(user.username, session.id);
  return {};
}

/**
 * A user has a single key for both MFA and quorum approvals, so replacing it for MFA requires
 * `changeQuorum`.
 */
function requireSameKey(
  user: UserRecord,
  publicKey: Uint8Array | undefined,
  changeQuorum: boolean,
): void {
  if (!user.quorum || !user.publicKey || !publicKey || changeQuorum) return;
  if (equalConstantTime(user.publicKey, publicKey)) return;
  const message =
    'The user has a different key registered for quorum approvals. Change the quorum key ' +
    'too, or use that key';
  throw new KeyspanError('HsmFactorRefused', message);
}

/** Registers the caller's key for approvals. */
export function changeQuorum(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'user-change-quorum'>,
): HsmResults['user-change-quorum'] {
  const user = hsm.user(session.username);
  const { role } = user ?? {};
  if (!user || (role !== 'admin' && role !== 'crypto-user')) {
    throw new KeyspanError('HsmUserNotFound');
  }
  const publicKey = readUserKey(fields.publicKey);
  // this operation needs no approvals, so it must not change the second factor
  if (user.mfa && user.publicKey && !equalConstantTime(user.publicKey, publicKey)) {
    const message =
      'The user has a different key registered for MFA. Use that key, or change the second factor';
    throw new KeyspanError('HsmFactorRefused', message);
  }
  hsm.tokens.consume(verifyPossession(hsm.tokens, session, publicKey, fields.proof));
  const changed = { ...user, revision: user.revision + 1 };
  hsm.putUser(withKey(changed, { publicKey, mfa: user.mfa === true, quorum: true }));
  return { username: user.username, role };
}
