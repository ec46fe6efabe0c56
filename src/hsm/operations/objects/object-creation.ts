import { createHash } from 'node:crypto';
import { wipe } from '../../../core/bytes.js';
import type { Deadline } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import type { Curve } from '../../../core/cryptography/curves.js';
import { CKM } from '../../../core/pkcs11.js';
import {
  seedBytes,
  typeOfSet,
  type ParameterSet,
} from '../../../core/cryptography/post-quantum.js';
import { extractRsaParts } from '../../../core/cryptography/spki.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import type { NewKeyAttributes, CreatedKey } from '../../../protocol/hsm/key-frames.js';
import type { ObjectClass, ObjectType } from '../../../protocol/hsm/objects.js';
import { AES_LENGTHS, DES3_BYTES, RSA_BITS } from '../../../protocol/hsm/objects.js';
import { ed25519FromSeed, importDes3 } from '../../token/keys/key-import.js';
import { spkiFromSecret, type PostQuantumSecret } from '../../token/keys/post-quantum-secret.js';
import { generateAes, generateEc } from '../../token/keys/key-generation.js';
import { destroyObject } from '../../token/objects.js';
import { checkValue, proveHandle } from '../../token/keys/key-proof.js';
import type { KeyKind } from '../../token/key-kind.js';
import type { Handle } from '../../token/token.js';
import { unwrapToSession, wrapKey } from '../../token/keys/wrapping.js';
import type { Session } from '../../authority/authority.js';
import {
  checkKeyQuorum,
  checkExtraAttributes,
  mergeExtra,
  flagsOfNewObject,
  checkShares,
} from '../../authority/key-attributes.js';
import { checkFips } from '../../authority/key-authority.js';
import { enforce, granted } from '../../authority/refusal.js';
import type { Hsm } from '../../state/hsm.js';
import { mask, sealSecret } from '../../state/masking.js';
import { proveSecret } from '../../state/proofs.js';
import {
  encodeKeyRecord,
  KEY_RECORD_VERSION,
  type KeyObject,
  type KeyRecord,
} from '../../authority/records.js';
import { isSealed } from '../../state/sealed-keys.js';
import { toKeyInfo } from './key-search.js';

/** A new key, certificate or data object, before it has a record. */
export interface NewObject {
  readonly class: ObjectClass;
  readonly type: ObjectType;
  readonly curve?: Curve | undefined;
  readonly parameterSet?: ParameterSet | undefined;
  /** in bytes, as in `KeyObject` */
  readonly length: number;
  /** wrapped with mask-wrap, sealed, or empty (see `isSealed`) */
  readonly blob: Uint8Array;
  readonly proof: Uint8Array;
  /** SubjectPublicKeyInfo, DER */
  readonly spki?: Uint8Array | undefined;
  readonly check?: Uint8Array | undefined;
  /** set for keys that are stored as key objects on the token */
  readonly kind?: KeyKind | undefined;
}

/** The origin of a key. */
export interface Origin {
  /** false: it was imported or unwrapped */
  readonly local: boolean;
  /** the unwrap template of the key that unwrapped it */
  readonly template?: KeyObject['unwrapTemplate'];
}

/** Options of all operations that create keys. */
export type CreationOptions = Pick<
  HsmFields<'key-generate'>,
  'share' | 'quorum' | 'isSession' | 'stamp'
>;

/** What is decided up front, before the key is generated, which may take seconds. */
export interface ObjectPlan {
  readonly flags: number;
  readonly sharedWith: readonly string[];
}

/** @throws KeyspanError HsmAttributeRefused, HsmUserNotFound, HsmAlreadyExists */
export function planObject(
  hsm: Hsm,
  session: Session,
  attributes: NewKeyAttributes,
  as: Origin & { readonly class: ObjectClass; readonly common: CreationOptions },
): ObjectPlan {
  if (hsm.hasKey(attributes.keyId)) throw new KeyspanError('HsmAlreadyExists');
  const { class: of, local, template, common } = as;
  const traits = { class: of, local, token: common.isSession !== true, template };
  const { flags } = granted(flagsOfNewObject(attributes, traits));
  enforce(checkExtraAttributes(attributes.extra));
  const { sharedWith } = granted(checkShares(session.username, common.share, hsm.users));
  enforce(checkKeyQuorum(common.quorum, 1 + sharedWith.length));
  return { flags, sharedWith };
}

type ObjectRecord = KeyRecord & { readonly object: KeyObject };

function buildRecord(
  session: Session,
  attributes: NewKeyAttributes,
  key: NewObject,
  as: { readonly plan: ObjectPlan; readonly common: CreationOptions },
): ObjectRecord {
  const { common, plan } = as;
  const object: KeyObject = {
    class: key.class,
    type: key.type,
    reference: attributes.reference,
    flags: plan.flags,
    id: attributes.id ?? new Uint8Array(0),
    length: key.length,
    ...(key.curve && { curve: key.curve }),
    ...(key.parameterSet && { parameterSet: key.parameterSet }),
    ...(key.spki && { public: key.spki }),
    ...(key.check && { check: key.check }),
    manage: common.quorum?.manage ?? 0,
    use: common.quorum?.use ?? 0,
    ...(attributes.wrapTemplate && { wrapTemplate: attributes.wrapTemplate }),
    ...(attributes.unwrapTemplate && { unwrapTemplate: attributes.unwrapTemplate }),
    ...mergeExtra(undefined, attributes.extra),
  };
  const record: ObjectRecord = {
    version: KEY_RECORD_VERSION,
    id: attributes.keyId,
    revision: 1,
    kind: 'object',
    owner: session.username,
    sharedWith: [...plan.sharedWith],
    label: attributes.label,
    ...(common.stamp !== undefined && { stamp: common.stamp }),
    usage: { encrypt: false, decrypt: false },
    proof: key.proof,
    object,
  };
  if (encodeKeyRecord(record).length <= LIMITS.hsm_record_max_bytes) return record;
  throw new KeyspanError('HsmAttributeRefused', 'The attributes of the key are too long');
}

/** Creates the record, then masks the key or, for a session key, stores it. */
export function finishObject(
  hsm: Hsm,
  session: Session,
  attributes: NewKeyAttributes,
  key: NewObject,
  as: { readonly plan: ObjectPlan; readonly common: CreationOptions },
): CreatedKey {
  const record = buildRecord(session, attributes, key, as);
  const { proof, blob, spki } = key;
  const info = toKeyInfo({ record, object: record.object });
  const created = { proof, info, ...(spki && { public: spki }) };
  if (!as.common.isSession) return { masked: mask(hsm.masking, record, blob), ...created };
  // the session may have closed while the key was being generated
  if (!hsm.session(session.id)) throw new KeyspanError('HsmNotLoggedIn');
  const handle = isSealed(record) ? undefined : sessionObject(hsm, key);
  hsm.sessionKeys.add({ session: session.id, record, handle, blob });
  return created;
}

const sessionObject = (hsm: Hsm, { blob, kind }: NewObject): Handle => {
  if (!kind) throw new KeyspanError('HsmBadRecord');
  return unwrapToSession(hsm.token, hsm.masking.masking.wrap, blob, kind);
};

/** Computes the proof of a session object, wraps the object, and destroys it. */
export function wrapNewKey(
  hsm: Hsm,
  handle: Handle,
  key: { readonly kind: KeyKind; readonly keyId: string; readonly spki?: Uint8Array | undefined },
): NewObject {
  const { kind, keyId, spki } = key;
  const { token, masking } = hsm.masking;
  try {
    const proof = proveHandle(token, handle, kind, { keyId, spki });
    const blob = wrapKey(token, masking.wrap, handle);
    const check = spki ? computePublicCheckValue(spki) : checkValue(token, handle);
    return {
      ...describeKind(kind),
      length: getKeyLength(kind, blob),
      kind,
      blob,
      proof,
      spki,
      check,
    };
  } finally {
    destroyObject(token, handle);
  }
}

const describeKind = (kind: KeyKind): Pick<NewObject, 'class' | 'type' | 'curve'> => ({
  class: kind.class,
  type: kind.type,
  ...('curve' in kind && { curve: kind.curve }),
});

/** The semiblock that AES-KWP adds (RFC 5649). */
const KWP_BYTES = 8;

const getKeyLength = (kind: KeyKind, blob: Uint8Array): number =>
  'lengthBytes' in kind ? kind.lengthBytes : blob.length - KWP_BYTES;

/** Computes CKA_CHECK_VALUE of a key pair or a certificate from its public bytes. */
export const computePublicCheckValue = (bytes: Uint8Array): Buffer =>
  createHash('sha1').update(bytes).digest().subarray(0, 3);

/** Creates a key that is stored as a sealed secret. The caller wipes the secret. */
export function sealedKey(
  hsm: Hsm,
  secret: Uint8Array,
  key: { readonly keyId: string; readonly seed: boolean },
): NewObject {
  const { keyId, seed } = key;
  const rest = {
    length: secret.length,
    blob: sealSecret(hsm.masking, secret, keyId),
    proof: proveSecret(secret, keyId),
  };
  if (!seed) return { class: 'secret-key', type: 'generic-secret', check: undefined, ...rest };
  const { spki } = ed25519FromSeed(secret);
  const check = computePublicCheckValue(spki);
  return { class: 'private-key', type: 'ec', curve: 'ed25519', spki, check, ...rest };
}

/**
 * Creates a triple DES key. The caller wipes the secret.
 * @throws KeyspanError HsmMechanismInvalid in FIPS mode
 */
export function des3Key(hsm: Hsm, secret: Uint8Array, keyId: string): NewObject {
  enforce(checkFips(hsm.fips, 'des3'));
  const { token } = hsm;
  const handle = importDes3(token, secret);
  try {
    const check = checkValue(token, handle, { mechanism: CKM.DES3_ECB });
    return { ...sealedKey(hsm, secret, { keyId, seed: false }), type: 'des3', check };
  } finally {
    destroyObject(token, handle);
  }
}

/**
 * Creates an ML-DSA or ML-KEM private key. The caller wipes the secret.
 * @throws KeyspanError HsmDataInvalid
 */
export function postQuantumKey(
  hsm: Hsm,
  { set, secret }: PostQuantumSecret,
  keyId: string,
): NewObject {
  const spki = spkiFromSecret(set, secret);
  const names = { class: 'private-key', type: typeOfSet(set), parameterSet: set } as const;
  return {
    ...sealedKey(hsm, secret, { keyId, seed: false }),
    ...names,
    spki,
    check: computePublicCheckValue(spki),
  };
}

/** Creates a public key, which is stored in its record. */
export function publicKey(
  spki: Uint8Array,
  of: Pick<NewObject, 'type' | 'curve' | 'parameterSet'> & { readonly keyId: string },
): NewObject {
  const { type, curve, parameterSet, keyId } = of;
  return {
    class: 'public-key',
    type,
    curve,
    parameterSet,
    length: type === 'rsa' ? extractRsaParts(spki).n.length : spki.length,
    blob: new Uint8Array(0),
    proof: proveSecret(spki, keyId),
    spki,
    check: computePublicCheckValue(spki),
  };
}

/** Creates a key from random bytes, then wipes them. */
function fromRandom(
  { token }: Hsm,
  length: number,
  make: (secret: Uint8Array) => NewObject,
): NewObject {
  const secret = token.random(length);
  try {
    return make(secret);
  } finally {
    wipe(secret);
  }
}

/**
 * Generates a secret key.
 * @throws KeyspanError HsmAttributeRefused
 */
export function generateSecret(hsm: Hsm, { spec, key }: HsmFields<'key-generate'>): NewObject {
  const { type, length } = spec;
  const { keyId } = key;
  if (type === 'aes') {
    const lengthBytes = AES_LENGTHS.find((one) => one === length);
    if (!lengthBytes) throw invalidSpec('An AES key must be 16, 24 or 32 bytes long');
    const kind = { class: 'secret-key', type, lengthBytes } as const;
    return wrapNewKey(hsm, generateAes(hsm.token, lengthBytes), { kind, keyId });
  }
  if (type === 'des3') {
    if (length !== DES3_BYTES) throw invalidSpec('A triple DES key must be 24 bytes long');
    return fromRandom(hsm, length, (secret) => {
      setParity(secret);
      return des3Key(hsm, secret, keyId);
    });
  }
  return fromRandom(hsm, length, (secret) => sealedKey(hsm, secret, { keyId, seed: false }));
}

/** Sets the last bit of each byte of a DES key so that the byte has odd parity. */
function setParity(key: Uint8Array): void {
  for (const [at, byte] of key.entries()) {
    const others = (byte >> 1).toString(2).replaceAll('0', '').length;
    key[at] = (byte & 0xfe) | (others % 2 === 0 ? 1 : 0);
  }
}

const invalidSpec = (message: string): KeyspanError =>
  new KeyspanError('HsmAttributeRefused', message);

/** the public exponent of new RSA keys */
export const PUBLIC_EXPONENT = 65_537;
/** the seed length of an Ed25519 key */
export const SEED_BYTES = 32;

/** Generates the private key of a pair. RSA can take seconds, so it runs in another thread. */
export async function generatePrivate(
  hsm: Hsm,
  { spec, privateKey }: HsmFields<'key-pair-generate'>,
  deadline: Deadline,
): Promise<NewObject> {
  const { keyId } = privateKey;
  if (spec.type === 'rsa') {
    const { bits = RSA_BITS.min, exponent = PUBLIC_EXPONENT } = spec;
    if (bits % RSA_BITS.step !== 0)
      throw invalidSpec('An RSA modulus must be a multiple of 256 bits');
    if (exponent % 2 === 0) throw invalidSpec('An RSA public exponent must be odd');
    const { blob, spki, proof } = await hsm.generateRsa({ bits, exponent, keyId }, deadline);
    const kind = { class: 'private-key', type: 'rsa' } as const;
    const length = getKeyLength(kind, blob);
    return {
      ...describeKind(kind),
      length,
      kind,
      blob,
      proof,
      spki,
      check: computePublicCheckValue(spki),
    };
  }
  const { type, curve, parameterSet: set } = spec;
  if (type !== 'ec') {
    if (!set || typeOfSet(set) !== type)
      throw invalidSpec(`A key of type ${type} requires a matching parameter set`);
    return fromRandom(hsm, seedBytes(set), (secret) => postQuantumKey(hsm, { set, secret }, keyId));
  }
  if (!curve) throw invalidSpec('An EC key requires a curve');
  if (curve !== 'ed25519') {
    const { handle, spki } = generateEc(hsm.token, curve);
    const kind = { class: 'private-key', type: 'ec', curve } as const;
    return wrapNewKey(hsm, handle, { kind, keyId, spki });
  }
  return fromRandom(hsm, SEED_BYTES, (seed) => sealedKey(hsm, seed, { keyId, seed: true }));
}
