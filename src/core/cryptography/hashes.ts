import { CKM } from '../pkcs11.js';

/** The hashes of signatures, MACs and paddings (FIPS 180-4), by node:crypto's names. */
export const HASH_NAMES = ['sha1', 'sha224', 'sha256', 'sha384', 'sha512'] as const;
export type HashName = (typeof HASH_NAMES)[number];

interface HashInfo {
  readonly bytes: number;
  /** the bytes before the digest in a DigestInfo (RFC 8017, 9.2) */
  readonly prefix: Buffer;
  /** the CKG_MGF1_ constant */
  readonly mgf: number;
  /** the CKD_ constant of the key derivation function (ANSI X9.63) */
  readonly kdf: number;
  /** CKM_ numbers of the digest itself and of mechanisms that hash their input with it */
  readonly digest: number;
  readonly rsaPkcs: number;
  readonly rsaPss: number;
  readonly ecdsa: number;
  readonly hmac: number;
  /** a truncated HMAC */
  readonly hmacGeneral: number;
}

const prefix = (hex: string): Buffer => Buffer.from(hex, 'hex');

export const HASHES: Readonly<Record<HashName, HashInfo>> = {
  sha1: {
    bytes: 20,
    prefix: prefix('3021300906052b0e03021a05000414'),
    mgf: 1,
    kdf: 2,
    digest: CKM.SHA_1,
    rsaPkcs: CKM.SHA1_RSA_PKCS,
    rsaPss: CKM.SHA1_RSA_PKCS_PSS,
    ecdsa: CKM.ECDSA_SHA1,
    hmac: CKM.SHA_1_HMAC,
    hmacGeneral: CKM.SHA_1_HMAC_GENERAL,
  },
  sha224: {
    bytes: 28,
    prefix: prefix('302d300d06096086480165030402040500041c'),
    mgf: 5,
    kdf: 5,
    digest: CKM.SHA224,
    rsaPkcs: CKM.SHA224_RSA_PKCS,
    rsaPss: CKM.SHA224_RSA_PKCS_PSS,
    ecdsa: CKM.ECDSA_SHA224,
    hmac: CKM.SHA224_HMAC,
    hmacGeneral: CKM.SHA224_HMAC_GENERAL,
  },
  sha256: {
    bytes: 32,
    prefix: prefix('3031300d060960864801650304020105000420'),
    mgf: 2,
    kdf: 6,
    digest: CKM.SHA256,
    rsaPkcs: CKM.SHA256_RSA_PKCS,
    rsaPss: CKM.SHA256_RSA_PKCS_PSS,
    ecdsa: CKM.ECDSA_SHA256,
    hmac: CKM.SHA256_HMAC,
    hmacGeneral: CKM.SHA256_HMAC_GENERAL,
  },
  sha384: {
    bytes: 48,
    prefix: prefix('3041300d060960864801650304020205000430'),
    mgf: 3,
    kdf: 7,
    digest: CKM.SHA384,
    rsaPkcs: CKM.SHA384_RSA_PKCS,
    rsaPss: CKM.SHA384_RSA_PKCS_PSS,
    ecdsa: CKM.ECDSA_SHA384,
    hmac: CKM.SHA384_HMAC,
    hmacGeneral: CKM.SHA384_HMAC_GENERAL,
  },
  sha512: {
    bytes: 64,
    prefix: prefix('3051300d060960864801650304020305000440'),
    mgf: 4,
    kdf: 8,
    digest: CKM.SHA512,
    rsaPkcs: CKM.SHA512_RSA_PKCS,
    rsaPss: CKM.SHA512_RSA_PKCS_PSS,
    ecdsa: CKM.ECDSA_SHA512,
    hmac: CKM.SHA512_HMAC,
    hmacGeneral: CKM.SHA512_HMAC_GENERAL,
  },
};

const named = (by: 'digest' | 'hmac' | 'mgf' | 'kdf'): ReadonlyMap<number | undefined, HashName> =>
  new Map(HASH_NAMES.map((name) => [HASHES[name][by], name]));
const BY_DIGEST = named('digest');
const BY_HMAC = named('hmac');
const BY_MGF = named('mgf');
const BY_KDF = named('kdf');

/** Finds a hash by the CKM_ number of its digest mechanism. */
export const hashNamed = (digest: number | undefined): HashName | undefined =>
  BY_DIGEST.get(digest);
/** Finds a hash by the CKM_ number of its HMAC. */
export const hashOfHmac = (hmac: number): HashName | undefined => BY_HMAC.get(hmac);
/** Finds the hash that a CKG_MGF1_ function uses. */
export const hashOfMgf = (mgf: number | undefined): HashName | undefined => BY_MGF.get(mgf);
/** Finds the hash that a CKD_ function uses. */
export const hashOfKdf = (kdf: number): HashName | undefined => BY_KDF.get(kdf);

/** Encodes a DigestInfo in DER, which PKCS #1 v1.5 signs. */
export const digestInfo = (hash: HashName, digest: Uint8Array): Buffer =>
  Buffer.concat([HASHES[hash].prefix, digest]);
