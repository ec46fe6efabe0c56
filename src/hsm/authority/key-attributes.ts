// Rules for setting the attributes in a key's record, at creation and later. The functions are
// pure.
import { equalConstantTime } from '../../core/bytes.js';
import { LIMITS } from '../../core/limits.js';
import type { NewKeyAttributes, RecordChange } from '../../protocol/hsm/key-frames.js';
import { withoutRawLabel } from '../../protocol/hsm/labels.js';
import {
  newKeyFlags,
  newPkcs11Flags,
  hasFlag,
  isFlagName,
  isKeyClass,
  maySetFlag,
  cannotSetMessage,
  settableFlags,
  withFlag,
  type FlagName,
  type ObjectClass,
} from '../../protocol/hsm/objects.js';
import type { Session } from './authority.js';
import { isSecretKey } from './key-authority.js';
import {
  digestRecord,
  encodeKeyRecord,
  KEY_RECORD_VERSION,
  type KeyObject,
  type KeyRecord,
  type UserRecord,
} from './records.js';
import type { Refusal } from './refusal.js';

/** What determines a new object's flags, besides the attributes that its creator specifies. */
export interface ObjectTraits {
  readonly class: ObjectClass;
  /** false if the object was imported or unwrapped */
  readonly local: boolean;
  readonly token: boolean;
  /** the unwrap template of the key that unwraps it */
  readonly template?: KeyObject['unwrapTemplate'];
}

/** Computes the flags of a new object. */
export function flagsOfNewObject(
  attributes: NewKeyAttributes,
  traits: ObjectTraits,
): Refusal | { flags: number } {
  const { class: of, template } = traits;
  // CloudHSM has rules only for keys
  const { flags, refused } =
    attributes.pkcs11 || !isKeyClass(of)
      ? newPkcs11Flags(of, attributes.given, traits)
      : newKeyFlags(of, attributes.given, traits);
  if (refused) return refuseValue(refused.name, refused.value);
  if (!template) return { flags };
  // a template cannot set flags that only the HSM or an admin sets
  const mask = template.mask & settableFlags(of);
  const merged = (flags & ~mask) | (template.flags & mask);
  const named = Object.entries(attributes.named ?? attributes.given);
  const isFixed = (name: string): boolean => isFlagName(name) && hasFlag(mask, name);
  const matches = named.every(
    ([name, value]) => !isFixed(name) || hasFlag(merged, name as FlagName) === value,
  );
  if (matches) return { flags: merged };
  const message = "the attributes conflict with the unwrapping key's unwrap-template";
  return { refuse: 'HsmAttributeRefused', message };
}

/** Flags that a copy may change, even if the original could not. */
const FREE_IN_COPIES: ReadonlySet<string> = new Set(['destroyable', 'private']);

/**
 * Computes the flags of a copy. The caller may change the flags that could be changed on the
 * original (PKCS #11 2.40, C_CopyObject). A copy is never trusted.
 */
export function flagsOfCopy(
  from: KeyObject,
  attributes: NewKeyAttributes,
  token: boolean,
): Refusal | { flags: number } {
  const { given, wrapTemplate, unwrapTemplate, extra } = attributes;
  let flags = withFlag(withFlag(from.flags, 'token', token), 'trusted', false);
  for (const [name, value] of Object.entries(given)) {
    if (!isFlagName(name) || hasFlag(flags, name) === value) continue;
    const isFree = FREE_IN_COPIES.has(name) && !(name === 'private' && isSecretKey(from));
    const isAllowed = isFree || (name !== 'token' && maySetFlag(from, name, value, 'owner'));
    if (!isAllowed) return refuseValue(name, value);
    flags = withFlag(flags, name, value);
  }
  const isFixed = !hasFlag(from.flags, 'modifiable');
  if (isFixed && (wrapTemplate ?? unwrapTemplate ?? extra)) {
    return { refuse: 'HsmAttributeRefused', message: 'the object is not modifiable' };
  }
  return { flags };
}

const refuseValue = (name: string, value: unknown): Refusal => ({
  refuse: 'HsmAttributeRefused',
  message: cannotSetMessage(name, value),
});

/** Checks the quorum values of a new key. The messages are AWS's. */
export function checkKeyQuorum(
  quorum: { readonly manage: number; readonly use: number } | undefined,
  users: number,
): Refusal | undefined {
  if (!quorum || (quorum.manage === 0 && quorum.use === 0)) return undefined;
  const most = Math.max(quorum.manage, quorum.use);
  if (quorum.manage < 2 || quorum.use < 2) {
    const message =
      'The manage key and use key quorum values must be set to a value greater than 1';
    return { refuse: 'HsmAttributeRefused', message };
  }
  if (most <= users) return undefined;
  return { refuse: 'HsmAttributeRefused', message: 'Invalid quorum value provided.' };
}

type Extra = KeyObject['extra'];
/** An attribute's PKCS #11 number, in decimal. */
const ATTRIBUTE_NUMBER = /^(?:0|[1-9][0-9]{0,9})$/;

/** Checks the type numbers and the total size of attributes that are stored but not interpreted. */
export function checkExtraAttributes(extra: Extra): Refusal | undefined {
  let size = 0;
  for (const [number, value] of Object.entries(extra ?? {})) {
    if (!ATTRIBUTE_NUMBER.test(number)) return refuseValue(number, '');
    size += value.length;
  }
  if (size <= LIMITS.p11_extra_max_bytes) return undefined;
  const message = `The attributes of an object must not exceed ${LIMITS.p11_extra_max_bytes} bytes`;
  return { refuse: 'HsmAttributeRefused', message };
}

/** Adds attributes, and replaces those with the same numbers. */
export function mergeExtra(known: Extra, more: Extra): { extra?: NonNullable<Extra> } {
  const extra = { ...known, ...more };
  return Object.keys(extra).length === 0 ? {} : { extra };
}

/** Applies a change of attributes to an object. Pure. */
export function changedObject(
  session: Session,
  object: KeyObject,
  change: RecordChange,
): Refusal | { object: KeyObject } {
  const { set, id, label, wrapTemplate, unwrapTemplate, extra } = change;
  const by = session.role === 'admin' ? 'admin' : 'owner';
  const modifiable = hasFlag(object.flags, 'modifiable');
  const templates = { 'wrap-template': wrapTemplate, 'unwrap-template': unwrapTemplate };
  const named = { id, label, ...templates, extra };
  for (const [name, value] of Object.entries(named)) {
    if (value !== undefined && !modifiable) return refuseValue(name, name);
  }
  if (set && !maySetFlag(object, set.name, set.value, by)) {
    return refuseValue(set.name, set.value);
  }
  const flags = set ? withFlag(object.flags, set.name, set.value) : object.flags;
  const kept = label === undefined ? object : withoutRawLabel(object);
  const changed = {
    ...kept,
    flags,
    ...(id && { id }),
    ...(wrapTemplate && { wrapTemplate }),
    ...(unwrapTemplate && { unwrapTemplate }),
    ...mergeExtra(kept.extra, extra),
  };
  return checkExtraAttributes(changed.extra) ?? { object: changed };
}

/** Checks the users that a new key is shared with. All must be crypto-users of this HSM. */
export function checkShares(
  owner: string,
  share: readonly string[] | undefined,
  users: ReadonlyMap<string, UserRecord>,
): Refusal | { sharedWith: readonly string[] } {
  const names = new Set((share ?? []).map((name) => name.toLowerCase()));
  for (const name of names) {
    if (users.get(name)?.role !== 'crypto-user') {
      return { refuse: 'HsmUserNotFound', message: 'Specified user does not exist' };
    }
  }
  names.delete(owner);
  return { sharedWith: [...names].sort() };
}
/** Records without an object have only a label, shares and a usage. */
function objectAfter(
  session: Session,
  { object }: KeyRecord,
  change: RecordChange,
): Refusal | { object?: KeyObject } {
  if (object) return changedObject(session, object, change);
  const { set, id, wrapTemplate, unwrapTemplate } = change;
  if (!set && !id && !wrapTemplate && !unwrapTemplate) return {};
  const message = 'the key has no attributes that can be changed';
  return { refuse: 'HsmAttributeRefused', message };
}

/** Applies a change to a record. */
export function changedRecord(
  session: Session,
  record: KeyRecord,
  change: RecordChange,
  now: {
    readonly users: ReadonlyMap<string, UserRecord>;
    readonly stamp?: number | undefined;
  },
): Refusal | { record: KeyRecord } {
  const after = objectAfter(session, record, change);
  if ('refuse' in after) return after;
  const share = (change.share ?? []).map((name) => name.toLowerCase());
  const unshare = new Set((change.unshare ?? []).map((name) => name.toLowerCase()));
  const refusal = share
    .map((name) => checkShareWith(record, now.users.get(name)))
    .find((found) => found !== undefined);
  if (refusal) return refusal;
  const shared = new Set([...record.sharedWith, ...share]);
  const stamp = Math.max(record.stamp ?? 0, now.stamp ?? 0);
  const changed: KeyRecord = {
    ...record,
    revision: record.revision + 1,
    sharedWith: [...shared].filter((name) => !unshare.has(name)).sort(),
    label: change.label ?? record.label,
    usage: {
      encrypt: change.usage?.encrypt ?? record.usage.encrypt,
      decrypt: change.usage?.decrypt ?? record.usage.decrypt,
    },
    ...(stamp > 0 && { stamp }),
    ...(after.object && { object: after.object }),
    version: KEY_RECORD_VERSION,
  };
  if (encodeKeyRecord(changed).length <= LIMITS.hsm_record_max_bytes) return { record: changed };
  const message =
    share.length > 0
      ? 'the key cannot be shared with any more users'
      : "the key's attributes and its list of shared users are too long";
  return { refuse: 'HsmBusy', message, detail: { kind: 'hsm-full' } };
}

function checkShareWith(record: KeyRecord, user: UserRecord | undefined): Refusal | undefined {
  if (user?.role !== 'crypto-user') {
    return { refuse: 'HsmUserNotFound', message: 'Specified user does not exist' };
  }
  if (user.username !== record.owner) return undefined;
  return { refuse: 'HsmAlreadyExists', message: 'the key cannot be shared with its owner' };
}

/**
 * Checks whether an authenticated record may replace the current one. It must be either identical
 * or a newer revision for the same key.
 */
export function checkReplacement(known: KeyRecord, record: KeyRecord): Refusal | undefined {
  const same =
    known.id === record.id &&
    known.kind === record.kind &&
    known.owner === record.owner &&
    equalConstantTime(known.proof, record.proof);
  if (!same) return { refuse: 'HsmBadRecord', message: 'the record belongs to a different key' };
  if (record.revision > known.revision) return undefined;
  const again = equalConstantTime(digestRecord(known), digestRecord(record));
  return again ? undefined : { refuse: 'HsmRecordStale' };
}
