import type { DSAInternal } from '@noble/post-quantum/ml-dsa.js';
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import {
  hashPublicKey,
  muHashFromTr,
  signatureBytes,
  type MlDsaSet,
} from '../../../core/cryptography/post-quantum.js';
import { mlDsaModule } from './noble-post-quantum.js';

const MU_BYTES = 64;

/** An expanded key begins with ρ and K, of 32 bytes each, and tr (FIPS 204, algorithm 24). */
const extractTr = (expanded: Uint8Array): Uint8Array => expanded.subarray(64, 128);

/** What is signed: a message, or with `digested` its representative μ. */
export interface MlDsaInput {
  readonly data: Uint8Array;
  readonly digested: boolean;
}

const SIGNERS = { ML_DSA_44: 'ml_dsa44', ML_DSA_65: 'ml_dsa65', ML_DSA_87: 'ml_dsa87' } as const;

/** ML-DSA.Sign_internal and Verify_internal (FIPS 204), which accept a precomputed μ. */
const getSigner = (set: MlDsaSet): DSAInternal => mlDsaModule()[SIGNERS[set]].internal;

/** @throws KeyspanError HsmDataInvalid */
function computeMu(tr: Uint8Array, { data, digested }: MlDsaInput): Buffer {
  if (!digested) return muHashFromTr(tr).update(data).digest();
  if (data.length === MU_BYTES) return Buffer.from(data);
  throw new KeyspanError('HsmDataInvalid', `the data is not a μ of ${MU_BYTES} bytes`);
}

/** The expanded private key of a seed. The caller wipes it. */
export const mlDsaExpandedKey = (set: MlDsaSet, seed: Uint8Array): Buffer =>
  asBuffer(getSigner(set).keygen(seed).secretKey);

/**
 * Signs in JavaScript. The code does not run in constant time, and numbers derived from the key
 * stay in memory until they are garbage collected.
 * @param key the caller wipes `expanded`
 * @param random 32 bytes, for a hedged signature
 * @throws KeyspanError HsmDataInvalid for a μ that is not 64 bytes long
 */
export function signMlDsa(
  { set, expanded }: { readonly set: MlDsaSet; readonly expanded: Uint8Array },
  input: MlDsaInput,
  random: Uint8Array,
): Buffer {
  const mu = computeMu(extractTr(expanded), input);
  return asBuffer(getSigner(set).sign(mu, expanded, { extraEntropy: random, externalMu: true }));
}

/** @throws KeyspanError HsmDataInvalid for a μ that is not 64 bytes long */
export function verifyMlDsa(
  { set, publicKey }: { readonly set: MlDsaSet; readonly publicKey: Uint8Array },
  input: MlDsaInput & { readonly signature: Uint8Array },
): boolean {
  const mu = computeMu(hashPublicKey(publicKey), input);
  // the library throws for a signature of another length
  if (input.signature.length !== signatureBytes(set)) return false;
  return getSigner(set).verify(input.signature, mu, publicKey, { externalMu: true });
}
