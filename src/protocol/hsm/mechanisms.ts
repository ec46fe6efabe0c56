import { CURVE_NAMES } from '../../core/cryptography/curves.js';
import { HASH_NAMES } from '../../core/cryptography/hashes.js';
import { LIMITS } from '../../core/limits.js';
import { ML_DSA_SETS, PARAMETER_SETS } from '../../core/cryptography/post-quantum.js';
import { bytes, int, object, oneOf, optional, type Schema, type Infer } from '../schema.js';
import { RSA_BITS, SECRET_LENGTH_MAX } from './objects.js';
import type { BytesSchema } from './user-schemas.js';

/** CloudHSM's names of mechanisms that sign and wrap (CloudHSM CLI, `crypto`, `key wrap`). */
export const SIGN_MECHANISMS = [
  'rsa-pkcs',
  'rsa-pkcs-pss',
  'ecdsa',
  'ed25519',
  'ed25519ph',
  'ml-dsa',
] as const;

export const WRAP_MECHANISMS = [
  'aes-gcm',
  'aes-no-pad',
  'aes-pkcs5-pad',
  'aes-zero-pad',
  'cloudhsm-aes-gcm',
  'rsa-aes',
  'rsa-oaep',
  'rsa-pkcs',
] as const;

/** The types of unwrapped keys (CloudHSM CLI, `--key-type-class`). */
export const UNWRAP_KINDS = ['aes', 'des3', 'generic-secret', 'rsa-private', 'ec-private'] as const;

const hash = optional(oneOf(...HASH_NAMES));

/** `mgf` and `saltLength` (in bytes) only for PSS */
export const signMechanism = object({
  name: oneOf(...SIGN_MECHANISMS),
  hash,
  mgf: hash,
  saltLength: optional(int({ min: 0, max: 512 })),
});
export type SignMechanism = Infer<typeof signMechanism>;

const wrapParameters = (blob: BytesSchema) => ({
  name: oneOf(...WRAP_MECHANISMS),
  tagBits: optional(int({ min: 32, max: 128 })),
  aad: optional(blob({ max: LIMITS.wrap_aad_max_bytes })),
  iv: optional(blob({ min: 1, max: 128 })),
  hash,
  mgf: hash,
});
/** `tagBits`, `aad` and, for unwrapping, `iv` apply to GCM; `hash` and `mgf` apply to OAEP */
export const wrapMechanismSchema = (blob: BytesSchema): Schema<WrapMechanism> =>
  object(wrapParameters(blob));
export type WrapMechanism = Infer<ReturnType<typeof object<ReturnType<typeof wrapParameters>>>>;
/**
 * Adds the parameters that only PKCS #11 has: the OAEP label, and the AES key size for `rsa-aes`.
 */
export const anyWrapMechanism = object({
  ...wrapParameters(bytes),
  /** `aes-cbc` only unwraps, for the JCE provider */
  name: oneOf(...WRAP_MECHANISMS, 'aes-cbc'),
  label: optional(bytes({ max: 1_024 })),
  aesBits: optional(oneOf(128, 192, 256)),
});

/** `length` in bytes */
export const secretSpec = object({
  type: oneOf('aes', 'generic-secret'),
  length: int({ min: 1, max: SECRET_LENGTH_MAX }),
});
export type SecretSpec = Infer<typeof secretSpec>;
/** Adds triple DES, which only PKCS #11 can generate. */
export const anySecretSpec = object({
  type: oneOf('aes', 'des3', 'generic-secret'),
  length: int({ min: 1, max: SECRET_LENGTH_MAX }),
});
const pairParameters = {
  bits: optional(int({ min: RSA_BITS.min, max: RSA_BITS.max })),
  exponent: optional(int({ min: 65_537, max: 2 ** 32 - 1 })),
  curve: optional(oneOf(...CURVE_NAMES)),
};
/** `bits` and `exponent` for RSA, `curve` for EC, `parameterSet` for ML-DSA */
export const pairSpec = object({
  type: oneOf('rsa', 'ec', 'ml-dsa'),
  ...pairParameters,
  parameterSet: optional(oneOf(...ML_DSA_SETS)),
});
export type PairSpec = Infer<typeof pairSpec>;
/** Adds ML-KEM, which CloudHSM lacks. */
export const anyPairSpec = object({
  type: oneOf('rsa', 'ec', 'ml-dsa', 'ml-kem'),
  ...pairParameters,
  parameterSet: optional(oneOf(...PARAMETER_SETS)),
});
export type AnyPairSpec = Infer<typeof anyPairSpec>;
