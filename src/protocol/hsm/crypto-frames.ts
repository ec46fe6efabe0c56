import { LIMITS } from '../../core/limits.js';
import { bytes, flag, int, object, oneOf, optional } from '../schema.js';
import { half, keyId, stamp } from './key-schemas.js';
import { newKeyAttributes, type CreatedKey } from './key-frames.js';
import { SECRET_LENGTH_MAX } from './objects.js';

/**
 * The HSM's frames for PKCS #11 cryptography with users' keys. Mechanisms are identified by their
 * `CKM` numbers and parameters (PKCS #11 2.40, Current Mechanisms). An HSM returns
 * HsmMechanismInvalid for an unsupported mechanism, and HsmMechanismParamInvalid for an invalid
 * parameter.
 */
const number = int({ min: 0, max: 0xffff_ffff });
export const p11Data = bytes({ max: LIMITS.p11_chunk_max_bytes });
/** a full chunk, plus its IV and its padding or tag */
const cipherData = bytes({ max: LIMITS.p11_chunk_max_bytes + 12 + 16 });
const stream = int({ min: 1, max: Number.MAX_SAFE_INTEGER });

export const p11Mechanism = object({
  type: number,
  /** the CKM_ number of the hash, for OAEP or PSS */
  hash: optional(number),
  /** CKG_ number */
  mgf: optional(number),
  /** for PSS, in bytes */
  saltLength: optional(int({ min: 0, max: 512 })),
  /** for OAEP */
  label: optional(bytes({ max: 1_024 })),
  /** for AES-CBC and GCM; for CTR the counter block */
  iv: optional(bytes({ min: 1, max: 128 })),
  /** for CTR: the size of the counter */
  counterBits: optional(int({ min: 1, max: 128 })),
  aad: optional(bytes({ max: LIMITS.p11_aad_max_bytes })),
  tagBits: optional(int({ min: 0, max: 128 })),
  /** in bytes, for general MACs */
  macLength: optional(int({ min: 0, max: 64 })),
  /** an HMAC with an AES key, which only the JCE provider may compute */
  withAesKey: optional(flag),
  /** for Ed25519ctx and Ed25519ph (RFC 8032): what is signed */
  signs: optional(oneOf('data', 'hash', 'digest')),
  context: optional(bytes({ max: 255 })),
  /** for ML-DSA: use no random bytes, so that the same data always gets the same signature */
  deterministic: optional(flag),
});

const fixedData = bytes({ max: LIMITS.p11_kdf_data_max_bytes });
/** the KDF in counter mode (NIST SP 800-108r1, 4.1) */
const counterKdf = object({
  /** CKM_ number of an HMAC or of CMAC */
  prf: number,
  before: fixedData,
  bits: oneOf(8, 16, 24, 32),
  littleEndian: flag,
  after: fixedData,
});
/** RFC 5869 */
const hkdf = object({
  /** CKM_ number */
  hash: number,
  steps: oneOf('extract', 'expand', 'both'),
  salt: optional(fixedData),
  /** a key whose bytes are the salt */
  saltId: optional(keyId),
  info: optional(fixedData),
});

/** The fields of each operation. */
export const cryptoFields = {
  /** lets the user's PKCS #11 application use a key on this HSM without the daemon */
  directUse: object({
    purpose: oneOf('encrypt', 'decrypt', 'sign', 'verify'),
    /** the CKM_ number, and the application's handle for the key */
    mechanism: number,
    handle: int({ min: 1 }),
    keyId,
    /** the maximum data size of one operation, in bytes */
    dataMax: optional(int({ min: 0 })),
    /** set by the channel: the use also ends when the permit file no longer has this value */
    generation: optional(int({ min: 0 })),
  }),
  /** a single-part encryption or decryption; needs the key's attribute `encrypt` or `decrypt` */
  p11Cipher: object({
    keyId,
    direction: oneOf('encrypt', 'decrypt'),
    half,
    mechanism: p11Mechanism,
    data: cipherData,
  }),
  /** a single-part digest */
  digest: object({ type: number, data: p11Data }),
  /** multi-part digests and MACs; a stream belongs to its session and closes with it */
  streamOpen: object({
    purpose: oneOf('digest', 'sign', 'verify'),
    mechanism: p11Mechanism,
    /** for MACs */
    keyId: optional(keyId),
  }),
  streamUpdate: object({ stream, data: p11Data }),
  /** finishes the stream; `signature` is only for the purpose `verify` */
  streamFinal: object({ stream, signature: optional(bytes({ max: 1_024 })) }),
  streamClose: object({ stream }),
  /** derives a secret key, with ECDH unless another function is specified */
  p11Derive: object({
    baseId: keyId,
    key: newKeyAttributes,
    type: oneOf('aes', 'des3', 'generic-secret', 'data'),
    /** in bytes; defaults to the length of the shared secret, or of HKDF's hash */
    length: optional(int({ min: 1, max: SECRET_LENGTH_MAX })),
    counterKdf: optional(counterKdf),
    hkdf: optional(hkdf),
    /** ML-KEM: decapsulates `ciphertext`, or else encapsulates a new secret */
    kem: optional(object({ ciphertext: optional(p11Data) })),
    /** ECDH: CKD_ number */
    kdf: optional(number),
    sharedData: optional(bytes({ max: 1_024 })),
    /** ECDH: the other party's point, raw (04…) or as a DER OCTET STRING */
    publicData: optional(bytes({ min: 1, max: 1_024 })),
    isSession: optional(flag),
    stamp,
  }),
} as const;

/** The result of each operation. */
export interface CryptoResults {
  /** the HSM's socket for applications, and the ticket that identifies the session */
  'direct-use': { readonly socket: string; readonly ticket: string };
  'p11-cipher': { readonly data: Uint8Array };
  digest: { readonly digest: Uint8Array };
  'stream-open': { readonly stream: number };
  'stream-update': Record<string, never>;
  /** `value` for the purposes digest and sign, `valid` for verify */
  'stream-final': { readonly value?: Uint8Array | undefined; readonly valid?: boolean | undefined };
  'stream-close': Record<string, never>;
  /** `ciphertext` for an encapsulation */
  'p11-derive': CreatedKey & { readonly ciphertext?: Uint8Array | undefined };
}
