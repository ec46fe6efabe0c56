import { createHash, type Hash } from 'node:crypto';
import { LIMITS } from '../../../core/limits.js';
import { digestInfo, type HashName } from '../../../core/cryptography/hashes.js';
import { readData, readDataChunks, type DataOptions } from './user-files.js';

const MAX_BYTES = LIMITS.hsm_data_max_bytes;

/** The data sent to an HSM for signing or verification. */
export interface SignedData {
  /** base64 */
  readonly data: string;
  readonly digested: boolean;
}

/** How an HSM would hash the data before signing it. */
export interface Digesting {
  readonly mechanism: string;
  /** the mechanism's hash, if any */
  readonly hash?: HashName | undefined;
  /** whether the data is already a digest */
  readonly digested: boolean;
  /** for ML-DSA: starts the hash that computes the message representative μ */
  readonly startMu?: (() => Promise<Hash>) | undefined;
}

/**
 * Prepares data for an HSM. If it is longer than an HSM accepts, it is hashed here, as CloudHSM's
 * clients do.
 * @throws KeyspanError KeyspanUsage
 */
export async function signedData(given: DataOptions, how: Digesting): Promise<SignedData> {
  const { mechanism, hash: name, digested, startMu } = how;
  const start = name === undefined ? startMu : (): Hash => createHash(name);
  if (!start || digested) return { data: readData(given, '--data', MAX_BYTES), digested };
  let hash: Hash | undefined;
  let pieces: Uint8Array[] = [];
  let length = 0;
  for (const piece of readDataChunks(given, '--data')) {
    length += piece.length;
    pieces.push(piece);
    if (length <= MAX_BYTES) continue;
    hash ??= await start();
    for (const one of pieces) hash.update(one);
    pieces = [];
  }
  if (!hash) return { data: Buffer.concat(pieces).toString('base64'), digested: false };
  const made = hash.digest();
  const signed = name !== undefined && mechanism === 'rsa-pkcs' ? digestInfo(name, made) : made;
  return { data: signed.toString('base64'), digested: true };
}
