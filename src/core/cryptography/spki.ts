// Reads a SubjectPublicKeyInfo in DER (RFC 5280) as OpenSSL writes it.
import { createHash, createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { asBuffer } from '../bytes.js';
import { valueStart } from './der.js';
import { curveNamed, type Curve } from './curves.js';
import { tryOr } from '../fallback.js';
import { setOfSpki } from './post-quantum.js';
import type { EcSpec, PairSpec } from '../vault.js';

/**
 * Extracts the content of the BIT STRING: the point of an EC key, or the 32 bytes of an Ed25519
 * key.
 */
export function extractPublicKeyBits(spki: Uint8Array): Buffer {
  const outer = valueStart(spki, 0);
  const algorithm = valueStart(spki, outer);
  const bits = algorithm + (spki[algorithm - 1] ?? 0);
  // skip the count of unused bits
  return asBuffer(spki).subarray(valueStart(spki, bits) + 1);
}

/** The SHA-1 of the public key's bits (RFC 5280, 4.2.1.2). */
export const computeKeyIdentifier = (spki: Uint8Array): Buffer =>
  createHash('sha1').update(extractPublicKeyBits(spki)).digest();

/** @throws OpenSSL's error if the key is invalid */
export const importPublicKey = (spki: Uint8Array): KeyObject =>
  createPublicKey({ key: asBuffer(spki), format: 'der', type: 'spki' });

/**
 * Call this before reading the details of a user's public key: for the point at infinity,
 * `asymmetricKeyDetails` aborts the process.
 * @throws OpenSSL's error for that point
 */
export function checkPoint(key: KeyObject): KeyObject {
  if (key.asymmetricKeyType === 'ec') key.export({ format: 'der', type: 'spki' });
  return key;
}

/** Parses a public key. Returns undefined for anything else. */
export function parsePublicKey(spki: Uint8Array): KeyObject | undefined {
  return tryOr(() => checkPoint(importPublicKey(spki)), undefined);
}

/** Modulus and public exponent of an RSA key, big-endian. */
export function extractRsaParts(spki: Uint8Array): { readonly n: Buffer; readonly e: Buffer } {
  const key = importPublicKey(spki);
  const { n = '', e = '' } = key.export({ format: 'jwk' });
  return { n: Buffer.from(n, 'base64url'), e: Buffer.from(e, 'base64url') };
}

/**
 * Derives the SubjectPublicKeyInfo from a private key in DER PKCS #8.
 * @throws OpenSSL's error if the key is invalid
 */
export function deriveSpki(pkcs8: Uint8Array): Buffer {
  const key = createPrivateKey({ key: asBuffer(pkcs8), format: 'der', type: 'pkcs8' });
  return createPublicKey(key).export({ format: 'der', type: 'spki' });
}

/** The curves of the key pairs that vaults can hold. */
export const EC_CURVES: Readonly<Record<EcSpec, Curve>> = {
  ECC_NIST_P256: 'secp256r1',
  ECC_NIST_P384: 'secp384r1',
  ECC_NIST_P521: 'secp521r1',
  ECC_SECG_P256K1: 'secp256k1',
  ECC_NIST_EDWARDS25519: 'ed25519',
};
const RSA_SPECS = new Map<number | undefined, PairSpec>([
  [2_048, 'RSA_2048'],
  [3_072, 'RSA_3072'],
  [4_096, 'RSA_4096'],
]);

/**
 * Determines the key spec of a public key. Returns undefined if vaults do not support it or it is
 * not a key.
 */
export function detectPairSpec(spki: Uint8Array): PairSpec | undefined {
  const set = setOfSpki(spki);
  if (set) return set;
  const key = parsePublicKey(spki);
  if (!key) return undefined;
  const { modulusLength, namedCurve } = key.asymmetricKeyDetails ?? {};
  if (key.asymmetricKeyType === 'rsa') return RSA_SPECS.get(modulusLength);
  const curve = key.asymmetricKeyType === 'ed25519' ? 'ed25519' : curveNamed(namedCurve);
  const specs = Object.keys(EC_CURVES) as EcSpec[];
  return curve && specs.find((spec) => EC_CURVES[spec] === curve);
}
