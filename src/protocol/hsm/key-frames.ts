import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CURVE_NAMES } from '../../core/cryptography/curves.js';
import { PARAMETER_SETS } from '../../core/cryptography/post-quantum.js';
import {
  SchemaError,
  anything,
  bytes,
  flag,
  int,
  list,
  mapOf,
  object,
  oneOf,
  optional,
  type Schema,
  type Infer,
} from '../schema.js';
import { data, keyId, label, masked, stamp, keyReference } from './key-schemas.js';
import { approval } from './quorum-frames.js';
import { UNWRAP_KINDS, anyPairSpec, anySecretSpec, anyWrapMechanism } from './mechanisms.js';
import { FLAGS_MAX, FLAG_NAMES, OBJECT_CLASSES, OBJECT_TYPES } from './objects.js';
import { keyQuorum, userNames } from './user-schemas.js';

/** The HSM's frames for users' keys with attributes. */
const flags = int({ min: 0, max: FLAGS_MAX });
/**
 * flags that another key must have or will be given: `mask` selects them, and `flags` has their
 * values
 */
const template = object({ mask: flags, flags });
export type FlagTemplate = Infer<typeof template>;
/** attributes that CloudHSM lacks, keyed by their decimal PKCS #11 number */
const extra = optional(mapOf(bytes({ max: LIMITS.p11_extra_max_bytes })));
const approvals = int({ min: 0, max: LIMITS.quorum_approvals_max });
/** A key, certificate or data object with its attributes. */
export const keyObject = object({
  class: oneOf(...OBJECT_CLASSES),
  type: oneOf(...OBJECT_TYPES),
  reference: keyReference,
  flags,
  /** CKA_ID */
  id: bytes({ max: 128 }),
  /**
   * the length in bytes of a secret, a private key's DER (rounded up to a multiple of 8), a
   * modulus, the content of a certificate or data object, or an ML-DSA or ML-KEM private key's
   * seed or expanded key
   */
  length: int({ min: 0, max: LIMITS.p11_object_max_bytes }),
  curve: optional(oneOf(...CURVE_NAMES)),
  /** for ML-DSA and ML-KEM */
  parameterSet: optional(oneOf(...PARAMETER_SETS)),
  /** the public key: SubjectPublicKeyInfo, DER */
  public: optional(bytes({ min: 16, max: LIMITS.hsm_record_max_bytes })),
  /** CKA_CHECK_VALUE */
  check: optional(bytes({ min: 3, max: 3 })),
  /** how many users must approve changes and uses of the key; 0 means no approval is needed */
  manage: approvals,
  use: approvals,
  wrapTemplate: optional(template),
  unwrapTemplate: optional(template),
  extra,
});
export type KeyObject = Infer<typeof keyObject>;
const changeFields = object({
  share: optional(userNames),
  unshare: optional(userNames),
  label: optional(label),
  usage: optional(object({ encrypt: optional(flag), decrypt: optional(flag) })),
  /** an attribute with its new value */
  set: optional(object({ name: oneOf(...FLAG_NAMES), value: flag })),
  id: optional(bytes({ max: 128 })),
  wrapTemplate: optional(template),
  unwrapTemplate: optional(template),
  /** replaces the attributes with the same numbers */
  extra,
});
export type RecordChange = Infer<typeof changeFields>;
/** A change to a key's record, with at least one field. */
export const recordChange: Schema<RecordChange> = (value) => {
  const change = changeFields(value);
  if (Object.keys(change).length === 0) throw new SchemaError('must have at least one field');
  return change;
};
/** The attributes of a new object. CloudHSM's defaults apply to the others. */
const newKeyFields = {
  keyId,
  reference: keyReference,
  label,
  /** flags by name */
  given: mapOf(flag),
  /**
   * Use PKCS #11's defaults: flags missing from `given` are false, except for `private` on secret
   * and private keys, and flags that the HSM computes
   */
  pkcs11: optional(flag),
  /**
   * the flags that the caller set explicitly, if `given` also contains defaults; an unwrap template
   * overrides only the defaults
   */
  named: optional(mapOf(flag)),
  extra,
  id: optional(bytes({ max: 128 })),
  wrapTemplate: optional(template),
  unwrapTemplate: optional(template),
};
export const newKeyAttributes = object(newKeyFields);
export type NewKeyAttributes = Infer<typeof newKeyAttributes>;
const common = {
  share: optional(userNames),
  quorum: optional(keyQuorum),
  /** whether the key exists only on this HSM, until the session closes */
  isSession: optional(flag),
  stamp,
};
/** the attribute values that a key must have, in the format of CloudHSM's CLI */
const keyFilter = object({
  reference: optional(keyReference),
  attributes: mapOf(anything),
});
export type HsmKeyFilter = Infer<typeof keyFilter>;

/** The fields of each operation. */
export const keyFields = {
  keyGenerate: object({
    key: newKeyAttributes,
    spec: anySecretSpec,
    ...common,
  }),
  keyPairGenerate: object({
    privateKey: newKeyAttributes,
    /** if absent, only the private key is kept, with the public key in its record */
    publicKey: optional(newKeyAttributes),
    spec: anyPairSpec,
    ...common,
  }),
  keyImport: object({
    key: newKeyAttributes,
    type: oneOf('rsa', 'ec'),
    der: bytes({ max: 1_024 }),
    ...common,
  }),
  keyUnwrap: object({
    key: newKeyAttributes,
    wrappingId: keyId,
    mechanism: anyWrapMechanism,
    data,
    kind: oneOf(...UNWRAP_KINDS, 'ml-dsa-private', 'ml-kem-private'),
    /** expected length of a secret key in bytes */
    length: optional(int({ min: 1, max: LIMITS.p11_object_max_bytes })),
    /** with `length`: a longer secret key is accepted, up to this many bytes */
    lengthMax: optional(int({ min: 1, max: LIMITS.p11_object_max_bytes })),
    /**
     * the data to authenticate with the new secret key (HMAC-SHA-256); KMS derives the material id
     * from the result
     */
    macOf: optional(bytes({ min: 1, max: 128 })),
    approval,
    ...common,
  }),
  keyKeep: object({ fromId: keyId, keyId, stamp }),
  keyWrap: object({
    payloadId: keyId,
    wrappingId: keyId,
    mechanism: anyWrapMechanism,
    payloadApproval: approval,
    wrappingApproval: approval,
  }),
  keyFind: object({
    filter: keyFilter,
    after: optional(keyReference),
    limit: int({ min: 1, max: LIMITS.key_page_max }),
    verbose: flag,
    /** keys that are neither listed nor counted, because they have not been committed */
    skip: optional(list(keyId, { max: LIMITS.key_find_skipped_max })),
  }),
  keyDestroyable: object({ keyId }),
  keyExport: object({
    keyId,
    /**
     * if set, the copy becomes a new key with this id and reference; if absent, it is the same key,
     * for the same users
     */
    as: optional(object({ keyId, reference: keyReference, stamp })),
  }),
  keyAcceptable: object({ masked }),
  keyDrop: object({ keyId }),
} as const;

/** A new key that is not on a token yet. Session keys have no `masked`. */
export interface CreatedKey {
  readonly masked?: Uint8Array | undefined;
  readonly proof: Uint8Array;
  /** the public key of a pair: SubjectPublicKeyInfo, DER */
  readonly public?: Uint8Array | undefined;
  /** absent for KMS keys that have no attributes */
  readonly info?: KeyInfo | undefined;
}

export interface UnwrappedKey extends CreatedKey {
  /** true for an RSA key with more than two primes */
  readonly isMultiPrime?: boolean | undefined;
  /** the HMAC of `macOf` */
  readonly mac?: Uint8Array | undefined;
}

/** A key as shown to users who may see it. */
export interface KeyInfo {
  readonly id: HsmKeyId;
  readonly owner: string;
  readonly sharedWith: readonly string[];
  readonly label: string;
  readonly revision: number;
  readonly object: KeyObject;
}

export interface KeySummary {
  readonly id: HsmKeyId;
  readonly reference: string;
  readonly label: string;
}

/** The result of each operation. */
export interface KeyResults {
  'key-generate': CreatedKey;
  'key-pair-generate': { readonly privateKey: CreatedKey; readonly publicKey?: CreatedKey };
  'key-import': CreatedKey;
  'key-unwrap': UnwrappedKey;
  'key-keep': CreatedKey;
  'key-wrap': { readonly data: Uint8Array; readonly iv?: Uint8Array | undefined };
  /** `KeyInfo` if `verbose` is true */
  'key-find': {
    readonly keys: readonly (KeyInfo | KeySummary)[];
    readonly total: number;
    /** how many of the total are session keys, if any are */
    readonly sessionTotal?: number;
    readonly more: boolean;
  };
  'key-destroyable': Record<string, never>;
  'key-export': { readonly masked: Uint8Array; readonly proof: Uint8Array };
  /** `isHere`: this HSM already has the same key */
  'key-acceptable': { readonly isHere: boolean };
  'key-drop': Record<string, never>;
}
