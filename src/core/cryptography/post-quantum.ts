// ML-DSA (FIPS 204) and ML-KEM (FIPS 203) keys, their encodings, and the message representative
// that ML-DSA signs.
import { createHash, type Hash } from 'node:crypto';
import { bitString, der, octetString, sequence } from './der.js';
import { encodeHashOid, type PreHash } from './pre-hashes.js';

export type MlDsaSet = 'ML_DSA_44' | 'ML_DSA_65' | 'ML_DSA_87';
export type MlKemSet = 'ML_KEM_512' | 'ML_KEM_768' | 'ML_KEM_1024';
/** The parameter sets, named as in KMS. PKCS #11 uses the same names prefixed with `CKP_`. */
export type ParameterSet = MlDsaSet | MlKemSet;

export type PostQuantumType = 'ml-dsa' | 'ml-kem';

interface ParameterSetInfo {
  readonly type: PostQuantumType;
  /** CKP_ number (PKCS #11 3.2) */
  readonly ckp: number;
  /** the seed length in bytes */
  readonly seed: number;
  /** AlgorithmIdentifier in DER */
  readonly algorithm: Buffer;
  /** the bytes that precede the key in a SubjectPublicKeyInfo (RFC 9881, RFC 9935) */
  readonly spki: Buffer;
  /** the length of a SubjectPublicKeyInfo in bytes */
  readonly spkiBytes: number;
  /** the bytes that precede the seed in the seed-only PKCS #8 format of the same RFCs */
  readonly pkcs8: Buffer;
  /** the length of the expanded private key in bytes */
  readonly expanded: number;
  /** the bytes that precede the seed in PKCS #8 that holds both the seed and the expanded key */
  readonly beforeSeed: Buffer;
  /** the bytes that precede the expanded key in that format */
  readonly beforeExpanded: Buffer;
  /** the bytes that precede the expanded key in PKCS #8 without the seed */
  readonly beforeSeedless: Buffer;
}

/** All object identifiers begin with 2.16.840.1.101.3.4. */
const NIST = '60864801650304';
/** the PKCS #8 version field */
const VERSION = Buffer.of(0x02, 0x01, 0x00);
/** the tag of the `seed` choice in a private key */
const SEED = 0x80;

/** @param arcs the last two arcs of the object identifier */
function buildSetInfo(
  type: PostQuantumType,
  arcs: string,
  { ckp, seed, key, expanded }: Readonly<Record<'ckp' | 'seed' | 'key' | 'expanded', number>>,
): ParameterSetInfo {
  const algorithm = sequence(der(0x06, Buffer.from(NIST + arcs, 'hex')));
  const spki = sequence(algorithm, bitString(Buffer.alloc(key)));
  const pkcs8 = sequence(VERSION, algorithm, octetString(der(SEED, Buffer.alloc(seed))));
  const beforeKey = { spki: spki.subarray(0, -key), pkcs8: pkcs8.subarray(0, -seed) };
  const last = octetString(Buffer.alloc(expanded));
  const keys = sequence(octetString(Buffer.alloc(seed)), last);
  const before = {
    beforeSeed: sequence(VERSION, algorithm, octetString(keys)).subarray(0, -last.length - seed),
    beforeExpanded: last.subarray(0, -expanded),
    beforeSeedless: sequence(VERSION, algorithm, octetString(last)).subarray(0, -expanded),
  };
  return { type, ckp, seed, expanded, algorithm, spkiBytes: spki.length, ...beforeKey, ...before };
}

const SETS: Readonly<Record<ParameterSet, ParameterSetInfo>> = {
  ML_DSA_44: buildSetInfo('ml-dsa', '0311', { ckp: 1, seed: 32, key: 1_312, expanded: 2_560 }),
  ML_DSA_65: buildSetInfo('ml-dsa', '0312', { ckp: 2, seed: 32, key: 1_952, expanded: 4_032 }),
  ML_DSA_87: buildSetInfo('ml-dsa', '0313', { ckp: 3, seed: 32, key: 2_592, expanded: 4_896 }),
  ML_KEM_512: buildSetInfo('ml-kem', '0401', { ckp: 1, seed: 64, key: 800, expanded: 1_632 }),
  ML_KEM_768: buildSetInfo('ml-kem', '0402', { ckp: 2, seed: 64, key: 1_184, expanded: 2_400 }),
  ML_KEM_1024: buildSetInfo('ml-kem', '0403', { ckp: 3, seed: 64, key: 1_568, expanded: 3_168 }),
};
export const PARAMETER_SETS = Object.keys(SETS) as readonly ParameterSet[];

export const typeOfSet = (set: ParameterSet): PostQuantumType => SETS[set].type;
export const getCkp = (set: ParameterSet): number => SETS[set].ckp;
export const seedBytes = (set: ParameterSet): number => SETS[set].seed;
export const isMlDsa = (set: ParameterSet | undefined): set is MlDsaSet =>
  set !== undefined && SETS[set].type === 'ml-dsa';
export const isMlKem = (set: ParameterSet | undefined): set is MlKemSet =>
  set !== undefined && SETS[set].type === 'ml-kem';
export const expandedKeyBytes = (set: ParameterSet): number => SETS[set].expanded;
/**
 * Whether an HSM stores a private key expanded, because it was imported without its seed.
 * @param key `length` is that of the stored secret
 */
export const isSeedless = (key: {
  readonly parameterSet?: ParameterSet | undefined;
  readonly length: number;
}): boolean => key.parameterSet !== undefined && key.length === expandedKeyBytes(key.parameterSet);
/** The standard's name of a parameter set, which CloudHSM uses: `ML-DSA-44`. */
export const nameSet = (set: ParameterSet): string => set.replaceAll('_', '-');
/** The parameter set with this CKP_ number. */
export const findSet = (type: PostQuantumType, ckp: number): ParameterSet | undefined =>
  PARAMETER_SETS.find((set) => typeOfSet(set) === type && getCkp(set) === ckp);

/** Wraps an encoded public key in a DER SubjectPublicKeyInfo. */
export const setSpki = (set: ParameterSet, publicKey: Uint8Array): Buffer =>
  Buffer.concat([SETS[set].spki, publicKey]);

/** Wraps a seed in DER PKCS #8. The caller wipes the result. */
export const seedPkcs8 = (set: ParameterSet, seed: Uint8Array): Buffer =>
  Buffer.concat([SETS[set].pkcs8, seed]);

const begins = (data: Uint8Array, prefix: Buffer): boolean =>
  prefix.equals(data.subarray(0, prefix.length));

/**
 * Finds the parameter set of a DER SubjectPublicKeyInfo. Returns undefined for any other key or
 * data.
 */
export const setOfSpki = (spki: Uint8Array): ParameterSet | undefined =>
  PARAMETER_SETS.find((set) => spki.length === SETS[set].spkiBytes && begins(spki, SETS[set].spki));

/**
 * Extracts the parameter set and seed from a PKCS #8 private key. Returns undefined for any other
 * key or format.
 */
export function seedOfPkcs8(
  pkcs8: Uint8Array,
): { readonly set: ParameterSet; readonly seed: Uint8Array } | undefined {
  for (const set of PARAMETER_SETS) {
    const { pkcs8: prefix, seed: length } = SETS[set];
    if (pkcs8.length !== prefix.length + length || !begins(pkcs8, prefix)) continue;
    return { set, seed: pkcs8.subarray(prefix.length) };
  }
  return undefined;
}

const SIGNATURE_BYTES = { ML_DSA_44: 2_420, ML_DSA_65: 3_309, ML_DSA_87: 4_627 } as const;
export const ML_DSA_SETS = Object.keys(SIGNATURE_BYTES) as readonly MlDsaSet[];
export const signatureBytes = (set: MlDsaSet): number => SIGNATURE_BYTES[set];

const CIPHERTEXT_BYTES = { ML_KEM_512: 768, ML_KEM_768: 1_088, ML_KEM_1024: 1_568 } as const;
export const ciphertextBytes = (set: MlKemSet): number => CIPHERTEXT_BYTES[set];
/** the length of ML-KEM's shared secret */
export const SHARED_SECRET_BYTES = 32;

const shake256 = (): Hash => createHash('shake256', { outputLength: 64 });

/** What a signature covers besides the message. */
export interface SignatureContext {
  /** up to 255 bytes */
  readonly context?: Uint8Array | undefined;
  /** for HashML-DSA, the hash whose digest replaces the message */
  readonly hash?: PreHash | undefined;
}

/** The hash of an encoded ML-DSA public key, which FIPS 204 calls tr. */
export const hashPublicKey = (publicKey: Uint8Array): Buffer =>
  shake256().update(publicKey).digest();

/** Starts the hash that computes the message representative μ (FIPS 204, algorithms 2, 4 and 7). */
export function muHashFromTr(
  tr: Uint8Array,
  { context = new Uint8Array(0), hash }: SignatureContext = {},
): Hash {
  const mu = shake256()
    .update(tr)
    .update(Buffer.of(hash ? 1 : 0, context.length))
    .update(context);
  return hash ? mu.update(encodeHashOid(hash)) : mu;
}

/** The same, for an encoded public key. */
export const muHash = (publicKey: Uint8Array, context?: SignatureContext): Hash =>
  muHashFromTr(hashPublicKey(publicKey), context);

/** An expanded private key, with its seed if that is known. */
export interface ExpandedKey {
  readonly set: ParameterSet;
  readonly seed?: Uint8Array | undefined;
  readonly expanded: Uint8Array;
}

/** Encodes the key in DER PKCS #8, as OpenSSL does. The caller wipes the result. */
export function pkcs8OfKeys({ set, seed, expanded }: ExpandedKey): Buffer {
  const { beforeSeed, beforeExpanded, beforeSeedless } = SETS[set];
  const before = seed ? [beforeSeed, seed, beforeExpanded] : [beforeSeedless];
  return Buffer.concat([...before, expanded]);
}

/** The inverse of `pkcs8OfKeys`. Returns undefined for any other key or format. */
export function keysOfPkcs8(pkcs8: Uint8Array): ExpandedKey | undefined {
  for (const set of PARAMETER_SETS) {
    const { beforeSeed, expanded: length } = SETS[set];
    const hasSeed = begins(pkcs8, beforeSeed);
    const seed = pkcs8.subarray(beforeSeed.length, beforeSeed.length + seedBytes(set));
    const keys = { set, ...(hasSeed && { seed }), expanded: pkcs8.subarray(-length) };
    const whole = pkcs8OfKeys(keys);
    const isSame = whole.equals(pkcs8);
    whole.fill(0);
    if (isSame) return keys;
  }
  return undefined;
}
