import { PRE_HASHES } from '../../core/cryptography/pre-hashes.js';
import { CKA, CKM } from '../../core/pkcs11.js';
import { HASHES, HASH_NAMES, type HashName } from '../../core/cryptography/hashes.js';
import type { HsmFields } from '../hsm/frames.js';
import { KEM_ATTRIBUTES } from './attributes.js';
import { CALLS_OF_3_2 } from './calls.js';
import type { P11Parameter } from './mechanism.js';

/** Flags of CK_MECHANISM_INFO (PKCS #11 2.40, 3.4). */
export const CKF_MECHANISM = {
  HW: 0x1,
  ENCRYPT: 0x100,
  DECRYPT: 0x200,
  DIGEST: 0x400,
  SIGN: 0x800,
  VERIFY: 0x2000,
  GENERATE: 0x8000,
  GENERATE_KEY_PAIR: 0x1_0000,
  WRAP: 0x2_0000,
  UNWRAP: 0x4_0000,
  DERIVE: 0x8_0000,
  EC_F_P: 0x10_0000,
  EC_NAMED: 0x80_0000,
  EC_UNCOMPRESSED: 0x100_0000,
  ENCAPSULATE: 0x1000_0000,
  DECAPSULATE: 0x2000_0000,
} as const;

/** The kind of keys that a mechanism uses; `secret`: AES keys and generic secrets. */
export type KeyFamily =
  | 'aes'
  | 'des3'
  | 'rsa'
  | 'ec'
  | 'edwards'
  | 'ml-dsa'
  | 'ml-kem'
  | 'generic-secret'
  | 'secret'
  | 'none';

/** How a mechanism processes multi-part input. */
export type Pieces =
  /** single-part only */
  | 'never'
  /** the data is hashed or goes into a MAC */
  | 'hashed'
  /** block after block */
  | 'blocks'
  /** buffered until the end, because only then can it be authenticated or signed */
  | 'gathered';

export interface MechanismInfo {
  readonly type: number;
  readonly family: KeyFamily;
  /** bits of CKF_MECHANISM */
  readonly flags: number;
  /** key sizes, in the unit that the standard defines for the mechanism */
  readonly min: number;
  readonly max: number;
  /** the kind of its parameter; `bytes`: the IV of AES key wrap, which may only be the default */
  readonly parameter: 'none' | P11Parameter['kind'];
  readonly pieces: Pieces;
  /** the mode for all blocks but the last one, which is padded */
  readonly unpadded?: number;
  /** the hash of the data, or of the MAC */
  readonly hash?: HashName | undefined;
  /** the HSM's name for this mechanism when it wraps keys */
  readonly wraps?: HsmFields<'key-wrap'>['mechanism']['name'];
  /** the mechanism number that the HSM uses, if it differs */
  readonly hsmType?: number;
}

const {
  HW,
  ENCRYPT,
  DECRYPT,
  DIGEST,
  SIGN,
  VERIFY,
  GENERATE,
  GENERATE_KEY_PAIR,
  WRAP,
  UNWRAP,
  DERIVE,
  EC_F_P,
  EC_NAMED,
  EC_UNCOMPRESSED,
  ENCAPSULATE,
  DECAPSULATE,
} = CKF_MECHANISM;
const CIPHER = ENCRYPT | DECRYPT;
const SIGNS = SIGN | VERIFY;
const WRAPS = WRAP | UNWRAP;
const CURVE = EC_F_P | EC_NAMED | EC_UNCOMPRESSED;
const RSA = { family: 'rsa', min: 2_048, max: 4_096 } as const;
const EC = { family: 'ec', min: 224, max: 521 } as const;
const EDWARDS = { family: 'edwards', min: 255, max: 255 } as const;
/** the sizes are those of the public key */
const ML_DSA = { family: 'ml-dsa', min: 1_312, max: 2_592 } as const;
const ML_KEM = { family: 'ml-kem', min: 800, max: 1_568 } as const;
const AES = { family: 'aes', min: 16, max: 32 } as const;
const DES3 = { family: 'des3', min: 24, max: 24 } as const;
const SECRET = { family: 'generic-secret', min: 1, max: 800 } as const;
/**
 * for key generation, the sizes of generic secrets are in bits (PKCS #11 2.40, 2.6.3 of Mechanisms)
 */
const SECRET_BITS = { family: 'generic-secret', min: 8, max: 6_400 } as const;
/** the key from which others are derived */
const BASE = { family: 'secret', min: 1, max: 800 } as const;
const NO_KEY = { family: 'none', min: 0, max: 0 } as const;

type Rest = Partial<Omit<MechanismInfo, 'type' | 'family' | 'flags' | 'min' | 'max'>>;
const one = (
  type: number,
  keys: Pick<MechanismInfo, 'family' | 'min' | 'max'>,
  flags: number,
  rest: Rest = {},
): MechanismInfo => ({
  type,
  ...keys,
  flags: flags | HW,
  parameter: 'none',
  pieces: 'never',
  ...rest,
});

/** Creates one mechanism for each hash. */
const hashed = (
  by: 'digest' | 'rsaPkcs' | 'rsaPss' | 'ecdsa' | 'hmac' | 'hmacGeneral',
  keys: Pick<MechanismInfo, 'family' | 'min' | 'max'>,
  flags: number,
  parameter: MechanismInfo['parameter'] = 'none',
): readonly MechanismInfo[] =>
  HASH_NAMES.map((hash) =>
    one(HASHES[hash][by], keys, flags, { parameter, pieces: 'hashed', hash }),
  );

/** Creates the mechanisms that are aliases for one kind of AES key wrap. */
const keyWrap = (
  wraps: NonNullable<MechanismInfo['wraps']>,
  ...types: readonly number[]
): readonly MechanismInfo[] =>
  types.map((type) => one(type, AES, WRAPS, { parameter: 'bytes', wraps }));

const CBC = { pieces: 'blocks', parameter: 'iv' } as const;
const GCM = { pieces: 'gathered', parameter: 'gcm' } as const;

/** All mechanisms that applications can use. */
const ALL: readonly MechanismInfo[] = [
  one(CKM.RSA_PKCS_KEY_PAIR_GEN, RSA, GENERATE_KEY_PAIR),
  // the token generates primes according to FIPS 186-4, B.3.6, which has the same conditions as
  // X9.31
  one(CKM.RSA_X9_31_KEY_PAIR_GEN, RSA, GENERATE_KEY_PAIR),
  one(CKM.RSA_PKCS, RSA, CIPHER | SIGNS | WRAPS, { wraps: 'rsa-pkcs' }),
  one(CKM.RSA_X_509, RSA, CIPHER | SIGNS),
  one(CKM.RSA_PKCS_OAEP, RSA, CIPHER | WRAPS, { parameter: 'oaep', wraps: 'rsa-oaep' }),
  one(CKM.RSA_AES_KEY_WRAP, RSA, WRAPS, { parameter: 'rsa-aes', wraps: 'rsa-aes' }),
  one(CKM.RSA_PKCS_PSS, RSA, SIGNS, { parameter: 'pss' }),
  ...hashed('rsaPkcs', RSA, SIGNS),
  ...hashed('rsaPss', RSA, SIGNS, 'pss'),
  one(CKM.EC_KEY_PAIR_GEN, EC, GENERATE_KEY_PAIR | CURVE),
  one(CKM.ECDSA, EC, SIGNS | CURVE),
  ...hashed('ecdsa', EC, SIGNS | CURVE),
  one(CKM.ECDH1_DERIVE, EC, DERIVE | CURVE, { parameter: 'ecdh' }),
  // the cofactor of all these curves is 1
  one(CKM.ECDH1_COFACTOR_DERIVE, EC, DERIVE | CURVE, { parameter: 'ecdh' }),
  one(CKM.EC_EDWARDS_KEY_PAIR_GEN, EDWARDS, GENERATE_KEY_PAIR),
  one(CKM.EDDSA, EDWARDS, SIGNS, { pieces: 'gathered', parameter: 'eddsa' }),
  one(CKM.CLOUDHSM_EDDSA, EDWARDS, SIGNS, { parameter: 'eddsa', hsmType: CKM.EDDSA }),
  one(CKM.ML_DSA_KEY_PAIR_GEN, ML_DSA, GENERATE_KEY_PAIR),
  one(CKM.ML_DSA, ML_DSA, SIGNS, { pieces: 'hashed', parameter: 'sign-context' }),
  one(CKM.HASH_ML_DSA, ML_DSA, SIGNS, { parameter: 'sign-context' }),
  ...PRE_HASHES.map(({ type }) =>
    one(type, ML_DSA, SIGNS, { pieces: 'hashed', parameter: 'sign-context' }),
  ),
  one(CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN, ML_DSA, GENERATE_KEY_PAIR),
  one(CKM.CLOUDHSM_ML_DSA, ML_DSA, SIGNS, { pieces: 'hashed' }),
  // an HSM's CKM_ML_DSA takes μ, not the message
  one(CKM.CLOUDHSM_EXT_MU_ML_DSA, ML_DSA, SIGNS, { hsmType: CKM.ML_DSA }),
  one(CKM.ML_KEM_KEY_PAIR_GEN, ML_KEM, GENERATE_KEY_PAIR),
  one(CKM.ML_KEM, ML_KEM, ENCAPSULATE | DECAPSULATE),
  one(CKM.GENERIC_SECRET_KEY_GEN, SECRET_BITS, GENERATE),
  one(CKM.AES_KEY_GEN, AES, GENERATE),
  one(CKM.AES_ECB, AES, CIPHER, { pieces: 'blocks' }),
  one(CKM.AES_CBC, AES, CIPHER, CBC),
  one(CKM.AES_CBC_PAD, AES, CIPHER, { ...CBC, unpadded: CKM.AES_CBC }),
  one(CKM.AES_CTR, AES, CIPHER, { pieces: 'blocks', parameter: 'ctr' }),
  one(CKM.AES_GCM, AES, CIPHER | WRAPS, { ...GCM, wraps: 'aes-gcm' }),
  one(CKM.CLOUDHSM_AES_GCM, AES, CIPHER | WRAPS, { ...GCM, wraps: 'cloudhsm-aes-gcm' }),
  one(CKM.AES_CMAC, AES, SIGNS, { pieces: 'hashed' }),
  one(CKM.AES_CMAC_GENERAL, AES, SIGNS, { pieces: 'hashed', parameter: 'length' }),
  one(CKM.DES3_KEY_GEN, DES3, GENERATE),
  one(CKM.DES3_ECB, DES3, CIPHER, { pieces: 'blocks' }),
  one(CKM.DES3_CBC, DES3, CIPHER, CBC),
  one(CKM.DES3_CBC_PAD, DES3, CIPHER, { ...CBC, unpadded: CKM.DES3_CBC }),
  one(CKM.DES3_CMAC, DES3, SIGNS, { pieces: 'hashed' }),
  ...keyWrap('aes-no-pad', CKM.AES_KEY_WRAP, CKM.CLOUDHSM_AES_KEY_WRAP_NO_PAD),
  ...keyWrap(
    'aes-zero-pad',
    CKM.AES_KEY_WRAP_PAD,
    CKM.AES_KEY_WRAP_KWP,
    CKM.CLOUDHSM_AES_KEY_WRAP_ZERO_PAD,
  ),
  ...keyWrap('aes-pkcs5-pad', CKM.AES_KEY_WRAP_PKCS7, CKM.CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD),
  one(CKM.SP800_108_COUNTER_KDF, BASE, DERIVE, { parameter: 'kdf' }),
  one(CKM.CLOUDHSM_SP800_108_COUNTER_KDF, BASE, DERIVE, { parameter: 'kdf' }),
  one(CKM.HKDF_DERIVE, BASE, DERIVE, { parameter: 'hkdf' }),
  one(CKM.HKDF_DATA, BASE, DERIVE, { parameter: 'hkdf' }),
  ...hashed('digest', NO_KEY, DIGEST),
  ...hashed('hmac', SECRET, SIGNS),
  ...hashed('hmacGeneral', SECRET, SIGNS, 'length'),
];

/** The block size of a cipher or of its MAC, in bytes. */
export const blockBytes = ({ family }: MechanismInfo): number => (family === 'des3' ? 8 : 16);

export const MECHANISMS: ReadonlyMap<number, MechanismInfo> = new Map(
  ALL.map((info) => [info.type, info]),
);

/**
 * Mechanisms that AWS's client SDK 5 does not support (AWS CloudHSM User Guide, "Supported
 * mechanisms").
 */
const NOT_IN_CLOUDHSM: ReadonlySet<number> = new Set([
  CKM.AES_CMAC_GENERAL,
  CKM.DES3_CMAC,
  CKM.EC_EDWARDS_KEY_PAIR_GEN,
  CKM.EDDSA,
  CKM.ECDH1_COFACTOR_DERIVE,
  CKM.AES_KEY_WRAP_KWP,
  CKM.AES_KEY_WRAP_PKCS7,
  CKM.SP800_108_COUNTER_KDF,
  CKM.HKDF_DERIVE,
  CKM.HKDF_DATA,
  ...HASH_NAMES.map((hash) => HASHES[hash].hmacGeneral),
  CKM.ML_KEM_KEY_PAIR_GEN,
  CKM.ML_KEM,
  // CloudHSM uses its own numbers for ML-DSA
  CKM.ML_DSA_KEY_PAIR_GEN,
  CKM.ML_DSA,
  CKM.HASH_ML_DSA,
  ...PRE_HASHES.map(({ type }) => type),
]);

export type Profile = 'pkcs11' | 'cloudhsm' | 'softhsm';

/** Whether a mechanism that the HSMs support is available in this profile. */
export const isInProfile = (profile: Profile, type: number): boolean =>
  profile !== 'cloudhsm' || !NOT_IN_CLOUDHSM.has(type);

/**
 * The maximum data size that CloudHSM processes in one operation, in bytes (User Guide, "Maximum
 * data size for each mechanism").
 */
const CLOUDHSM_DATA_MAX: ReadonlyMap<number, number> = new Map([
  [CKM.SHA_1_HMAC, 16_288],
  [CKM.SHA224_HMAC, 16_256],
  [CKM.SHA256_HMAC, 16_288],
  [CKM.SHA384_HMAC, 16_224],
  [CKM.SHA512_HMAC, 16_224],
  [CKM.AES_CBC, 16_272],
  [CKM.DES3_CBC, 16_280],
  [CKM.AES_GCM, 16_224],
  [CKM.CLOUDHSM_AES_GCM, 16_224],
  [CKM.CLOUDHSM_EDDSA, 16_000],
]);

/** The profile's limit on the data of one operation; undefined if the profile adds no limit. */
export function dataMaxIn(
  profile: Profile,
  { type, family, hash }: MechanismInfo,
): number | undefined {
  // data that is hashed first has no limit
  const isHashed = hash !== undefined && family !== 'generic-secret';
  return profile === 'cloudhsm' && !isHashed ? CLOUDHSM_DATA_MAX.get(type) : undefined;
}

/** Calls that AWS's client SDK 5 does not support (User Guide, "Supported API operations"). */
export const CALLS_NOT_IN_CLOUDHSM: ReadonlySet<string> = new Set([
  'C_CopyObject',
  'C_DigestKey',
  'C_GetObjectSize',
  'C_LoginUser',
  'C_SeedRandom',
  'C_SessionCancel',
  'C_SetPIN',
  ...Object.keys(CALLS_OF_3_2),
]);

/** The attributes of PKCS #11 3.0 and 3.2 that no object has on CloudHSM. */
export const ATTRIBUTES_NOT_IN_CLOUDHSM: ReadonlySet<number> = new Set([
  CKA.UNIQUE_ID,
  ...KEM_ATTRIBUTES,
]);

/**
 * Whether clusters in FIPS mode can have keys for a mechanism (src/hsm/authority/key-authority.ts).
 */
export const isInFips = ({ family }: MechanismInfo): boolean =>
  family !== 'des3' && family !== 'edwards';

/** The mechanisms of a profile that the client's protocol version supports. */
export const mechanismsFor = (
  profile: Profile,
  carried: ReadonlySet<number>,
): readonly MechanismInfo[] =>
  ALL.filter(({ type }) => carried.has(type) && isInProfile(profile, type));
