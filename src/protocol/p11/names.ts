// The names of PKCS #11 constants, for messages.
import { findCurve } from '../../core/cryptography/curves.js';
import { CKA, CKK, CKM, CKO, CKU } from '../../core/pkcs11.js';

type Constants = Readonly<Record<string, number>>;

/**
 * Creates a function that returns a constant's name, or a string like `CKM_0x1234` for an unknown
 * value.
 */
function createNamer(prefix: string, ...tables: readonly Constants[]): (value: number) => string {
  const entries = tables.flatMap((table) => Object.entries(table));
  const names = new Map(entries.map(([name, value]) => [value, name]));
  return (value) => `${prefix}_${names.get(value) ?? `0x${value.toString(16)}`}`;
}

/** Mechanisms that only SoftHSM2 supports, and common ones that no profile supports. */
const OTHER_MECHANISMS: Constants = {
  MD5_RSA_PKCS: 0x5,
  DSA_KEY_PAIR_GEN: 0x10,
  DSA: 0x11,
  DSA_SHA1: 0x12,
  DSA_SHA224: 0x13,
  DSA_SHA256: 0x14,
  DSA_SHA384: 0x15,
  DSA_SHA512: 0x16,
  SLH_DSA_KEY_PAIR_GEN: 0x2d,
  SLH_DSA: 0x2e,
  HASH_SLH_DSA: 0x34,
  DES_KEY_GEN: 0x120,
  DES_ECB: 0x121,
  DES_CBC: 0x122,
  DES_CBC_PAD: 0x125,
  DES2_KEY_GEN: 0x130,
  MD5: 0x210,
  MD5_HMAC: 0x211,
  RIPEMD160: 0x240,
  DES_ECB_ENCRYPT_DATA: 0x1100,
  DES_CBC_ENCRYPT_DATA: 0x1101,
  DES3_ECB_ENCRYPT_DATA: 0x1102,
  DES3_CBC_ENCRYPT_DATA: 0x1103,
  DSA_PARAMETER_GEN: 0x2000,
  DH_PKCS_PARAMETER_GEN: 0x2001,
  CHACHA20_POLY1305: 0x4021,
};

export const nameMechanism = createNamer('CKM', OTHER_MECHANISMS, CKM);
export const nameAttribute = createNamer('CKA', { PRIME_BITS: 0x133, SUBPRIME_BITS: 0x134 }, CKA);
export const nameClass = createNamer('CKO', CKO);
export const nameKeyType = createNamer('CKK', { MD5_HMAC: 0x27, SLH_DSA: 0x4b }, CKK);
export const nameUser = createNamer('CKU', CKU);
export const nameMgf = createNamer('CKG', {
  MGF1_SHA1: 1,
  MGF1_SHA256: 2,
  MGF1_SHA384: 3,
  MGF1_SHA512: 4,
  MGF1_SHA224: 5,
});
export const nameKdf = createNamer('CKD', {
  NULL: 1,
  SHA1_KDF: 2,
  SHA224_KDF: 5,
  SHA256_KDF: 6,
  SHA384_KDF: 7,
  SHA512_KDF: 8,
});

/** Curves that only SoftHSM2 has, by CKA_EC_PARAMS in hex. */
const OTHER_CURVES: Readonly<Record<string, string>> = {
  '06082a8648ce3d030101': 'secp192r1',
  '06092b2403030208010107': 'brainpoolP256r1',
  '06092b240303020801010b': 'brainpoolP384r1',
  '06092b240303020801010d': 'brainpoolP512r1',
  '06032b656e': 'x25519',
  '130a63757276653235353139': 'x25519',
  '06032b656f': 'x448',
  '13086375727665343438': 'x448',
  '06032b6571': 'ed448',
  '130a65647761726473343438': 'ed448',
};
const NAMED_CURVE_MAX_BYTES = 16;

/** Returns the name of the curve that a CKA_EC_PARAMS value specifies. */
export function nameCurve(parameters: Uint8Array): string {
  if (parameters.length > NAMED_CURVE_MAX_BYTES) return 'explicit parameters';
  const hex = Buffer.from(parameters).toString('hex');
  return findCurve(parameters) ?? OTHER_CURVES[hex] ?? `0x${hex}`;
}
