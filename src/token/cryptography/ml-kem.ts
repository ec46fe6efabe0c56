// ML-KEM (FIPS 203) in JavaScript. The code does not run in constant time, and numbers derived from
// the seed stay in memory until they are garbage collected.
import { asBuffer, wipe } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import type { MlKemSet } from '../../core/cryptography/post-quantum.js';
import { mlKemModule } from './noble-post-quantum.js';

const KEMS = {
  ML_KEM_512: { name: 'ml_kem512', ciphertextBytes: 768 },
  ML_KEM_768: { name: 'ml_kem768', ciphertextBytes: 1_088 },
  ML_KEM_1024: { name: 'ml_kem1024', ciphertextBytes: 1_568 },
} as const;

/** The encoded public key of a seed. */
export function mlKemPublicKey(set: MlKemSet, seed: Uint8Array): Buffer {
  const { publicKey, secretKey } = mlKemModule()[KEMS[set].name].keygen(seed);
  wipe(secretKey);
  return asBuffer(publicKey);
}

/** @param random 32 bytes; the caller wipes it */
export function encapsulate(
  set: MlKemSet,
  publicKey: Uint8Array,
  random: Uint8Array,
): { readonly secret: Uint8Array; readonly ciphertext: Uint8Array } {
  const kem = mlKemModule()[KEMS[set].name];
  const { cipherText: ciphertext, sharedSecret: secret } = kem.encapsulate(publicKey, random);
  return { secret, ciphertext };
}

/**
 * Recovers the shared secret from a ciphertext. An invalid ciphertext yields a different secret
 * (implicit rejection).
 * @param key `seed` is 64 bytes; the caller wipes it
 * @throws KeyspanError HsmDataInvalid if the ciphertext has the wrong length
 */
export function decapsulate(
  { set, seed }: { readonly set: MlKemSet; readonly seed: Uint8Array },
  ciphertext: Uint8Array,
): Uint8Array {
  const { name, ciphertextBytes } = KEMS[set];
  if (ciphertext.length !== ciphertextBytes) {
    throw new KeyspanError('HsmDataInvalid', `the ciphertext is not ${ciphertextBytes} bytes long`);
  }
  const kem = mlKemModule()[name];
  const { secretKey } = kem.keygen(seed);
  try {
    return kem.decapsulate(ciphertext, secretKey);
  } finally {
    wipe(secretKey);
  }
}
