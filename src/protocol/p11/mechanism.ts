import { PRE_HASHES } from '../../core/cryptography/pre-hashes.js';
import { CKM } from '../../core/pkcs11.js';
import {
  findParameterKind,
  readParameter,
  type P11Parameter,
  type ParameterKind,
  type StockParameter,
} from './parameter.js';
import { P11_DIALECT, type P11Reader, type P11Version, type StockVersion } from './wire.js';

export type { KdfInput, OwnParameter, P11Parameter, StockParameter } from './parameter.js';

/** CK_MECHANISM. */
export interface P11Mechanism {
  readonly type: number;
  readonly parameter?: P11Parameter | undefined;
}

type StockKind = StockParameter['kind'];

/** Mechanisms whose parameter the protocol encodes. */
const WITH_PARAMETERS: Readonly<Record<StockKind, readonly number[]>> = {
  pss: [
    CKM.RSA_PKCS_PSS,
    CKM.SHA1_RSA_PKCS_PSS,
    CKM.SHA224_RSA_PKCS_PSS,
    CKM.SHA256_RSA_PKCS_PSS,
    CKM.SHA384_RSA_PKCS_PSS,
    CKM.SHA512_RSA_PKCS_PSS,
  ],
  oaep: [CKM.RSA_PKCS_OAEP],
  ecdh: [CKM.ECDH1_DERIVE],
  iv: [
    CKM.AES_CBC,
    CKM.AES_CBC_PAD,
    CKM.AES_CTS,
    CKM.AES_OFB,
    CKM.AES_CFB64,
    CKM.AES_CFB8,
    CKM.AES_CFB128,
    CKM.AES_CFB1,
    CKM.DES3_CBC,
    CKM.DES3_CBC_PAD,
    0x122, // DES_CBC
    0x125, // DES_CBC_PAD
    0x150, // DES_OFB64
    0x152, // DES_CFB64
    0x153, // DES_CFB8
  ],
  ctr: [CKM.AES_CTR],
  gcm: [CKM.AES_GCM],
  length: [
    CKM.SHA_1_HMAC_GENERAL,
    CKM.SHA224_HMAC_GENERAL,
    CKM.SHA256_HMAC_GENERAL,
    CKM.SHA384_HMAC_GENERAL,
    CKM.SHA512_HMAC_GENERAL,
    CKM.AES_MAC_GENERAL,
    CKM.AES_CMAC_GENERAL,
    0x4a, // SHA512_224_HMAC_GENERAL
    0x4e, // SHA512_256_HMAC_GENERAL
    0x135, // DES3_MAC_GENERAL
    0x137, // DES3_CMAC_GENERAL
  ],
  bytes: [CKM.DH_PKCS_DERIVE],
};

/** The kind of parameter for each mechanism, in p11-kit's own protocol versions. */
export const PARAMETER_KINDS: ReadonlyMap<number, StockKind> = new Map(
  (Object.keys(WITH_PARAMETERS) as StockKind[]).flatMap((kind) =>
    WITH_PARAMETERS[kind].map((type) => [type, kind]),
  ),
);

/** The parameters that only Keyspan's dialect can carry. */
const OWN_PARAMETERS: readonly (readonly [number, ParameterKind])[] = [
  [CKM.ECDH1_COFACTOR_DERIVE, 'ecdh'],
  [CKM.RSA_AES_KEY_WRAP, 'rsa-aes'],
  [CKM.EDDSA, 'eddsa'],
  [CKM.ML_DSA, 'sign-context'],
  [CKM.HASH_ML_DSA, 'sign-context'],
  ...PRE_HASHES.map(({ type }) => [type, 'sign-context'] as const),
  [0x1100, 'data'], // DES_ECB_ENCRYPT_DATA
  [0x1101, 'des-cbc-data'], // DES_CBC_ENCRYPT_DATA
  [0x1102, 'data'], // DES3_ECB_ENCRYPT_DATA
  [0x1103, 'des-cbc-data'], // DES3_CBC_ENCRYPT_DATA
  [CKM.AES_ECB_ENCRYPT_DATA, 'data'],
  [CKM.AES_CBC_ENCRYPT_DATA, 'aes-cbc-data'],
  [CKM.CONCATENATE_BASE_AND_DATA, 'data'],
  [CKM.CONCATENATE_DATA_AND_BASE, 'data'],
  [0x3ac, 'kdf'], // SP800_108_COUNTER_KDF
  [0x402a, 'hkdf'], // HKDF_DERIVE
  [0x402b, 'hkdf'], // HKDF_DATA
  [0x8000_1057, 'eddsa'], // CLOUDHSM_EDDSA
  [0x8000_1087, 'gcm'], // CLOUDHSM_AES_GCM
  [0x8000_0001, 'kdf'], // SP800_108_COUNTER_KDF of CloudHSM
];

/** The kinds of all parameters that are not plain bytes, as Keyspan's module sends them. */
export const MECHANISM_PARAMETERS: ReadonlyMap<number, ParameterKind> = new Map([
  ...PARAMETER_KINDS,
  ...OWN_PARAMETERS,
]);

/** A NULL mechanism, with which C_SignInit and similar calls cancel the active operation. */
export const NULL_MECHANISM = 0xffff_ffff;

const VENDOR_DEFINED = 0x8000_0000;
const UNREAD_BY_SOFTHSM: readonly ParameterKind[] = ['eddsa', 'sign-context', 'kdf', 'hkdf'];

/**
 * Whether SoftHSM2 never reads the parameter of this mechanism. Its applications may then pass
 * anything there, so the `softhsm` profile must not follow the parameter's pointers either.
 */
export const isIgnoredBySoftHsm = (type: number, kind: ParameterKind): boolean =>
  type >= VENDOR_DEFINED ||
  type === CKM.ECDH1_COFACTOR_DERIVE ||
  (UNREAD_BY_SOFTHSM.includes(kind) && type !== CKM.ML_DSA);

/** Mechanisms whose parameter is carried as raw bytes, and is known to contain no pointers. */
const PLAIN: ReadonlySet<number> = new Set([
  CKM.AES_KEY_WRAP,
  CKM.AES_KEY_WRAP_PAD,
  CKM.CONCATENATE_BASE_AND_KEY,
]);

/** The kind of parameter that an HSM passes on to SoftHSM2 with this mechanism, if any. */
export function findSoftHsmParameter(type: number): ParameterKind | undefined {
  const kind = PLAIN.has(type) ? 'bytes' : MECHANISM_PARAMETERS.get(type);
  return kind && isIgnoredBySoftHsm(type, kind) ? undefined : kind;
}

/**
 * Whether a mechanism is vendor-defined. Its encoding in p11-kit's versions is unknown, so the rest
 * of the body cannot be decoded.
 */
export function isOpaque({ type }: P11Mechanism): boolean {
  return type >= VENDOR_DEFINED;
}

/**
 * Reads a mechanism (`M`), or `null` for a NULL pointer. The encoding depends on the client's
 * version. Before version 2, a mechanism without a parameter is followed by an absent byte array.
 * In Keyspan's dialect, the parameter starts with its kind.
 * @throws P11WireError
 */
export function readMechanism(reader: P11Reader, version: P11Version): P11Mechanism | null {
  const type = reader.u32();
  if (type === NULL_MECHANISM) return null;
  if (version === P11_DIALECT) {
    const code = reader.u8();
    return { type, parameter: code ? readParameter(reader, findParameterKind(code)) : undefined };
  }
  if (type >= VENDOR_DEFINED) return { type, parameter: undefined };
  const kind = PARAMETER_KINDS.get(type);
  if (version >= 2) {
    const has = kind !== undefined && reader.u8() !== 0;
    return { type, parameter: has ? readParameter(reader, kind) : undefined };
  }
  if (kind !== undefined) return { type, parameter: readParameter(reader, kind) };
  const bytes = reader.array();
  return { type, parameter: bytes === null ? undefined : { kind: 'bytes', bytes } };
}

/**
 * The value `P` in C_DeriveKey2's reply: whether the mechanism had a parameter; `null` for
 * mechanisms without one.
 */
export function updatedParameter({ type, parameter }: P11Mechanism): boolean | null {
  return PARAMETER_KINDS.has(type) ? parameter !== undefined : null;
}

/** Mechanisms that p11-kit supports up to 0.24.1. */
const FIRST_MECHANISMS: readonly number[] = [
  // RSA, with OAEP (9) and PSS (d)
  [0x0, 0x1, 0x2, 0x3, 0x5, 0x6, 0x7, 0x8, 0x9, 0xa, 0xb, 0xc, 0xd, 0x40, 0x41, 0x42],
  // DSA, Diffie-Hellman, elliptic curves
  [0x10, 0x11, 0x12, 0x2000, 0x20, 0x2001, 0x30, 0x2002, 0x1040, 0x1041, 0x1042],
  // RC2, RC4, DES, CDMF
  [0x100, 0x101, 0x103, 0x110, 0x111, 0x120, 0x121, 0x123, 0x130, 0x131, 0x132, 0x134],
  [0x140, 0x141, 0x143],
  // CAST, IDEA
  [0x300, 0x301, 0x303, 0x310, 0x311, 0x313, 0x320, 0x321, 0x323, 0x340, 0x341, 0x343],
  // digests and their HMACs: MD2, MD5, SHA-1, RIPEMD-128 and -160, SHA-256, -384 and -512
  [0x200, 0x201, 0x210, 0x211, 0x220, 0x221, 0x230, 0x231, 0x240, 0x241],
  [0x250, 0x251, 0x260, 0x261, 0x270, 0x271],
  // generic secrets, AES: key, ECB, MAC
  [0x350, 0x1080, 0x1081, 0x1083],
].flat();

/** Mechanisms without parameters that 0.25.0 added. */
const LATER_MECHANISMS: readonly number[] = [
  // SHA-224: digest, HMAC, RSA
  [0x255, 0x256, 0x46],
  // SHA-512/224, SHA-512/256, SHA-512/t
  [0x48, 0x49, 0x4b, 0x4c, 0x4d, 0x4f, 0x50, 0x51, 0x52, 0x53],
  // ECDSA with SHA-224 to SHA-512
  [0x1043, 0x1044, 0x1045, 0x1046],
  // CMAC of AES and of triple DES
  [0x108a, 0x138],
  // keys derived by digests
  [0x392, 0x393, 0x394, 0x395, 0x396],
].flat();

const FIRST: ReadonlySet<number> = new Set(FIRST_MECHANISMS);
const ALL: ReadonlySet<number> = new Set([
  ...FIRST_MECHANISMS,
  ...LATER_MECHANISMS,
  ...PARAMETER_KINDS.keys(),
]);

/**
 * The mechanisms that p11-kit's module of this version supports. It rejects all others and removes
 * them from a token's list, so the list should not contain them.
 */
export function getStockMechanisms(version: StockVersion): ReadonlySet<number> {
  return version === 0 ? FIRST : ALL;
}

export const isGcmWithoutData = (mechanism: P11Mechanism | null): boolean =>
  mechanism?.type === CKM.AES_GCM &&
  mechanism.parameter?.kind === 'gcm' &&
  (mechanism.parameter.aad?.length ?? 0) === 0;
