// The mechanisms of signatures and MACs, and how each maps to a mechanism of the token.
import { hash } from 'node:crypto';
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { HASHES, HASH_NAMES, hashNamed, type HashName } from '../../../core/cryptography/hashes.js';
import { CKM } from '../../../core/pkcs11.js';
import { extractRsaParts } from '../../../core/cryptography/spki.js';
import { PARAMS, type Mechanism } from '../cryptoki.js';
import { rawBlock } from './rsa-cipher.js';

/** A mechanism with its parameter, using PKCS #11's constants. */
export interface SignatureMechanism {
  /** a CKM_ number */
  readonly type: number;
  /** the CKM_ number of a hash */
  readonly hash?: number | undefined;
  /** a CKG_ number */
  readonly mgf?: number | undefined;
  /** in bytes */
  readonly saltLength?: number | undefined;
  /** in bytes */
  readonly macLength?: number | undefined;
}

type SignatureKind = 'rsa' | 'pss' | 'ecdsa' | 'eddsa' | 'mac';

interface SignatureRule {
  readonly kind: SignatureKind;
  /** the hash to apply here; for PKCS #1 v1.5 and MACs the token hashes the data itself */
  readonly hash?: HashName | undefined;
  /** the token's mechanism, where it differs */
  readonly tokenType?: number;
  /** the maximum length of a general MAC, whose length the caller chooses */
  readonly macMaxBytes?: number;
}

const invalidParameter = (why?: string): KeyspanError =>
  new KeyspanError('HsmMechanismParamInvalid', why);

const CMAC_BYTES = 16;

const MECHANISMS: ReadonlyMap<number, SignatureRule> = new Map<number, SignatureRule>([
  [CKM.RSA_PKCS, { kind: 'rsa' }],
  [CKM.RSA_X_509, { kind: 'rsa' }],
  [CKM.RSA_PKCS_PSS, { kind: 'pss' }],
  [CKM.ECDSA, { kind: 'ecdsa' }],
  [CKM.EDDSA, { kind: 'eddsa' }],
  [CKM.AES_CMAC, { kind: 'mac' }],
  [CKM.DES3_CMAC, { kind: 'mac' }],
  [CKM.AES_CMAC_GENERAL, { kind: 'mac', tokenType: CKM.AES_CMAC, macMaxBytes: CMAC_BYTES }],
  ...HASH_NAMES.flatMap((name): [number, SignatureRule][] => {
    const { rsaPkcs, rsaPss, ecdsa, hmac, hmacGeneral, bytes } = HASHES[name];
    return [
      [rsaPkcs, { kind: 'rsa' }],
      [rsaPss, { kind: 'pss', hash: name }],
      [ecdsa, { kind: 'ecdsa', hash: name }],
      [hmac, { kind: 'mac' }],
      [hmacGeneral, { kind: 'mac', tokenType: hmac, macMaxBytes: bytes }],
    ];
  }),
]);

/** @throws KeyspanError HsmMechanismInvalid */
export function signatureKind(type: number): SignatureKind {
  return requireRule(type).kind;
}

function requireRule(type: number): SignatureRule {
  const info = MECHANISMS.get(type);
  if (!info) throw new KeyspanError('HsmMechanismInvalid');
  return info;
}

/** Whether a MAC uses an AES key, not a generic secret. */
export const isCmac = (type: number): boolean =>
  type === CKM.AES_CMAC || type === CKM.AES_CMAC_GENERAL;

/** What a mechanism needs to know about the signing key. */
export interface SigningKey {
  /** SubjectPublicKeyInfo of its public key, DER */
  readonly spki?: Uint8Array | undefined;
  /** length of a coordinate of its curve */
  readonly curveBytes?: number | undefined;
}

const NONE = Buffer.alloc(0);

/** The token's input for a signature or its verification. */
export interface SignatureInput {
  readonly mechanism: Mechanism;
  readonly data: Buffer;
  /** the length in bytes to which a MAC is truncated */
  readonly macLength?: number | undefined;
}

/**
 * @throws KeyspanError HsmDataInvalid for data of a length that the mechanism does not allow,
 * HsmMechanismParamInvalid, HsmMechanismInvalid
 */
export function signatureInput(
  mechanism: SignatureMechanism,
  data: Uint8Array,
  key: SigningKey,
): SignatureInput {
  const tokenType = tokenMechanism(mechanism);
  return {
    mechanism: tokenType,
    data: prepareData(mechanism, data, key),
    macLength: mechanism.macLength,
  };
}

/** The data as the token expects it: hashed or truncated where necessary. */
function prepareData(mechanism: SignatureMechanism, data: Uint8Array, key: SigningKey): Buffer {
  const { type } = mechanism;
  const info = requireRule(type);
  const prepared = info.hash ? hash(info.hash, data, 'buffer') : asBuffer(data);
  switch (info.kind) {
    case 'ecdsa':
      if (prepared.length === 0) throw new KeyspanError('HsmDataInvalid', 'the digest is empty');
      // ECDSA uses the leftmost bits (FIPS 186-4, 6.4)
      return prepared.subarray(0, key.curveBytes);
    case 'pss':
      return pssInput(mechanism, prepared, key.spki);
    case 'rsa':
      return rsaInput(type, prepared, key.spki);
    case 'eddsa':
    case 'mac':
      return prepared;
  }
}

function pssInput(
  { hash: digestType, saltLength = 0 }: SignatureMechanism,
  digest: Buffer,
  spki: Uint8Array | undefined,
): Buffer {
  const name = hashNamed(digestType);
  if (!name) throw invalidParameter();
  const { bytes } = HASHES[name];
  const { n } = extractRsaParts(spki ?? NONE);
  // the limit of RFC 8017, 9.1.1; the token would report a general failure
  if (saltLength > n.length - bytes - 2) throw invalidParameter('the salt is too long');
  if (digest.length === bytes) return digest;
  throw new KeyspanError('HsmDataInvalid', 'the data is not a digest of this hash');
}

const PKCS1_OVERHEAD = 11;
/** the modulus size of RSA-2048, the shortest key */
const MODULUS_MIN_BYTES = 256;

function rsaInput(type: number, data: Buffer, spki: Uint8Array | undefined): Buffer {
  const isRaw = type === CKM.RSA_X_509;
  if (!isRaw && type !== CKM.RSA_PKCS) return data;
  // skip reading the modulus, the slowest step here, for data that fits any key, as every
  // DigestInfo does
  if (!isRaw && data.length <= MODULUS_MIN_BYTES - PKCS1_OVERHEAD) return data;
  const { n } = extractRsaParts(spki ?? NONE);
  if (isRaw) return rawBlock(data, n);
  if (data.length <= n.length - PKCS1_OVERHEAD) return data;
  throw new KeyspanError('HsmDataInvalid', 'the data is too long');
}

/**
 * The token's mechanism for a mechanism of PKCS #11.
 * @throws KeyspanError HsmMechanismParamInvalid
 */
export function tokenMechanism(mechanism: SignatureMechanism): Mechanism {
  const { type, hash: digest, mgf, saltLength = 0 } = mechanism;
  const { kind, tokenType, hash: fixedHash } = requireRule(type);
  checkMacLength(mechanism);
  if (kind === 'ecdsa') return { mechanism: CKM.ECDSA };
  if (kind !== 'pss') return { mechanism: tokenType ?? type };
  const name = hashNamed(digest);
  const isHashValid = name !== undefined && (fixedHash === undefined || fixedHash === name);
  // SoftHSM uses one hash for the data and for MGF1
  if (!isHashValid || HASHES[name].mgf !== mgf) throw invalidParameter();
  const parameter = { type: PARAMS.RSA_PSS, hashAlg: digest ?? 0, mgf, saltLen: saltLength };
  return { mechanism: CKM.RSA_PKCS_PSS, parameter };
}

/** Only general MACs may be truncated, and not to less than one byte. */
function checkMacLength({ type, macLength }: SignatureMechanism): void {
  const { kind, tokenType, macMaxBytes } = requireRule(type);
  const isGeneral = kind === 'mac' && tokenType !== undefined;
  if (!isGeneral && macLength === undefined) return;
  if (isGeneral && macLength && macLength <= (macMaxBytes ?? 0)) return;
  throw invalidParameter();
}
