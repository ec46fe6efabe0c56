import { createECDH, createPrivateKey, type KeyObject } from 'node:crypto';
import { asBuffer, wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA, CKK, CKO } from '../../../core/pkcs11.js';
import { CURVES, ecCurveNamed } from '../../../core/cryptography/curves.js';
import { splitElements } from '../../../core/cryptography/der.js';
import { deriveSpki } from '../../../core/cryptography/spki.js';
import type { KeyKind } from '../key-kind.js';
import type { Handle, Token } from '../token.js';

/** The kind of a PKCS #8 private key. Ed25519 keys are stored as their seeds. */
export type PrivateKeyKind =
  | Extract<KeyKind, { class: 'private-key' }>
  | { readonly class: 'private-key'; readonly type: 'ec'; readonly curve: 'ed25519'; seed: Buffer };

const RSA_BITS = { min: 2_048, max: 4_096, step: 256 };

/**
 * OpenSSL reads any number, but with 0 a token fails as if it were broken.
 * @throws unless it is positive and less than the curve's order
 */
function checkPrivateNumber(key: KeyObject): void {
  // this throws for a number that is too long, on which the next calls abort Node.js 26.0
  wipe(key.export({ format: 'der', type: 'sec1' }));
  const number = key.export({ format: 'raw-private' });
  try {
    const { namedCurve } = key.asymmetricKeyDetails ?? {};
    if (namedCurve) createECDH(namedCurve).setPrivateKey(number);
  } finally {
    wipe(number);
  }
}

function parse(pkcs8: Uint8Array): KeyObject {
  try {
    const key = createPrivateKey({ key: asBuffer(pkcs8), format: 'der', type: 'pkcs8' });
    if (key.asymmetricKeyType === 'ec') checkPrivateNumber(key);
    return key;
  } catch {
    // the cause is omitted, because it might reveal key material
    throw new KeyspanError('HsmDataInvalid', 'the data is not a private key');
  }
}

/** @throws KeyspanError HsmDataInvalid for data other than a private key of a supported type */
export function privateKeyKind(pkcs8: Uint8Array): PrivateKeyKind {
  const key = parse(pkcs8);
  const { modulusLength = 0, namedCurve } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === 'ed25519') {
    const seed = key.export({ format: 'raw-private' });
    return { class: 'private-key', type: 'ec', curve: 'ed25519', seed };
  }
  const curve = key.asymmetricKeyType === 'ec' ? ecCurveNamed(namedCurve) : undefined;
  if (curve) return { class: 'private-key', type: 'ec', curve };
  const { min, max, step } = RSA_BITS;
  const isValidLength = modulusLength >= min && modulusLength <= max && modulusLength % step === 0;
  if (key.asymmetricKeyType === 'rsa' && isValidLength)
    return { class: 'private-key', type: 'rsa' };
  throw new KeyspanError('HsmDataInvalid', 'the type of the private key is not supported');
}

/** An RSAPrivateKey has a further field only for further primes (RFC 8017, A.1.2). */
const TWO_PRIME_FIELDS = 9;

/** Whether an RSA key has more than two primes. */
export function isMultiPrime(pkcs8: Uint8Array): boolean {
  const pkcs1 = parse(pkcs8).export({ format: 'der', type: 'pkcs1' });
  try {
    return splitElements(pkcs1).length > TWO_PRIME_FIELDS;
  } finally {
    wipe(pkcs1);
  }
}

/** The bytes that precede the seed in the PKCS #8 encoding of an Ed25519 key (RFC 8410). */
const ED25519_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

/** PKCS #8 of an Ed25519 key with this seed of 32 bytes. The caller wipes it. */
export const ed25519Pkcs8 = (seed: Uint8Array): Buffer => Buffer.concat([ED25519_PREFIX, seed]);

/** The public key of an Ed25519 seed. */
export function ed25519FromSeed(seed: Uint8Array): { readonly spki: Buffer } {
  const pkcs8 = ed25519Pkcs8(seed);
  try {
    return { spki: deriveSpki(pkcs8) };
  } finally {
    pkcs8.fill(0);
  }
}

/** Creates a session object that signs with Ed25519. */
export function importSeed(token: Token, seed: Uint8Array): Handle {
  return token.create([
    { type: CKA.CLASS, value: CKO.PRIVATE_KEY },
    { type: CKA.KEY_TYPE, value: CKK.EC_EDWARDS },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.SENSITIVE, value: true },
    { type: CKA.EXTRACTABLE, value: false },
    { type: CKA.SIGN, value: true },
    { type: CKA.EC_PARAMS, value: CURVES.ed25519.parameters },
    { type: CKA.VALUE, value: asBuffer(seed) },
  ]);
}

/** HMACs pad their keys with zeros to at least this length (FIPS 198-1). */
const HMAC_BLOCK_BYTES = 64;

/**
 * Creates a session object that computes HMACs. SoftHSM refuses keys shorter than the hash, so they
 * are padded as HMAC itself does.
 */
export function importSecret(token: Token, secret: Uint8Array): Handle {
  const value = Buffer.alloc(Math.max(HMAC_BLOCK_BYTES, secret.length));
  value.set(secret);
  try {
    return createSecret(token, CKK.GENERIC_SECRET, value);
  } finally {
    wipe(value);
  }
}

/** Creates a session object of a triple DES key. */
export const importDes3 = (token: Token, key: Uint8Array): Handle =>
  createSecret(token, CKK.DES3, asBuffer(key), [CKA.ENCRYPT, CKA.DECRYPT]);

function createSecret(
  token: Token,
  type: number,
  value: Buffer,
  uses: readonly number[] = [],
): Handle {
  return token.create([
    { type: CKA.CLASS, value: CKO.SECRET_KEY },
    { type: CKA.KEY_TYPE, value: type },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.SENSITIVE, value: true },
    { type: CKA.EXTRACTABLE, value: false },
    { type: CKA.SIGN, value: true },
    { type: CKA.VERIFY, value: true },
    ...uses.map((use) => ({ type: use, value: true })),
    { type: CKA.VALUE, value },
  ]);
}
