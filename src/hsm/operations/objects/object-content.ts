import { asBuffer, wipe } from '../../../core/bytes.js';
import { isKeyspanError, KeyspanError } from '../../../core/errors.js';
import { ecCurveNamed, type Curve } from '../../../core/cryptography/curves.js';
import {
  isMlKem,
  setOfSpki,
  typeOfSet,
  type ParameterSet,
} from '../../../core/cryptography/post-quantum.js';
import { deriveSpki, parsePublicKey } from '../../../core/cryptography/spki.js';
import type { HsmFields } from '../../../protocol/hsm/frames.js';
import {
  AES_LENGTHS,
  DES3_BYTES,
  RSA_BITS,
  SECRET_LENGTH_MAX,
  type KeyType,
} from '../../../protocol/hsm/objects.js';
import { ed25519Pkcs8, privateKeyKind } from '../../token/keys/key-import.js';
import { exportKeyBytes, importKey } from '../../token/keys/key-transport.js';
import { extractSecret, pkcs8FromSecret } from '../../token/keys/post-quantum-secret.js';
import type { Handle } from '../../token/token.js';
import { wrapKey } from '../../token/keys/wrapping.js';
import { openSealed, workingHandle, type HeldKey } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';
import { sealSecret } from '../../state/masking.js';
import {
  computePublicCheckValue,
  des3Key,
  postQuantumKey,
  publicKey,
  sealedKey,
  wrapNewKey,
  type NewObject,
} from './object-creation.js';
import { getKeyKind, proveSecret, proveCopy } from '../../state/proofs.js';
import type { KeyRecord } from '../../authority/records.js';
import { matchesPublicKeyInfo } from './public-key-info.js';

/** Converts bytes to keys, certificates and data objects, and back. */
type Content = HsmFields<'object-create'>['content'];

const NOTHING = new Uint8Array(0);

/**
 * The bytes of an object. They stay in this process, and the caller wipes them. Private keys are
 * PKCS #8, public keys SubjectPublicKeyInfo.
 * @throws KeyspanError HsmUsageRefused for a key without bytes
 */
export function readContent(hsm: Hsm, held: HeldKey): Buffer {
  const { object } = held.record;
  if (object?.class === 'public-key') return Buffer.from(object.public ?? NOTHING);
  const kind = getKeyKind(held.record);
  if (!kind) return sealedBytes(hsm, held);
  const { token, masking } = hsm.masking;
  return exportKeyBytes(token, masking.wrap, workingHandle(hsm, held), kind);
}

function sealedBytes(hsm: Hsm, held: HeldKey): Buffer {
  const bytes = openSealed(hsm, held);
  const { curve, parameterSet } = held.record.object ?? {};
  if (curve !== 'ed25519' && !parameterSet) return bytes;
  try {
    return parameterSet ? pkcs8FromSecret(parameterSet, bytes) : ed25519Pkcs8(bytes);
  } finally {
    wipe(bytes);
  }
}

/** Computes the blob and proof for a copy of the key that has a different id. */
export function copyContent(
  hsm: Hsm,
  held: HeldKey,
  as: KeyRecord,
): Pick<NewObject, 'blob' | 'proof' | 'kind'> {
  const { token, masking } = hsm.masking;
  const kind = getKeyKind(as);
  if (kind) {
    const handle = wrappableHandle(hsm, held);
    const proof = proveCopy(token, handle, as);
    return { kind, proof, blob: wrapKey(token, masking.wrap, handle) };
  }
  const { object, id } = as;
  if (object?.class === 'public-key') {
    return { blob: NOTHING, proof: proveSecret(object.public ?? NOTHING, id) };
  }
  const secret = openSealed(hsm, held);
  try {
    return sealed(hsm, secret, id);
  } finally {
    wipe(secret);
  }
}

/** Returns a handle that can be wrapped. Working copies cannot be. */
function wrappableHandle(hsm: Hsm, { entry, sessionKey }: HeldKey): Handle {
  if (sessionKey?.handle) return sessionKey.handle;
  if (entry && hsm.member.keyring.prove(entry)) return entry.handle;
  throw new KeyspanError('HsmKeyUnproven');
}

/** An empty value has an empty blob, because SoftHSM cannot encrypt it. */
const sealed = (hsm: Hsm, bytes: Uint8Array, id: string): Pick<NewObject, 'blob' | 'proof'> => ({
  blob: bytes.length === 0 ? NOTHING : sealSecret(hsm.masking, bytes, id),
  proof: proveSecret(bytes, id),
});

/**
 * Creates an object from given bytes.
 * @throws KeyspanError HsmDataInvalid, HsmAttributeRefused
 */
export function objectFromContent(
  hsm: Hsm,
  { kind, type, value, publicKeyInfo }: Content,
  keyId: string,
): NewObject {
  if (publicKeyInfo && !matchesPublicKeyInfo({ kind, value }, publicKeyInfo))
    throw new KeyspanError('HsmDataInvalid', 'CKA_PUBLIC_KEY_INFO does not match the key');
  if (kind === 'certificate' || kind === 'data') return nonKeyObject(hsm, kind, value, keyId);
  if (kind === 'public-key') {
    const read = readPublic(value);
    return publicKey(read.spki, { ...read, keyId });
  }
  if (kind === 'private-key') return privateKeyFromBytes(hsm, value, keyId);
  if (!type) throw new KeyspanError('HsmAttributeRefused', 'A secret key must have a key type');
  return keyFromBytes(hsm, type, value, keyId);
}

function nonKeyObject(
  hsm: Hsm,
  kind: 'certificate' | 'data',
  value: Uint8Array,
  keyId: string,
): NewObject {
  const isCertificate = kind === 'certificate';
  if (isCertificate && value.length === 0) {
    throw new KeyspanError('HsmDataInvalid', 'the certificate is empty');
  }
  const common = { class: kind, type: 'none', length: value.length } as const;
  const check = isCertificate ? { check: computePublicCheckValue(value) } : {};
  return { ...common, ...sealed(hsm, value, keyId), ...check };
}

/** The expected type of a key's bytes. */
type BytesKind = HsmFields<'key-unwrap'>['kind'];

/** @throws KeyspanError HsmDataInvalid when the bytes are not a key of this kind */
export function keyFromBytes(
  hsm: Hsm,
  kind: BytesKind,
  bytes: Uint8Array,
  keyId: string,
): NewObject {
  if (kind === 'rsa-private') return privateKeyFromBytes(hsm, bytes, keyId, 'rsa');
  if (kind === 'ec-private') return privateKeyFromBytes(hsm, bytes, keyId, 'ec');
  if (kind === 'ml-dsa-private' || kind === 'ml-kem-private') {
    const type = kind === 'ml-dsa-private' ? 'ml-dsa' : 'ml-kem';
    const postQuantum = extractSecret(bytes);
    if (postQuantum && typeOfSet(postQuantum.set) === type)
      return postQuantumKey(hsm, postQuantum, keyId);
    throw new KeyspanError('HsmDataInvalid', `the data is not an ${type.toUpperCase()} key`);
  }
  if (kind === 'aes') {
    const lengthBytes = AES_LENGTHS.find((length) => length === bytes.length);
    if (!lengthBytes) throw new KeyspanError('HsmDataInvalid', 'the data is not an AES key');
    const aes = { class: 'secret-key', type: 'aes', lengthBytes } as const;
    return wrapNewKey(hsm, importKey(hsm.token, aes, bytes), { kind: aes, keyId });
  }
  if (kind === 'des3') {
    if (bytes.length === DES3_BYTES) return des3Key(hsm, bytes, keyId);
    throw new KeyspanError('HsmDataInvalid', 'the data is not a triple DES key');
  }
  if (bytes.length === 0 || bytes.length > SECRET_LENGTH_MAX) {
    throw new KeyspanError(
      'HsmDataInvalid',
      `a secret must be 1 to ${SECRET_LENGTH_MAX} bytes long`,
    );
  }
  return sealedKey(hsm, bytes, { keyId, seed: false });
}

/** @param type the required type; default: any */
function privateKeyFromBytes(
  hsm: Hsm,
  bytes: Uint8Array,
  keyId: string,
  type?: 'rsa' | 'ec',
): NewObject {
  const postQuantum = type ? undefined : extractSecret(bytes);
  if (postQuantum) return postQuantumKey(hsm, postQuantum, keyId);
  const found = privateKeyKind(bytes);
  if (type && found.type !== type) {
    throw new KeyspanError('HsmDataInvalid', `the data is not a private key of type ${type}`);
  }
  if (found.type === 'ec' && found.curve === 'ed25519') {
    const seed = asBuffer(found.seed);
    try {
      return sealedKey(hsm, seed, { keyId, seed: true });
    } finally {
      wipe(seed);
    }
  }
  const spki = deriveSpki(bytes);
  const handle = importKey(hsm.token, found, bytes);
  try {
    return wrapNewKey(hsm, handle, { kind: found, keyId, spki });
  } catch (error) {
    if (!isKeyspanError(error, 'HsmKeyUnproven')) throw error;
    throw new KeyspanError('HsmDataInvalid', 'the private key does not match its public key');
  }
}

/** @throws KeyspanError HsmDataInvalid if the data is not a public key of a supported type */
export function readPublic(der: Uint8Array): {
  readonly type: KeyType;
  readonly curve?: Curve;
  readonly parameterSet?: ParameterSet;
  readonly spki: Buffer;
} {
  const [set, key] = [setOfSpki(der), parsePublicKey(der)];
  if (!key) {
    const problem = isMlKem(set) ? "fails FIPS 203's modulus check" : 'cannot be read';
    throw new KeyspanError('HsmDataInvalid', `the public key ${problem}`);
  }
  if (set) return { type: typeOfSet(set), parameterSet: set, spki: asBuffer(der) };
  const spki = key.export({ format: 'der', type: 'spki' });
  const { modulusLength = 0, namedCurve } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === 'ed25519') return { type: 'ec', curve: 'ed25519', spki };
  const curve = ecCurveNamed(namedCurve);
  if (key.asymmetricKeyType === 'ec' && curve) return { type: 'ec', curve, spki };
  const { min, max, step } = RSA_BITS;
  const fits = modulusLength >= min && modulusLength <= max && modulusLength % step === 0;
  if (key.asymmetricKeyType === 'rsa' && fits) return { type: 'rsa', spki };
  throw new KeyspanError('HsmDataInvalid', 'the type of the public key is not supported');
}
