import { KeyspanError } from '../../../core/errors.js';
import { encodeCbor } from '../../../protocol/hsm/frame-codec.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { checkUserCreation, type Session } from '../../authority/authority.js';
import { enforce } from '../../authority/refusal.js';
import type { Hsm } from '../../state/hsm.js';
import { openSecret, sealSecret } from '../../state/masking.js';
import { decodeUserRecord, encodeUserRecord, type UserRecord } from '../../authority/records.js';
import { requireApproval } from '../quorum/key-approval.js';

/**
 * Copies a user to a cluster of the same family, whose HSMs have the same masking keys. The record
 * is sealed with mask-seal, bound to this purpose.
 */
const sealingContext = ({ identity }: Hsm): string =>
  `a user for a relative of ${identity.cluster}`;

const unknownUser = (): KeyspanError =>
  new KeyspanError('HsmUserNotFound', 'Specified user does not exist');

export function extractUser(
  hsm: Hsm,
  _session: Session,
  { username, role }: HsmFields<'user-extract'>,
): HsmResults['user-extract'] {
  const user = hsm.user(username);
  if (user?.role !== role) throw unknownUser();
  return { sealed: sealSecret(hsm.masking, encodeUserRecord(user), sealingContext(hsm)) };
}

/** Creates the copied user. Idempotent. */
export function insertUser(
  hsm: Hsm,
  session: Session,
  { sealed, approval }: HsmFields<'user-insert'>,
): HsmResults['user-insert'] {
  const user = decodeUserRecord(openSecret(hsm.masking, sealed, sealingContext(hsm)));
  const { username, role } = user;
  if (role !== 'admin' && role !== 'crypto-user') throw unknownUser();
  const known = hsm.user(username);
  if (known && isSameUser(known, user)) return { username, role };
  if (known) {
    const message = 'The destination cluster has a different user with this name';
    throw new KeyspanError('HsmAlreadyExists', message);
  }
  enforce(checkUserCreation(hsm.users, username));
  requireApproval(hsm, session, { service: 'user' }, approval);
  hsm.putUser({ ...user, revision: 1 });
  return { username, role };
}

/** Compares name, role, password and keys. Per-HSM state, such as failed logins, is ignored. */
export function isSameUser(one: UserRecord, other: UserRecord): boolean {
  const [a, b] = [one, other].map(
    ({ username, role, salt, hash, random = false, publicKey = null, mfa, quorum }) =>
      encodeCbor([username, role, salt, hash, random, publicKey, mfa === true, quorum === true]),
  );
  return a !== undefined && b !== undefined && a.equals(b);
}
