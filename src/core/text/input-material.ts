// The one reader of the material that users give for a KMS key. Its errors never quote it.
import { deriveSpki, detectPairSpec } from '../cryptography/spki.js';
import { LIMITS } from '../limits.js';
import { isPairSpec, type HmacSpec, type PairSpec, type VaultKeySpec } from '../vault.js';
import { listEncodedBytes, type EncodedBytes } from './encoded-bytes.js';
import { describeKey, readPrivateKey, type KeyInput } from './input-keys.js';
import { InputError } from './input-text.js';

export type SecretKeySpec = HmacSpec | 'AES_256';

/** How many bytes the imported material of a secret key may have. */
export function secretLengths(spec: SecretKeySpec): { min: number; max: number } {
  const min = Number(spec.slice(-3)) / 8;
  return { min, max: spec === 'AES_256' ? min : LIMITS.kms_hmac_material_max_bytes };
}

export function hasSecretLength({ length }: Uint8Array, spec: SecretKeySpec): boolean {
  const { min, max } = secretLengths(spec);
  return length >= min && length <= max;
}

/** The material that a key of this spec takes, for messages. */
export function describeMaterial(spec: VaultKeySpec): string {
  if (isPairSpec(spec)) return `a private key of spec ${spec}, PKCS #8 in DER`;
  const { min, max } = secretLengths(spec);
  return min === max ? `${min} bytes` : `${min} to ${max} bytes`;
}

/**
 * Decodes a secret key in base64 or hex, without checking its length.
 * @param usualLength base64 can consist of hex digits too, and is preferred if it has this length
 * @returns undefined for any other text
 */
export function decodeSecret(text: string, usualLength?: number): EncodedBytes | undefined {
  const readings = listEncodedBytes(text).filter(({ isStandard }) => isStandard);
  return readings.find(({ bytes }) => bytes.length === usualLength) ?? readings[0];
}

/**
 * Converts a user's private key to PKCS #8.
 * @throws InputError
 */
export function readPairMaterial(input: KeyInput, spec: PairSpec): Uint8Array {
  const key = readPrivateKey(input);
  const pkcs8 = key.export({ format: 'der', type: 'pkcs8' });
  if (detectPairSpec(deriveSpki(pkcs8)) === spec) return pkcs8;
  throw new InputError(`it is ${describeKey(key)}`);
}
