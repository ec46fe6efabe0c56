// The hashes of HashML-DSA (FIPS 204, 5.4). Unlike those in `hashes.ts`, no token computes them.
import { CKM } from '../pkcs11.js';

export interface PreHash {
  /** node:crypto's name */
  readonly name: string;
  readonly bytes: number;
  /** the last arc of its object identifier */
  readonly arc: number;
  /** the mechanism that hashes its input with it */
  readonly type: number;
  /** names it in the parameter of CKM_HASH_ML_DSA; PKCS #11 has no digest mechanism for SHAKE */
  readonly digest?: number;
}

export const PRE_HASHES: readonly PreHash[] = [
  { name: 'sha224', bytes: 28, arc: 4, type: CKM.HASH_ML_DSA_SHA224, digest: CKM.SHA224 },
  { name: 'sha256', bytes: 32, arc: 1, type: CKM.HASH_ML_DSA_SHA256, digest: CKM.SHA256 },
  { name: 'sha384', bytes: 48, arc: 2, type: CKM.HASH_ML_DSA_SHA384, digest: CKM.SHA384 },
  { name: 'sha512', bytes: 64, arc: 3, type: CKM.HASH_ML_DSA_SHA512, digest: CKM.SHA512 },
  { name: 'sha3-224', bytes: 28, arc: 7, type: CKM.HASH_ML_DSA_SHA3_224, digest: CKM.SHA3_224 },
  { name: 'sha3-256', bytes: 32, arc: 8, type: CKM.HASH_ML_DSA_SHA3_256, digest: CKM.SHA3_256 },
  { name: 'sha3-384', bytes: 48, arc: 9, type: CKM.HASH_ML_DSA_SHA3_384, digest: CKM.SHA3_384 },
  { name: 'sha3-512', bytes: 64, arc: 10, type: CKM.HASH_ML_DSA_SHA3_512, digest: CKM.SHA3_512 },
  { name: 'shake128', bytes: 32, arc: 11, type: CKM.HASH_ML_DSA_SHAKE128 },
  { name: 'shake256', bytes: 64, arc: 12, type: CKM.HASH_ML_DSA_SHAKE256 },
];

/** Finds a hash by the CKM_ number of its digest mechanism. */
export const findPreHash = (digest: number | undefined): PreHash | undefined =>
  digest === undefined ? undefined : PRE_HASHES.find((hash) => hash.digest === digest);

/** The tag, the length and the arcs 2.16.840.1.101.3.4.2. */
const OID_PREFIX = Buffer.from('06096086480165030402', 'hex');

/** The object identifier of a hash in DER. */
export const encodeHashOid = ({ arc }: PreHash): Buffer => Buffer.of(...OID_PREFIX, arc);
