// Converts the key values in templates to the formats that HSMs expect.
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { asBuffer, wipe } from '../../core/bytes.js';
import { bitString, octetString, readOctetString, sequence } from '../../core/cryptography/der.js';
import { LIMITS } from '../../core/limits.js';
import { CKA, CKK } from '../../core/pkcs11.js';
import { keysOfPkcs8, type PostQuantumType } from '../../core/cryptography/post-quantum.js';
import { CURVES, type Curve } from '../../core/cryptography/curves.js';
import {
  recoverRsaPrimes,
  type RsaExponents,
  type RsaPrimes,
} from '../../core/cryptography/rsa-primes.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { ObjectClass } from '../../protocol/hsm/objects.js';
import type { KeyType } from '../../protocol/hsm/objects.js';
import { nameAttribute, nameKeyType } from '../../protocol/p11/names.js';
import { LimitFailure } from '../failure.js';
import { fail } from './failure.js';
import {
  isPostQuantum,
  readPostQuantumPrivate,
  readPostQuantumPublic,
} from './post-quantum-keys.js';
import {
  parseCurve,
  checkRsaBits,
  checkSecretLength,
  readSecretType,
  type Consumed,
  type Template,
} from './template.js';

export type Content = HsmFields<'object-create'>['content'];

/** The value of an imported object, without its other attributes. */
export interface ImportedObject {
  readonly content: Content;
  readonly type: KeyType | 'none';
  /** the attributes that `content` covers */
  readonly consumed: Consumed;
}

const base64 = (bytes: Uint8Array): string => asBuffer(bytes).toString('base64url');

/**
 * @throws P11Failure TEMPLATE_INCOMPLETE, TEMPLATE_INCONSISTENT, ATTRIBUTE_VALUE_INVALID (also for
 * an object over the size limit)
 */
export function importedObject(template: Template, kind: ObjectClass): ImportedObject {
  const material = read(template, kind);
  const { length } = material.content.value;
  if (length > LIMITS.p11_object_max_bytes)
    throw new LimitFailure('ATTRIBUTE_VALUE_INVALID', {
      rule: 'attribute-value',
      subject: `the value has ${length} bytes`,
      limit: `the limit is ${LIMITS.p11_object_max_bytes}`,
    });
  return material;
}

function read(template: Template, kind: ObjectClass): ImportedObject {
  switch (kind) {
    case 'secret-key':
      return secretKey(template);
    case 'public-key':
      return publicKey(template);
    case 'private-key':
      return privateKey(template);
    case 'certificate':
      return certificate(template);
    case 'data':
      return {
        content: { kind, value: template.bytes(CKA.VALUE) ?? new Uint8Array(0) },
        type: 'none',
        consumed: new Set([CKA.VALUE]),
      };
  }
}

function secretKey(template: Template): ImportedObject {
  const type = readSecretType(template);
  const value = template.requireBytes(CKA.VALUE);
  template.requireValue(CKA.VALUE_LEN, value.length);
  const lengths = checkSecretLength(type, value.length);
  if (lengths)
    throw new LimitFailure('ATTRIBUTE_VALUE_INVALID', {
      rule: 'key-size',
      subject: `CKA_VALUE has ${value.length} bytes`,
      limit: lengths,
    });
  const content = { kind: 'secret-key', type, value } as const;
  return { content, type, consumed: new Set([CKA.VALUE, CKA.VALUE_LEN]) };
}

/** CKC_X_509 */
const X_509 = 0;

function certificate(template: Template): ImportedObject {
  const type = template.requireNumber(CKA.CERTIFICATE_TYPE);
  if (type !== X_509)
    throw fail('ATTRIBUTE_VALUE_INVALID', 'CKA_CERTIFICATE_TYPE must be CKC_X_509');
  const content = { kind: 'certificate', value: template.requireBytes(CKA.VALUE) } as const;
  return { content, type: 'none', consumed: new Set([CKA.VALUE]) };
}

const RSA_PUBLIC = [CKA.MODULUS, CKA.MODULUS_BITS, CKA.PUBLIC_EXPONENT] as const;
const EC_PUBLIC = [CKA.EC_PARAMS, CKA.EC_POINT] as const;

type PairType = 'rsa' | 'ec' | PostQuantumType;

function pairType(template: Template): PairType {
  const type = template.requireNumber(CKA.KEY_TYPE);
  if (type === CKK.RSA) return 'rsa';
  if (type === CKK.EC || type === CKK.EC_EDWARDS) return 'ec';
  if (type === CKK.ML_DSA) return 'ml-dsa';
  if (type === CKK.ML_KEM) return 'ml-kem';
  throw fail('ATTRIBUTE_VALUE_INVALID', `${nameKeyType(type)} keys are not supported`);
}

/** The HSM compares it with the key, because only an HSM can expand a post-quantum seed. */
function readPublicKeyInfo(template: Template): Pick<Content, 'publicKeyInfo'> {
  const publicKeyInfo = template.bytes(CKA.PUBLIC_KEY_INFO);
  return publicKeyInfo?.length ? { publicKeyInfo } : {};
}

function publicKey(template: Template): ImportedObject {
  const type = pairType(template);
  const own = isPostQuantum(type) ? [CKA.PARAMETER_SET, CKA.VALUE] : [...RSA_PUBLIC, ...EC_PUBLIC];
  const consumed = new Set<number>([...own, CKA.PUBLIC_KEY_INFO]);
  const value = PUBLIC_KEYS[type](template);
  return { content: { kind: 'public-key', value, ...readPublicKeyInfo(template) }, type, consumed };
}

/** Encodes the public key of a template as SubjectPublicKeyInfo. */
const PUBLIC_KEYS: Readonly<Record<PairType, (template: Template) => Buffer>> = {
  rsa: rsaPublic,
  ec: ecPublic,
  'ml-dsa': (template) => readPostQuantumPublic(template, 'ml-dsa'),
  'ml-kem': (template) => readPostQuantumPublic(template, 'ml-kem'),
};

export function countModulusBits(modulus: Uint8Array): number {
  const start = modulus.findIndex((byte) => byte !== 0);
  return start < 0 ? 0 : 8 * (modulus.length - start) + 24 - Math.clz32(modulus[start] ?? 0);
}

/** The HSM checks the size too, but cannot say what is wrong in the template's terms. */
function readModulus(template: Template): Uint8Array {
  const modulus = template.requireBytes(CKA.MODULUS);
  const bits = countModulusBits(modulus);
  const sizes = checkRsaBits(bits);
  if (sizes)
    throw new LimitFailure('ATTRIBUTE_VALUE_INVALID', {
      rule: 'key-size',
      subject: `CKA_MODULUS has ${bits} bits`,
      limit: sizes,
    });
  return modulus;
}

/** No part is longer than the modulus, and computing with a huge one would stall the daemon. */
function readRsaPart(template: Template, type: number): Uint8Array {
  const part = template.requireBytes(type);
  if (countModulusBits(part) <= countModulusBits(readModulus(template))) return part;
  throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(type)} is longer than CKA_MODULUS`);
}

function rsaPublic(template: Template): Buffer {
  const n = base64(readModulus(template));
  const e = base64(readRsaPart(template, CKA.PUBLIC_EXPONENT));
  return exported(() => createPublicKey({ format: 'jwk', key: { kty: 'RSA', n, e } }).export(SPKI));
}

const SPKI = { format: 'der', type: 'spki' } as const;
const PKCS8 = { format: 'der', type: 'pkcs8' } as const;

/** @throws P11Failure ATTRIBUTE_VALUE_INVALID */
function exported(make: () => Buffer): Buffer {
  try {
    return make();
  } catch {
    // no cause, because it might reveal the key
    throw fail('ATTRIBUTE_VALUE_INVALID', 'the attributes do not form a valid key');
  }
}

function ecPublic(template: Template): Buffer {
  const curve = parseCurve(template.requireBytes(CKA.EC_PARAMS));
  const point = rawPoint(template.requireBytes(CKA.EC_POINT), curve);
  const prefix = curve === 'ed25519' ? ED25519_ALGORITHM : ecAlgorithm(curve);
  const spki = sequence(prefix, bitString(point));
  return exported(() => createPublicKey({ key: spki, ...SPKI }).export(SPKI));
}

/**
 * CKA_EC_POINT is a DER OCTET STRING, but some applications pass the raw point. That may begin like
 * an OCTET STRING, so its length decides.
 */
function rawPoint(value: Uint8Array, curve: Curve): Uint8Array {
  const { bytes } = CURVES[curve];
  const isRaw = value.length === (curve === 'ed25519' ? bytes : 1 + 2 * bytes);
  return isRaw ? value : (readOctetString(value) ?? value);
}

const EC_PUBLIC_KEY = Buffer.from('06072a8648ce3d0201', 'hex');
const ED25519_ALGORITHM = Buffer.from('300506032b6570', 'hex');

const ecAlgorithm = (curve: Curve): Buffer => sequence(EC_PUBLIC_KEY, CURVES[curve].parameters);

const RSA_PRIVATE = [
  ['d', CKA.PRIVATE_EXPONENT],
  ['p', CKA.PRIME_1],
  ['q', CKA.PRIME_2],
  ['dp', CKA.EXPONENT_1],
  ['dq', CKA.EXPONENT_2],
  ['qi', CKA.COEFFICIENT],
] as const;

function privateKey(template: Template): ImportedObject {
  const type = pairType(template);
  const value = PRIVATE_KEYS[type](template);
  const consumed = new Set<number>([
    CKA.VALUE,
    ...(isPostQuantum(type) ? [CKA.PARAMETER_SET, CKA.SEED] : []),
    ...RSA_PUBLIC,
    ...EC_PUBLIC,
    CKA.PUBLIC_KEY_INFO,
    ...RSA_PRIVATE.map(([, one]) => one),
  ]);
  return {
    content: { kind: 'private-key', value, ...readPublicKeyInfo(template) },
    type,
    consumed,
  };
}

/** Encodes the private key of a template as PKCS #8. */
const PRIVATE_KEYS: Readonly<Record<PairType, (template: Template) => Buffer>> = {
  rsa: rsaPrivate,
  ec: ecPrivate,
  'ml-dsa': (template) => readPostQuantumPrivate(template, 'ml-dsa'),
  'ml-kem': (template) => readPostQuantumPrivate(template, 'ml-kem'),
};

const toNumber = (bytes: Uint8Array): bigint => BigInt(`0x${asBuffer(bytes).toString('hex')}`);

function toBase64(number: bigint): string {
  const hex = number.toString(16);
  return base64(Buffer.from(hex.length % 2 === 0 ? hex : `0${hex}`, 'hex'));
}

/** PKCS #11 requires only the modulus and the exponents, but a token needs the primes too. */
function rsaPrivate(template: Template): Buffer {
  const number = (type: number): bigint => toNumber(readRsaPart(template, type));
  const n = toNumber(readModulus(template));
  const exponents = { n, e: number(CKA.PUBLIC_EXPONENT), d: number(CKA.PRIVATE_EXPONENT) };
  const hasPrimes = RSA_PRIVATE.some(([name, type]) => name !== 'd' && template.has(type));
  const primes: Partial<RsaPrimes> | undefined = hasPrimes
    ? Object.fromEntries(RSA_PRIVATE.map(([name, type]) => [name, number(type)]))
    : recoverRsaPrimes(exponents);
  const parts = { ...primes, ...exponents };
  if (!isConsistent(parts))
    throw fail('ATTRIBUTE_VALUE_INVALID', 'the parts of the RSA key do not match each other');
  const encoded = Object.entries(parts).map(([name, part]) => [name, toBase64(part)] as const);
  const key = { kty: 'RSA', ...Object.fromEntries(encoded) };
  return exported(() => createPrivateKey({ format: 'jwk', key }).export(PKCS8));
}

/**
 * Whether the components of an RSA key are consistent (RFC 8017, 3.2), which OpenSSL does not
 * check.
 */
function isConsistent({ n, e, d, p, q, dp, dq, qi }: RsaExponents & Partial<RsaPrimes>): boolean {
  if (!p || !q || !qi || p < 3n || q < 3n || p * q !== n) return false;
  return (
    (d * e) % (p - 1n) === 1n &&
    (d * e) % (q - 1n) === 1n &&
    dp === d % (p - 1n) &&
    dq === d % (q - 1n) &&
    (qi * q) % p === 1n
  );
}

const VERSION_0 = Buffer.from('020100', 'hex');
const VERSION_1 = Buffer.from('020101', 'hex');

/** Needs only the private value, because OpenSSL computes the public point. */
function ecPrivate(template: Template): Buffer {
  const curve = parseCurve(template.requireBytes(CKA.EC_PARAMS));
  const value = template.requireBytes(CKA.VALUE);
  const isEdwards = curve === 'ed25519';
  const algorithm = isEdwards ? ED25519_ALGORITHM : ecAlgorithm(curve);
  const inner = isEdwards ? octetString(value) : sequence(VERSION_1, octetString(value));
  const pkcs8 = sequence(VERSION_0, algorithm, octetString(inner));
  try {
    return exported(() => createPrivateKey({ key: pkcs8, ...PKCS8 }).export(PKCS8));
  } finally {
    wipe(pkcs8, inner);
  }
}

/** Splits a key value that an HSM revealed into its sensitive attributes. */
export function splitSecretAttributes(
  type: KeyType,
  value: Uint8Array,
): ReadonlyMap<number, Uint8Array> {
  if (isPostQuantum(type)) {
    const { seed, expanded } = keysOfPkcs8(value) ?? {};
    const parts = new Map<number, Uint8Array>(expanded && [[CKA.VALUE, expanded]]);
    return seed ? parts.set(CKA.SEED, seed) : parts;
  }
  if (type !== 'rsa' && type !== 'ec') return new Map([[CKA.VALUE, value]]);
  const key = createPrivateKey({ key: asBuffer(value), ...PKCS8 });
  if (type === 'ec') return new Map([[CKA.VALUE, key.export({ format: 'raw-private' })]]);
  const jwk = key.export({ format: 'jwk' }) as Readonly<Record<string, string | undefined>>;
  const part = (name: string): Buffer => Buffer.from(jwk[name] ?? '', 'base64url');
  return new Map(RSA_PRIVATE.map(([name, one]) => [one, part(name)]));
}
