import { LIMITS } from '../../core/limits.js';
import { bytes, flag, object, optional } from '../schema.js';
import { p11Mechanism } from './crypto-frames.js';
import { data, keyId } from './key-schemas.js';
import { anyPairSpec } from './mechanisms.js';

/** The HSM's frames that only KMS needs, besides those for AES-256-GCM. */
export const GCM_TAG_BYTES = 16;
const aad = optional(bytes({ max: LIMITS.hsm_data_max_bytes }));

/** The fields of each operation. */
export const vaultFields = {
  /** decrypts and re-encrypts; with `mechanism` it uses RSA-OAEP, otherwise AES-256-GCM */
  reencrypt: object({
    from: object({
      keyId,
      data: bytes({ min: 1, max: LIMITS.hsm_data_max_bytes + GCM_TAG_BYTES }),
      mechanism: optional(p11Mechanism),
      iv: optional(bytes({ min: 12, max: 12 })),
      aad,
    }),
    to: object({ keyId, mechanism: optional(p11Mechanism), aad }),
  }),
  /** ECDH with the other party's point; returns the shared secret itself, not a key */
  keyAgree: object({ keyId, point: bytes({ min: 1, max: 1_024 }) }),
  /** generates a key pair that is not kept, and encrypts its private key (PKCS #8, DER) */
  dataKeyPair: object({
    keyId,
    aad: bytes({ max: LIMITS.hsm_data_max_bytes }),
    spec: anyPairSpec,
    withPlaintext: flag,
  }),
  /** ML-KEM: a new shared secret, for the holder of the private key */
  keyEncapsulate: object({ keyId }),
  /** ML-KEM: the shared secret of a ciphertext */
  keyDecapsulate: object({ keyId, data }),
} as const;

/** The result of each operation. */
export interface VaultResults {
  /** `iv` for AES-256-GCM */
  reencrypt: { readonly iv?: Uint8Array | undefined; readonly data: Uint8Array };
  'key-agree': { readonly secret: Uint8Array };
  'data-key-pair': {
    readonly iv: Uint8Array;
    readonly data: Uint8Array;
    readonly plaintext?: Uint8Array | undefined;
    /** SubjectPublicKeyInfo, DER */
    readonly publicKey: Uint8Array;
  };
  /** `data`: the ciphertext */
  'key-encapsulate': { readonly secret: Uint8Array; readonly data: Uint8Array };
  'key-decapsulate': { readonly secret: Uint8Array };
}

/** Whether the fields of a re-encryption name an RSA key. They need not be valid yet. */
export function involvesRsa(fields: unknown): boolean {
  const { from, to }: Record<string, { mechanism?: unknown } | undefined> = Object(fields);
  return (from?.mechanism ?? to?.mechanism) !== undefined;
}
