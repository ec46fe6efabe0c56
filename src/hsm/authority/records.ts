import { createHash } from 'node:crypto';
import { equalConstantTime } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { isClusterId, type ClusterId, type HsmKeyId, type MaskingKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { PASSWORD_COST } from '../../core/cryptography/password-cost.js';
import { decodeCbor, encodeCbor } from '../../protocol/hsm/frame-codec.js';
import { isKeyClass } from '../../protocol/hsm/objects.js';
import {
  SchemaError,
  accept,
  bytes,
  flag,
  id,
  int,
  list,
  object,
  oneOf,
  optional,
  text,
  tuple,
  type Schema,
  type Infer,
} from '../../protocol/schema.js';
import { HSM_ROLES } from '../../protocol/hsm/frames.js';
import { RECORD_VERSION } from '../../protocol/hsm/handshake.js';
import { keyObject, type KeyObject } from '../../protocol/hsm/key-frames.js';
import { maskingKeyId, keyId, stamp, label } from '../../protocol/hsm/key-schemas.js';
import { passwordId, publicKey } from '../../protocol/hsm/user-schemas.js';

/**
 * The records on an HSM's token each begin with a version. Later versions have only added fields
 * and values. A record keeps its version until it changes, because its digest covers the version.
 */
export const KEY_RECORD_VERSION = 6;
export const USER_RECORD_VERSION = 4;
const version = oneOf(RECORD_VERSION);
const revision = int({ min: 1 });
const clusterId = id<ClusterId>(isClusterId);
const name = text({ max: 64 });
const blob = bytes({ max: LIMITS.frame_size_max_bytes });

const keyRecord = object({
  version: int({ min: 1, max: KEY_RECORD_VERSION }),
  id: keyId,
  /** 1 at creation, incremented by each change of the record */
  revision,
  /** for the kind `object`, the `object` field describes the key */
  kind: oneOf('aes-256', 'cluster-key', 'object', 'partition-file'),
  /** the HSM user that owns the key, in lower case */
  owner: name,
  sharedWith: list(name, { max: LIMITS.hsm_users_max }),
  label,
  usage: object({ encrypt: flag, decrypt: flag }),
  /** the store revision at the key's creation */
  stamp,
  /** a 16-byte value that every correct copy of the key produces */
  proof: bytes({ min: 16, max: 16 }),
  object: optional(keyObject),
});
export type KeyRecord = Infer<typeof keyRecord>;
export type { KeyObject } from '../../protocol/hsm/key-frames.js';

const userFields = object({
  version: int({ min: 1, max: USER_RECORD_VERSION }),
  /** lower case: names are not case-sensitive */
  username: name,
  role: oneOf(...HSM_ROLES),
  revision,
  salt: bytes({ min: 16, max: 16 }),
  hash: bytes({ min: 32, max: 32 }),
  /** absent if Keyspan 0.8.0 or earlier set the password, or if it was set on one HSM directly */
  passwordId,
  /** the cost of the hash, if it is below the default */
  cost: optional(int(PASSWORD_COST)),
  /** the password is random, so it is not stretched */
  random: optional(oneOf(true)),
  /** failed logins since the last success */
  failures: int({ min: 0 }),
  locked: flag,
  /** SubjectPublicKeyInfo, DER: an RSA-2048 key for the second factor, approvals, or both */
  publicKey: optional(publicKey),
  /** logging in requires a signature made with `publicKey` */
  mfa: optional(oneOf(true)),
  /** the user signs quorum approvals with `publicKey` */
  quorum: optional(oneOf(true)),
});
export type UserRecord = Infer<typeof userFields>;

/**
 * A public key must be used for MFA, quorum approval or both, and each of these requires a public
 * key.
 */
const userRecord: Schema<UserRecord> = (value) => {
  const user = userFields(value);
  const { publicKey, mfa = false, quorum = false } = user;
  if ((publicKey !== undefined) === (mfa || quorum)) return user;
  throw new SchemaError('has a public key without a use, or a use without a key');
};

/** Returns the user with this public key registered for the given purposes, or with no key. */
export function withKey(
  user: UserRecord,
  { publicKey, mfa, quorum }: { publicKey?: Uint8Array | undefined; mfa: boolean; quorum: boolean },
): UserRecord {
  const { publicKey: _key, mfa: _mfa, quorum: _quorum, ...rest } = user;
  const keyless = { ...rest, version: USER_RECORD_VERSION };
  if (!publicKey || (!mfa && !quorum)) return keyless;
  const uses = { ...(mfa && { mfa: true as const }), ...(quorum && { quorum: true as const }) };
  return { ...keyless, publicKey, ...uses };
}

export const encodeKeyRecord = (record: KeyRecord): Buffer => encodeCbor(record);

/** Hashes a record, independently of its encoding, to tell apart records with the same revision. */
export function digestRecord(record: KeyRecord): Buffer {
  const { version: format, id: key, revision: at, kind, owner, sharedWith, label } = record;
  const { usage, stamp = null, proof } = record;
  const rights = [usage.encrypt, usage.decrypt];
  const fields = [format, key, at, kind, owner, sharedWith, label, rights, stamp, proof];
  return record.object ? digestWithObject(fields, record.object) : digestFields(fields);
}

const digestFields = (fields: readonly unknown[]): Buffer =>
  createHash('sha256').update(encodeCbor(fields)).digest();

/** Fields are sorted by name, because their order may differ between encodings. */
function digestWithObject(fields: readonly unknown[], of: KeyObject): Buffer {
  const { extra, ...rest } = of;
  const sorted = sortedFields(rest);
  return digestFields([...fields, extra ? [...sorted, ['extra', sortedFields(extra)]] : sorted]);
}

const sortedFields = (of: object): [string, unknown][] =>
  Object.entries(of)
    .filter(([, value]) => value !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1));

export const encodeUserRecord = (record: UserRecord): Buffer => encodeCbor(record);

function decode<T>(schema: Schema<T>, data: Uint8Array, what: string): T {
  const value = accept(schema, decodeCbor(data, 'HsmBadRecord'));
  if (value === undefined) throw new KeyspanError('HsmBadRecord', `the ${what} cannot be read`);
  return value;
}

/** @throws KeyspanError HsmBadRecord */
export function decodeKeyRecord(data: Uint8Array): KeyRecord {
  const record = decode(keyRecord, data, 'key record');
  if ((record.kind === 'object') === (record.object !== undefined)) return record;
  throw new KeyspanError('HsmBadRecord', 'the key record has no valid object');
}

/** @throws KeyspanError HsmBadRecord */
export const decodeUserRecord = (data: Uint8Array): UserRecord =>
  decode(userRecord, data, 'user record');

const users = list(blob, { max: LIMITS.hsm_users_max });

/** Encodes all users for a joining HSM. */
export const encodeUsers = (records: readonly UserRecord[]): Buffer =>
  encodeCbor(records.map(encodeUserRecord));
export const decodeUsers = (data: Uint8Array): UserRecord[] =>
  decode(users, data, 'list of users').map(decodeUserRecord);

const dataObject = tuple(version, text({ max: 128 }), revision, blob, blob);

export interface DataObject {
  readonly id: string;
  readonly revision: number;
  readonly body: Uint8Array;
}

const digestDataObject = (object: DataObject): Buffer =>
  createHash('sha256')
    .update(encodeCbor([object.id, object.revision, object.body]))
    .digest();

/** Encodes the value of a data object, with a hash that detects partial writes. */
export function packDataObject(item: DataObject): Buffer {
  return encodeCbor([RECORD_VERSION, item.id, item.revision, item.body, digestDataObject(item)]);
}

/** Returns undefined if the value was partially written or was not written by Keyspan. */
export function unpackDataObject(value: Uint8Array): DataObject | undefined {
  try {
    const [, item, at, body, digest] = decode(dataObject, value, 'data object');
    const found = { id: item, revision: at, body };
    return equalConstantTime(digest, digestDataObject(found)) ? found : undefined;
  } catch {
    return undefined;
  }
}

const maskedBody = tuple(version, maskingKeyId, clusterId, keyId, revision, blob, blob);
const maskedEnvelope = tuple(blob, blob);

/** A key in transit between HSMs (src/hsm/DESIGN.md, "Masking"). */
export interface MaskedObject {
  readonly maskingKeyId: MaskingKeyId;
  readonly cluster: ClusterId;
  readonly keyId: HsmKeyId;
  readonly revision: number;
  readonly record: Uint8Array;
  /**
   * a key wrapped with mask-wrap (AES-KWP), or IV, ciphertext and tag of a secret sealed with
   * mask-seal
   */
  readonly blob: Uint8Array;
}

/** The complete masked object, as authenticated by mask-auth's CMAC. */
export const encodeMaskedBody = (object: MaskedObject): Buffer =>
  encodeCbor([
    RECORD_VERSION,
    object.maskingKeyId,
    object.cluster,
    object.keyId,
    object.revision,
    object.record,
    object.blob,
  ]);

export const joinMasked = (body: Uint8Array, mac: Uint8Array): Buffer => encodeCbor([body, mac]);

/** Splits body and MAC. The caller verifies the MAC before it decodes the body. */
export function splitMasked(masked: Uint8Array): { body: Uint8Array; mac: Uint8Array } {
  const [body, mac] = decode(maskedEnvelope, masked, 'masked object');
  return { body, mac };
}

export function decodeMaskedBody(body: Uint8Array): MaskedObject {
  const [, maskingKeyId, cluster, keyId, at, record, wrapped] = decode(
    maskedBody,
    body,
    'masked object',
  );
  return { maskingKeyId, cluster, keyId, revision: at, record, blob: wrapped };
}

/** Marks a record, so that it is never accepted as a masked key. */
const RECORD_BODY = 'record';
const maskedRecordBody = tuple(version, oneOf(RECORD_BODY), maskingKeyId, clusterId, blob);

/** A key's record in transit between HSMs, without key material. */
export interface MaskedRecord {
  readonly maskingKeyId: MaskingKeyId;
  readonly cluster: ClusterId;
  readonly record: Uint8Array;
}

/** A record without its key, as authenticated by mask-auth's CMAC. */
export const encodeMaskedRecordBody = ({ maskingKeyId, cluster, record }: MaskedRecord): Buffer =>
  encodeCbor([RECORD_VERSION, RECORD_BODY, maskingKeyId, cluster, record]);

/** @throws KeyspanError HsmBadRecord */
export function decodeMaskedRecordBody(body: Uint8Array): MaskedRecord {
  const [, , maskingKeyId, cluster, record] = decode(maskedRecordBody, body, 'masked record');
  return { maskingKeyId, cluster, record };
}

export const isKey = ({ kind, object }: KeyRecord): boolean =>
  object ? isKeyClass(object.class) : kind !== 'partition-file';
