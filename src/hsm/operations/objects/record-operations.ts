import { deadlineIn } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { takePage } from '../../../protocol/hsm/paging.js';
import type { AuthenticatedRecord } from '../../../protocol/hsm/replication-frames.js';
import { changedRecord, checkReplacement } from '../../authority/key-attributes.js';
import { checkTransfer, checkChange } from '../../authority/key-authority.js';
import type { Session } from '../../authority/authority.js';
import { enforce, checkDeadline, granted } from '../../authority/refusal.js';
import { updateRecord, heldKey } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import { mask, maskRecord, unmask, unmaskRecord } from '../../state/masking.js';
import { requireKeyApproval } from '../quorum/key-approval.js';
import { digestRecord, type KeyRecord } from '../../authority/records.js';

/**
 * The first of two steps that change a key's record: one HSM authorizes the change and
 * authenticates the new record. After the commit, every HSM applies it. This way no HSM holds an
 * uncommitted record.
 */
export function prepareRecord(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'record-prepare'>,
): HsmResults['record-prepare'] {
  const { change, stamp, approval } = fields;
  const held = heldKey(hsm, session, fields.keyId);
  const { record } = held;
  enforce(checkChange(session, record, change));
  const { users } = hsm;
  const changed = granted(changedRecord(session, record, change, { users, stamp }));
  // last, because it consumes the approval
  requireKeyApproval(hsm, session, record, { service: 'key-management', approval });
  // session keys exist only on this HSM, so they need no commit
  if (held.sessionKey) updateRecord(hsm, held, changed.record);
  return authenticated(hsm, changed.record);
}

/** Writes on the main thread, because changes are rare and must take effect before the response. */
export async function applyRecord(
  hsm: Hsm,
  _session: Session,
  fields: HsmFields<'record-apply'>,
  timeoutMs: number,
): Promise<HsmResults['record-apply']> {
  const deadline = deadlineIn(timeoutMs);
  const record = unmaskRecord(hsm.masking, fields.masked);
  while (hsm.installing.has(record.id)) await hsm.installing.get(record.id);
  checkDeadline(deadline);
  const held = heldKey(hsm, undefined, record.id);
  enforce(checkReplacement(held.record, record));
  const digest = digestRecord(record);
  if (record.revision > held.record.revision) updateRecord(hsm, held, record);
  return { revision: record.revision, digest };
}

/** Returns this HSM's record of a key, to update a ledger that has an older one. */
export function extractRecord(
  hsm: Hsm,
  session: Session,
  fields: HsmFields<'record-extract'>,
): HsmResults['record-extract'] {
  const { record } = heldKey(hsm, undefined, fields.keyId);
  enforce(checkTransfer(session, record));
  return { ...authenticated(hsm, record), owner: record.owner, label: record.label };
}

/**
 * Reverts a key to an earlier record. The key material is unchanged, and no HSM stores the result
 * until it is committed.
 */
export function renewKey(
  hsm: Hsm,
  session: Session,
  { masked, revision, stamp }: HsmFields<'key-renew'>,
): HsmResults['key-renew'] {
  const { object, record: earlier } = unmask(hsm.masking, masked);
  enforce(checkTransfer(session, earlier));
  if (revision <= earlier.revision) throw new KeyspanError('HsmRecordStale');
  const record = { ...earlier, revision, ...(stamp !== undefined && { stamp }) };
  const renewed = mask(hsm.masking, record, object.blob);
  return { masked: renewed, record: authenticated(hsm, record) };
}

/** Lists the keys that are shared with a name, sorted by id. */
export function findShares(
  hsm: Hsm,
  _session: Session,
  { username, after, limit }: HsmFields<'shares-find'>,
): HsmResults['shares-find'] {
  const name = username.toLowerCase();
  const shared = hsm.listRecordsOf(name).filter(({ sharedWith }) => sharedWith.includes(name));
  const ids = shared.map(({ id }) => id).filter((id) => id > after);
  return { ...takePage(ids.sort(), limit), hasUser: hsm.user(name) !== undefined };
}

/**
 * Takes the name of a user who does not exist out of an authenticated record. It takes nothing from
 * anybody, and so needs neither the owner nor a quorum. This HSM need not hold the key.
 */
export function dropShare(
  hsm: Hsm,
  _session: Session,
  { masked, username, revision, stamp = 0 }: HsmFields<'record-unshare'>,
): HsmResults['record-unshare'] {
  const name = username.toLowerCase();
  if (hsm.user(name)) throw new KeyspanError('HsmAlreadyExists');
  const record = unmaskRecord(hsm.masking, masked);
  if (!record.sharedWith.includes(name)) return {};
  if (revision <= record.revision) throw new KeyspanError('HsmRecordStale');
  const sharedWith = record.sharedWith.filter((other) => other !== name);
  const newest = Math.max(record.stamp ?? 0, stamp);
  const changed = { ...record, revision, sharedWith, ...(newest > 0 && { stamp: newest }) };
  return { record: authenticated(hsm, changed) };
}

const authenticated = (hsm: Hsm, record: KeyRecord): AuthenticatedRecord => ({
  masked: maskRecord(hsm.masking, record),
  revision: record.revision,
  digest: digestRecord(record),
});
