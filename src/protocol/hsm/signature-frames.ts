// The HSM's frames for single-part signatures and MACs. KMS and CloudHSM's CLI give a mechanism by
// its name, and PKCS #11 by its number.
import { LIMITS } from '../../core/limits.js';
import { bytes, flag, object, optional, type Infer, type Schema } from '../schema.js';
import { p11Data, p11Mechanism } from './crypto-frames.js';
import { data, half, keyId } from './key-schemas.js';
import { signMechanism } from './mechanisms.js';
import { approval } from './quorum-frames.js';

const named = { keyId, mechanism: signMechanism, data, digested: flag };
/**
 * CKM_RSA_PKCS signs any data that is short enough. CKM_ECDSA signs a digest of any length,
 * CKM_RSA_PKCS_PSS a digest made with its hash, and CKM_ML_DSA a message representative μ.
 * Mechanisms with a hash in their name hash the data first.
 */
const numbered = { keyId, mechanism: p11Mechanism, data: p11Data };

/** Whether the fields give their mechanism by name. They need not be valid yet. */
export const hasNamedMechanism = (fields: unknown): boolean =>
  'name' in Object((Object(fields) as { mechanism?: unknown }).mechanism);

const either =
  <A, B>(byName: Schema<A>, byNumber: Schema<B>): Schema<A | B> =>
  (fields) =>
    hasNamedMechanism(fields) ? byName(fields) : byNumber(fields);

const namedSigning = object({ ...named, allowWeakHash: optional(flag), approval });
export type NamedSigning = Infer<typeof namedSigning>;

export const signatureFields = {
  sign: either(namedSigning, object(numbered)),
  verify: either(
    object({ ...named, half, signature: bytes({ min: 1, max: LIMITS.kms_ciphertext_max_bytes }) }),
    // ML-DSA signatures are up to 4,627 bytes long
    object({ ...numbered, signature: bytes({ max: 8_192 }) }),
  ),
} as const;

export interface SignatureResults {
  sign: { readonly signature: Uint8Array };
  verify: { readonly valid: boolean };
}
