// ML-KEM (FIPS 203) in JavaScript. The code does not run in constant time, and numbers derived from
// the key stay in memory until they are garbage collected.
import { createHash } from 'node:crypto';
import { asBuffer, equalConstantTime, wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { ciphertextBytes, type MlKemSet } from '../../../core/cryptography/post-quantum.js';
import { mlKemModule } from './noble-post-quantum.js';

const KEMS = {
  ML_KEM_512: 'ml_kem512',
  ML_KEM_768: 'ml_kem768',
  ML_KEM_1024: 'ml_kem1024',
} as const;

const getKem = (set: MlKemSet) => mlKemModule()[KEMS[set]];

/** The encoded public key of a seed. */
export function mlKemPublicKey(set: MlKemSet, seed: Uint8Array): Buffer {
  const { publicKey, secretKey } = getKem(set).keygen(seed);
  wipe(secretKey);
  return asBuffer(publicKey);
}

/** The expanded private key of a seed. The caller wipes it. */
export const mlKemExpandedKey = (set: MlKemSet, seed: Uint8Array): Buffer =>
  asBuffer(getKem(set).keygen(seed).secretKey);

const MODULUS = 3_329;
/** the length of ρ, which ends a public key */
const RHO_BYTES = 32;

/** The modulus check of FIPS 203, section 7.2. Three bytes hold two coefficients. */
export function isValidMlKemKey(publicKey: Uint8Array): boolean {
  const bytes = asBuffer(publicKey);
  for (let at = 0; at < bytes.length - RHO_BYTES; at += 3) {
    const pair = bytes.readUIntLE(at, 3);
    if ((pair & 0xfff) >= MODULUS || pair >> 12 >= MODULUS) return false;
  }
  return true;
}

/** @param random 32 bytes; the caller wipes it */
export function encapsulate(
  set: MlKemSet,
  publicKey: Uint8Array,
  random: Uint8Array,
): { readonly secret: Uint8Array; readonly ciphertext: Uint8Array } {
  const { cipherText: ciphertext, sharedSecret: secret } = getKem(set).encapsulate(
    publicKey,
    random,
  );
  return { secret, ciphertext };
}

/**
 * Recovers the shared secret from a ciphertext. An invalid ciphertext yields a different secret
 * (implicit rejection).
 * @throws KeyspanError HsmDataInvalid if the ciphertext has the wrong length
 */
export function decapsulate(
  { set, expanded }: { readonly set: MlKemSet; readonly expanded: Uint8Array },
  ciphertext: Uint8Array,
): Uint8Array {
  const length = ciphertextBytes(set);
  if (ciphertext.length === length) return getKem(set).decapsulate(ciphertext, expanded);
  throw new KeyspanError('HsmDataInvalid', `the ciphertext is not ${length} bytes long`);
}

/** the length of each of H(ek) and z, which end an expanded key */
const PART_BYTES = 32;

/**
 * Extracts the public key from an expanded key, which is dk_PKE, ek, H(ek) and z.
 * @returns undefined if it fails the checks of FIPS 203, sections 7.1 to 7.3
 */
export function recoverMlKemPublicKey(set: MlKemSet, expanded: Uint8Array): Buffer | undefined {
  const end = expanded.length - 2 * PART_BYTES;
  // dk_PKE is as long as ek without ρ
  const publicKey = Buffer.from(expanded.subarray((end - RHO_BYTES) / 2, end));
  const hash = createHash('sha3-256').update(publicKey).digest();
  if (!hash.equals(expanded.subarray(end, -PART_BYTES)) || !isValidMlKemKey(publicKey))
    return undefined;
  const { secret, ciphertext } = encapsulate(set, publicKey, Buffer.from(hash));
  const isPair = equalConstantTime(secret, decapsulate({ set, expanded }, ciphertext));
  return isPair ? publicKey : undefined;
}
