// ML-KEM (FIPS 203), which SoftHSM2 lacks. Node.js's OpenSSL computes it, with its own randomness.
import * as crypto from 'node:crypto';
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { ciphertextBytes, type MlKemSet } from '../../../core/cryptography/post-quantum.js';
import { importPublicKey } from '../../../core/cryptography/spki.js';
import { mlKemModule } from './noble-post-quantum.js';

const KEMS = {
  ML_KEM_512: 'ml_kem512',
  ML_KEM_768: 'ml_kem768',
  ML_KEM_1024: 'ml_kem1024',
} as const;

/** The expanded private key of a seed, which Node.js does not export. The caller wipes it. */
export const mlKemExpandedKey = (set: MlKemSet, seed: Uint8Array): Buffer =>
  asBuffer(mlKemModule()[KEMS[set]].keygen(seed).secretKey);

export function encapsulate(spki: Uint8Array): {
  readonly secret: Uint8Array;
  readonly ciphertext: Uint8Array;
} {
  const { sharedKey: secret, ciphertext } = crypto.encapsulate(importPublicKey(spki));
  return { secret, ciphertext };
}

/**
 * Recovers the shared secret from a ciphertext. An invalid ciphertext yields a different secret
 * (implicit rejection).
 * @throws KeyspanError HsmDataInvalid if the ciphertext has the wrong length
 */
export function decapsulate(
  { set, privateKey }: { readonly set: MlKemSet; readonly privateKey: crypto.KeyObject },
  ciphertext: Uint8Array,
): Uint8Array {
  const length = ciphertextBytes(set);
  if (ciphertext.length === length) return crypto.decapsulate(privateKey, ciphertext);
  throw new KeyspanError('HsmDataInvalid', `the ciphertext is not ${length} bytes long`);
}
