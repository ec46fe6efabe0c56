// Decides what a session may do with a key. Records that have an `object` are governed by its
// attributes (AWS CloudHSM User Guide, "Key management"). KMS keys without one are governed by
// `usage`. The functions are pure, as in `authority`.
import { CURVES, type Curve } from '../../core/cryptography/curves.js';
import { HASHES, type HashName } from '../../core/cryptography/hashes.js';
import { findNeededHash } from '../../protocol/rules/fips.js';
import { hasKemUse, isKemUse, type KemUse } from '../../protocol/hsm/kem-uses.js';
import type { RecordChange } from '../../protocol/hsm/key-frames.js';
import {
  newKeyFlags,
  hasFlag,
  isKeyClass,
  withFlag,
  type FlagName,
} from '../../protocol/hsm/objects.js';
import type { Session } from './authority.js';
import type { KeyObject, KeyRecord } from './records.js';
import type { Refusal } from './refusal.js';

/** A key's reference. It is empty for what users never see, such as the cluster's own key. */
export function getReference({ object, kind, id }: KeyRecord): string {
  if (object) return object.reference;
  // from a reserved range that is never assigned to other keys
  return kind === 'aes-256' ? `0xf${id.slice(0, 15)}` : '';
}

/** Builds the object that users see for a KMS key whose record has no `object`. */
function kmsObject(record: KeyRecord): KeyObject {
  const names = ['encrypt', 'decrypt'] as const;
  let { flags } = newKeyFlags('secret-key', { extractable: false }, { local: true, token: true });
  for (const name of names) flags = withFlag(flags, name, record.usage[name]);
  for (const name of ['sign', 'verify'] as const) flags = withFlag(flags, name, false);
  const reference = getReference(record);
  // the characters of CloudTrail's backingKeyId (KMS guide, "Find the KMS key for an AWS CloudHSM
  // key")
  const id = Buffer.from(record.id, 'ascii');
  return { class: 'secret-key', type: 'aes', reference, flags, length: 32, id, manage: 0, use: 0 };
}

/** Returns a key's object, or undefined for the cluster's own key, which is hidden from users. */
export function getKeyObject(record: KeyRecord): KeyObject | undefined {
  if (record.object) return record.object;
  return record.kind === 'aes-256' ? kmsObject(record) : undefined;
}

export const isPrivate = ({ object }: KeyRecord): boolean =>
  object === undefined || hasFlag(object.flags, 'private');

/**
 * Whether all crypto-users can see the object. True for public keys, and for certificates and data
 * objects that are not private.
 */
function isPublic(record: KeyRecord): boolean {
  const { object } = record;
  if (!object) return false;
  return object.class === 'public-key' || (!isKeyClass(object.class) && !isPrivate(record));
}

/** Crypto-users see their own, shared and public objects, admins see all. */
export function maySee(session: Session, record: KeyRecord): boolean {
  if (session.role === 'admin' || isPublic(record)) return true;
  return record.owner === session.username || record.sharedWith.includes(session.username);
}

/**
 * Whether a session can find an object through PKCS #11. Crypto-users find everything they may see;
 * other roles find only objects that are not private, and never a secret or private key, whose
 * `private` attribute cloudhsm-cli can clear. Records without an object, which KMS creates, are
 * visible only to their owner.
 */
export function mayFind(session: Session, record: KeyRecord): boolean {
  if (session.role !== 'crypto-user') return isPublic(record) && !isPrivate(record);
  return record.object ? maySee(session, record) : record.owner === session.username;
}

/**
 * Whether a caller may read an object's bytes. Secret and private keys must be extractable and not
 * sensitive.
 */
export function checkReveal(session: Session, record: KeyRecord): Refusal | undefined {
  const object = getKeyObject(record);
  if (!object || !mayFind(session, record)) return { refuse: 'HsmKeyNotFound' };
  if (!isSecretKey(object)) return undefined;
  const isExportable = hasFlag(object.flags, 'extractable') && !hasFlag(object.flags, 'sensitive');
  if (isExportable) return undefined;
  return { refuse: 'HsmUsageRefused', message: 'the key is sensitive, or not extractable' };
}

/**
 * Whether the JCE provider may read a key in the clear. This allows nothing new: its owner could
 * also wrap it with a key of their own, and decrypt the result.
 */
export function checkExtraction(session: Session, record: KeyRecord): Refusal | undefined {
  const refusal = checkOwner(session, record, 'extract');
  if (refusal) return refusal;
  const flags = getKeyObject(record)?.flags ?? 0;
  if (hasFlag(flags, 'extractable') && !hasFlag(flags, 'wrap-with-trusted')) return undefined;
  const message = 'the key is not extractable, or can only be wrapped by a trusted key';
  return { refuse: 'HsmUsageRefused', message };
}

/** Whether an object is a secret or private key. */
export const isSecretKey = ({ class: of }: KeyObject): boolean =>
  of === 'secret-key' || of === 'private-key';

/** The uses of a key. */
export type KeyUse =
  | KemUse
  | Extract<FlagName, 'encrypt' | 'decrypt' | 'sign' | 'verify' | 'wrap' | 'unwrap' | 'derive'>;

function allows({ object, usage }: KeyRecord, use: KeyUse): boolean {
  if (object) return isKemUse(use) ? hasKemUse(object, use) : hasFlag(object.flags, use);
  return (use === 'encrypt' || use === 'decrypt') && usage[use];
}

/**
 * Whether a session may use a key in this way. Other users' keys are reported as not found. Only
 * crypto-users may use secret and private keys.
 */
export function checkUse(session: Session, record: KeyRecord, use: KeyUse): Refusal | undefined {
  const isUser = session.role === 'crypto-user';
  if (!maySee(session, record) || (!isUser && !mayFind(session, record))) {
    return { refuse: 'HsmKeyNotFound' };
  }
  if (!allows(record, use)) {
    const message = `the key may not ${use}; set its attribute ${use} to true, or use another key`;
    return { refuse: 'HsmUsageRefused', message };
  }
  if (isUser || record.object?.class === 'public-key') return undefined;
  return { refuse: 'HsmRoleRefused' };
}

/** Maps each use of a public half to the private key's attribute that permits it. */
const OPPOSITE = { encrypt: 'decrypt', verify: 'sign' } as const;

/** Whether a session may use the public half of a private key. */
export const checkPublicHalf = (
  session: Session,
  record: KeyRecord,
  use: keyof typeof OPPOSITE,
): Refusal | undefined => checkUse(session, record, OPPOSITE[use]);

/** Whether a key may be wrapped by another. Only its owner may do this. */
export function checkWrap(
  session: Session,
  payload: KeyRecord,
  wrapping: KeyRecord,
): Refusal | undefined {
  const refusal = checkOwner(session, payload, 'wrap') ?? checkUse(session, wrapping, 'wrap');
  if (refusal) return refusal;
  const [object, by] = [getKeyObject(payload), getKeyObject(wrapping)];
  if (!object || !by || !isSecretKey(object)) {
    return { refuse: 'HsmUsageRefused', message: 'a public key cannot be wrapped' };
  }
  if (!hasFlag(object.flags, 'extractable')) {
    return { refuse: 'HsmUsageRefused', message: 'the key is not extractable' };
  }
  if (hasFlag(object.flags, 'wrap-with-trusted') && !hasFlag(by.flags, 'trusted')) {
    const message = 'the key can only be wrapped by a trusted key';
    return { refuse: 'HsmUsageRefused', message };
  }
  const { wrapTemplate } = by;
  if (!wrapTemplate || (object.flags & wrapTemplate.mask) === wrapTemplate.flags) return undefined;
  const message = "the key does not match the wrapping key's wrap-template";
  return { refuse: 'HsmUsageRefused', message };
}

/** Rejects everyone but the owner. Users who cannot see the key get HsmKeyNotFound. */
export function checkOwner(session: Session, record: KeyRecord, what: string): Refusal | undefined {
  if (!maySee(session, record)) return { refuse: 'HsmKeyNotFound' };
  if (record.owner === session.username) return undefined;
  return { refuse: 'HsmRoleRefused', message: `only the owner may ${what} a key` };
}

/** Whether a user may delete a key. */
export function checkDelete(session: Session, record: KeyRecord): Refusal | undefined {
  const refusal = checkOwner(session, record, 'delete');
  if (refusal) return refusal;
  const object = getKeyObject(record);
  if (object && hasFlag(object.flags, 'destroyable')) return undefined;
  const message = 'the key cannot be deleted, because its attribute destroyable is false';
  return { refuse: 'HsmUsageRefused', message };
}

/** Refuses what FIPS 140 does not allow. */
export function checkFips(isFips: boolean, what: string): Refusal | undefined {
  const refuse = isFips ? NOT_IN_FIPS.get(what) : undefined;
  return refuse && { refuse, message: `${what} is not available in FIPS mode` };
}

/** KMS is exempt, because on AWS it has HSMs of its own, which offer every key spec. */
export const checkFipsCurve = (
  isFips: boolean,
  { isKms }: Session,
  curve: Curve | undefined,
): Refusal | undefined => curve && checkFips(isFips && !isKms, curve);

/** The rule `fips-weak-hash`, in AWS's words. A hash's strength is half of its bits. */
export function checkHashStrength(hash: HashName, curve: Curve | undefined): Refusal | undefined {
  const hashBytes = HASHES[hash].bytes;
  const needed = curve && findNeededHash({ hashBytes, keyBytes: CURVES[curve].bytes });
  if (!needed) return undefined;
  const digest = `Digest security strength (${4 * hashBytes})`;
  const message = `${digest} is weaker than the key security strength (${4 * needed})`;
  return { refuse: 'HsmUsageRefused', message };
}

/** The first two keep the error code that they were released with. */
const NOT_IN_FIPS: ReadonlyMap<string, Refusal['refuse']> = new Map([
  ['rsa-pkcs', 'HsmUsageRefused'],
  ['ed25519', 'HsmUsageRefused'],
  ['des3', 'HsmMechanismInvalid'],
]);

/**
 * Only the owner may change a key's record, except for the `trusted` flag, which only an admin may
 * change.
 */
export function checkChange(
  session: Session,
  record: KeyRecord,
  change: RecordChange,
): Refusal | undefined {
  if (session.role === 'admin') {
    const isTrust = change.set?.name === 'trusted' && Object.keys(change).length === 1;
    return isTrust ? undefined : { refuse: 'HsmRoleRefused' };
  }
  return checkOwner(session, record, 'change');
}

/** The appliance user and admins may transfer any masked key, crypto-users only their own. */
export function checkTransfer(session: Session, record: KeyRecord): Refusal | undefined {
  if (session.role === 'appliance-user' || session.role === 'admin') return undefined;
  return record.owner === session.username ? undefined : { refuse: 'HsmKeyNotFound' };
}
