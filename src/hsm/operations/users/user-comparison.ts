import { isDeepStrictEqual } from 'node:util';
import { equalConstantTime } from '../../../core/bytes.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import type { Session } from '../../authority/authority.js';
import type { UserRecord } from '../../authority/records.js';
import type { Hsm } from '../../state/hsm.js';
import { decodePolicies } from '../../state/policies.js';
import { openUsers, sealUsers } from './user-table.js';

/** Compares an earlier user table with the present one. Only names and policies leave the HSM. */
export function compareUsers(
  hsm: Hsm,
  _session: Session,
  fields: HsmFields<'users-compare'>,
): HsmResults['users-compare'] {
  const earlier = openUsers(hsm, fields.earlier);
  const present = openUsers(hsm, fields.present ?? sealUsers(hsm));
  const presentUsers = new Map(present.users.map((user) => [user.username, user]));
  const deleted = earlier.users.filter(({ username }) => !presentUsers.has(username));
  const kept = earlier.users.flatMap((before) => {
    const { username } = before;
    const now = presentUsers.get(username);
    if (!now) return [];
    const isKeyChanged = !isDeepStrictEqual(describeKey(before), describeKey(now));
    return { username, password: comparePasswords(before, now), isKeyChanged };
  });
  const users = { deleted: deleted.map(({ username }) => username), kept };
  if (!earlier.quorum || !present.quorum) return users;
  const policies = { before: decodePolicies(earlier.quorum), now: decodePolicies(present.quorum) };
  return { ...users, policies };
}

/** Each HSM chooses its own salt, so different hashes alone prove nothing. */
function comparePasswords(before: UserRecord, now: UserRecord): 'same' | 'changed' | 'unknown' {
  if (equalConstantTime(before.hash, now.hash)) return 'same';
  if (now.passwordId === undefined) return 'unknown';
  return now.passwordId === before.passwordId ? 'same' : 'changed';
}

const describeKey = ({ publicKey, mfa, quorum }: UserRecord): unknown[] => [publicKey, mfa, quorum];
