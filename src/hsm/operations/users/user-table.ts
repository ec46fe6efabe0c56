import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { decodeCbor, encodeCbor } from '../../../protocol/hsm/frame-codec.js';
import type { HsmFields, HsmResults, UserChange } from '../../../protocol/hsm/frames.js';
import type { Session } from '../../authority/authority.js';
import type { Hsm } from '../../state/hsm.js';
import { openSecret, sealSecret } from '../../state/masking.js';
import {
  decodePolicies,
  encodePolicies,
  readPolicies,
  replacePolicies,
  restorePolicies,
} from '../../state/policies.js';
import {
  decodeUsers,
  encodeUserRecord,
  encodeUsers,
  type UserRecord,
} from '../../authority/records.js';
import { isSameUser } from './user-transfer.js';

/**
 * All users of an HSM. The table is sealed with mask-seal and sent to HSMs that join or have missed
 * changes. The watermark (`stamp`) identifies the last change.
 */
export interface UserTable {
  readonly users: readonly UserRecord[];
  readonly epoch: number;
  /** the encoded policies: quorum values and mutual TLS */
  readonly quorum: Uint8Array | undefined;
  readonly stamp: number;
}

/** The sealed content. Old backups lack the quorum values, and joining HSMs get no watermark. */
type Sealed = [users: Uint8Array, epoch: number, quorum?: Uint8Array, stamp?: number];

/** The name of the record that holds the watermark of the last change. */
const WATERMARK_RECORD = 'users';
/** The record with the names of the users that were deleted since that change. */
const DELETED = 'deleted-users';

const sealingContext = ({ identity }: Hsm): string => `users of ${identity.cluster}`;

function readWatermark({ member }: Hsm): number {
  const body = member.metadata.get(WATERMARK_RECORD);
  const stamp = body ? decodeCbor(body, 'HsmBadRecord') : 0;
  return typeof stamp === 'number' ? stamp : 0;
}

/** @param stamp the watermark of the last change; absent for joining HSMs and backups */
export function sealUsers(hsm: Hsm, ...stamp: [number?]): Buffer {
  const quorum = encodePolicies(readPolicies(hsm));
  return seal(hsm, [...hsm.users.values()], quorum, ...stamp);
}

function seal(
  hsm: Hsm,
  users: readonly UserRecord[],
  quorum: Uint8Array,
  ...stamp: [number?]
): Buffer {
  const sealed: Sealed = [encodeUsers(users), hsm.epoch, quorum, ...stamp];
  return sealSecret(hsm.masking, encodeCbor(sealed), sealingContext(hsm));
}

/** @throws KeyspanError HsmDataInvalid, HsmBadRecord */
export function openUsers(hsm: Hsm, sealed: Uint8Array): UserTable {
  const opened = openSecret(hsm.masking, sealed, sealingContext(hsm));
  const [users, epoch, quorum, stamp = 0] = decodeCbor(opened, 'HsmBadRecord') as Sealed;
  return { users: decodeUsers(users), epoch, quorum, stamp };
}

/**
 * Replaces all users. The watermark is written last, so that an interrupted replacement is retried.
 * @param by the caller's session, which stays open
 */
export function replaceUsers(hsm: Hsm, table: UserTable, by?: Session): UserChange[] {
  const changes: UserChange[] = [];
  const wanted = new Set(table.users.map(({ username }) => username));
  for (const { username, role } of hsm.users.values()) {
    if (wanted.has(username)) continue;
    hsm.deleteUser(username);
    changes.push({ username, role, what: 'deleted' });
  }
  for (const user of table.users) {
    const { username, role } = user;
    const known = hsm.user(username);
    if (known && encodeUserRecord(known).equals(encodeUserRecord(user))) continue;
    hsm.putUser(user);
    if (known && isSameUser(known, user)) continue;
    if (known) hsm.closeUserSessions(username, by?.id);
    const keepsPassword = user.passwordId !== undefined && user.passwordId === known?.passwordId;
    const what = known ? 'changed' : 'created';
    changes.push({ username, role, what, ...(keepsPassword && { keepsPassword }) });
  }
  replacePolicies(hsm, table.quorum);
  hsm.token.flusher?.flushBeforeNextWrite();
  storeWatermark(hsm, table.stamp);
  return changes;
}

function storeWatermark({ member: { metadata } }: Hsm, stamp: number): void {
  if (stamp > 0) metadata.put(WATERMARK_RECORD, encodeCbor(stamp));
  else metadata.delete(WATERMARK_RECORD);
  metadata.delete(DELETED);
}

function deletedUsers({ member }: Hsm): string[] {
  const body = member.metadata.get(DELETED);
  return body ? (decodeCbor(body, 'HsmBadRecord') as string[]) : [];
}

/** Stops a repair from restoring a deleted user before the store has recorded the deletion. */
export function noteDeletion(hsm: Hsm, username: string): void {
  const names = [...deletedUsers(hsm).filter((name) => name !== username), username];
  hsm.member.metadata.put(DELETED, encodeCbor(names.slice(-LIMITS.hsm_users_max)));
}

/** The table's users, except that those with these names come from `other`. */
function combineUsers(
  table: Iterable<UserRecord>,
  other: Iterable<UserRecord>,
  names: readonly string[],
): UserRecord[] {
  const named = new Set(names.map((name) => name.toLowerCase()));
  const isNamed = ({ username }: UserRecord): boolean => named.has(username);
  return [...[...table].filter((user) => !isNamed(user)), ...[...other].filter(isNamed)];
}

export function extractUsers(
  hsm: Hsm,
  _session: Session,
  { stamp, earlier, unchanged = [], missed, missedPolicies }: HsmFields<'users-extract'>,
): HsmResults['users-extract'] {
  if (!earlier) return { sealed: sealUsers(hsm, stamp), policies: readPolicies(hsm) };
  const { users, quorum } = openUsers(hsm, earlier);
  const present = hsm.users.values();
  const all = missed
    ? combineUsers(present, users, missed)
    : combineUsers(users, present, unchanged);
  const isOwn = !quorum || (missed && !missedPolicies);
  const policies = isOwn ? readPolicies(hsm) : decodePolicies(quorum);
  return { sealed: seal(hsm, all, encodePolicies(policies), stamp), policies };
}

const NOTHING_LOST = { users: [], quorum: false, isNewer: false } as const;

/** Adds the users and quorum values that the token has lost. Existing ones are left unchanged. */
export function restoreUsers(
  hsm: Hsm,
  session: Session,
  { sealed, missed, stamp, recorded, dryRun = false }: HsmFields<'users-restore'>,
): HsmResults['users-restore'] {
  // saves loading the masking keys at the start
  if (recorded && hsm.isFromManifest) return NOTHING_LOST;
  const table = openUsers(hsm, sealed);
  const known = readWatermark(hsm);
  if (stamp !== undefined && known > table.stamp) return { ...NOTHING_LOST, isNewer: true };
  if (stamp !== undefined && known < stamp) {
    // `users-apply` sets all users. If only the watermark was lost, missed changes stay missed
    if (known === 0 && missed.length > 0 && !dryRun) {
      const users = combineUsers(table.users, hsm.users.values(), missed);
      replaceUsers(hsm, { ...table, users, stamp }, session);
    }
    return NOTHING_LOST;
  }
  const skipped = new Set([...missed, ...deletedUsers(hsm), ...hsm.pendingUsers]);
  const lost = table.users.filter(({ username }) => !hsm.user(username) && !skipped.has(username));
  if (!dryRun) for (const user of lost) hsm.putUser(user);
  const quorum = restorePolicies(hsm, table.quorum, { dryRun });
  return { users: lost.map(({ username }) => username), quorum, isNewer: false };
}

/** Replaces the users, unless this HSM has newer ones. */
export function applyUsers(
  hsm: Hsm,
  session: Session,
  { stamp, below, sealed }: HsmFields<'users-apply'>,
): HsmResults['users-apply'] {
  const known = readWatermark(hsm);
  if (known >= Math.min(stamp, below)) return { isTaken: false, changes: [] };
  if (!sealed) {
    storeWatermark(hsm, stamp);
    return { isTaken: false, changes: [] };
  }
  const table = openUsers(hsm, sealed);
  if (table.stamp !== stamp)
    throw new KeyspanError('HsmBadRecord', 'the watermark does not match the encrypted user table');
  return { isTaken: true, changes: replaceUsers(hsm, table, session) };
}
