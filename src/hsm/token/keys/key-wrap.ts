import {
  constants,
  createCipheriv,
  createDecipheriv,
  publicEncrypt,
  randomBytes,
} from 'node:crypto';
import { unwrapPadded, wrapPadded } from '../../../core/cryptography/aes-key-wrap.js';
import { asBuffer, wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { importPublicKey } from '../../../core/cryptography/spki.js';
import { gcmDecrypt, gcmEncrypt } from '../cryptography/cipher.js';
import { undecryptable } from '../cryptography/undecryptable.js';
import { GCM_IV_BYTES, RSA_RAW } from '../mechanism.js';
import {
  padOaep,
  padPkcs1,
  unpadOaep,
  unpadPkcs1,
  type Oaep,
} from '../cryptography/rsa-padding.js';
import type { Handle, Token } from '../token.js';

/** The mechanisms of CloudHSM (CloudHSM CLI, `key wrap`). */
export type WrapMechanism =
  | {
      readonly name: 'aes-gcm' | 'cloudhsm-aes-gcm';
      readonly tagLengthBits: number;
      readonly aad: Uint8Array;
      /** required to unwrap with `aes-gcm`. When wrapping, the token generates one by default */
      readonly iv?: Uint8Array;
    }
  | { readonly name: 'aes-cbc'; readonly iv: Uint8Array | undefined }
  | ({ readonly name: 'rsa-oaep' } & Oaep)
  | ({
      readonly name: 'rsa-aes';
      /** the size of the temporary AES key that wraps the payload; default: 256 */
      readonly aesBits?: 128 | 192 | 256 | undefined;
    } & Oaep)
  | { readonly name: 'aes-no-pad' | 'aes-pkcs5-pad' | 'aes-zero-pad' | 'rsa-pkcs' };

/** The wrapping key: `handle` and `bytes` of an AES key, `spki` and `handle` of an RSA key. */
export interface WrappingKey {
  readonly handle?: Handle | undefined;
  readonly bytes?: Uint8Array | undefined;
  /** SubjectPublicKeyInfo in DER */
  readonly spki?: Uint8Array | undefined;
}

export interface Wrapped {
  readonly data: Buffer;
  readonly iv?: Buffer;
}

/**
 * Wraps the bytes of a key.
 * @param payload a secret, or PKCS #8 in DER; the caller wipes it
 * @throws KeyspanError HsmDataInvalid when the mechanism cannot wrap it
 */
export function wrapPayload(
  token: Token,
  key: WrappingKey,
  mechanism: WrapMechanism,
  payload: Uint8Array,
): Wrapped {
  switch (mechanism.name) {
    case 'aes-gcm':
      return wrapGcm(token, key, mechanism, payload);
    case 'cloudhsm-aes-gcm': {
      const { iv, data } = wrapGcm(token, key, mechanism, payload);
      return { data: Buffer.concat([iv, data]) };
    }
    case 'aes-cbc':
      throw new KeyspanError('HsmMechanismInvalid', 'AES-CBC only unwraps');
    case 'aes-no-pad':
      return { data: keyWrap(requireBytes(key), requireAligned(payload)) };
    case 'aes-pkcs5-pad': {
      const padded = padBlock(payload);
      try {
        return { data: keyWrap(requireBytes(key), padded) };
      } finally {
        wipe(padded);
      }
    }
    case 'aes-zero-pad':
      return { data: wrapPadded(requireBytes(key), payload) };
    case 'rsa-pkcs':
      return { data: rsaEncrypt(key, (size) => padPkcs1(payload, size)) };
    case 'rsa-oaep':
      return { data: rsaEncrypt(key, (size) => padOaep(payload, size, mechanism)) };
    case 'rsa-aes':
      return { data: wrapRsaAes(key, mechanism, payload) };
  }
}

/**
 * Unwraps the bytes of a key. The caller wipes them.
 * @throws KeyspanError HsmDataInvalid, which does not give the reason
 */
export function unwrapPayload(
  token: Token,
  key: WrappingKey,
  mechanism: WrapMechanism,
  data: Uint8Array,
): Buffer {
  switch (mechanism.name) {
    case 'aes-gcm':
      return unwrapGcm(token, key, mechanism, mechanism.iv ?? new Uint8Array(0), data);
    case 'cloudhsm-aes-gcm': {
      const [iv, rest] = [data.subarray(0, GCM_IV_BYTES), data.subarray(GCM_IV_BYTES)];
      return unwrapGcm(token, key, mechanism, iv, rest);
    }
    case 'aes-cbc':
      return unwrapCbc(requireBytes(key), mechanism.iv, data);
    case 'aes-no-pad':
      return keyUnwrap(requireBytes(key), data);
    case 'aes-pkcs5-pad':
      return unpadBlock(keyUnwrap(requireBytes(key), data));
    case 'aes-zero-pad':
      return keyUnwrapPad(requireBytes(key), data);
    case 'rsa-pkcs':
      return rsaDecrypt(token, key, data, unpadPkcs1);
    case 'rsa-oaep':
      return rsaDecrypt(token, key, data, (padded) => unpadOaep(padded, mechanism));
    case 'rsa-aes':
      return unwrapRsaAes(token, key, mechanism, data);
  }
}

type Gcm = Extract<WrapMechanism, { name: 'aes-gcm' | 'cloudhsm-aes-gcm' }>;

const TAG_BYTES = 16;
const AES_BLOCK_BYTES = 16;

/**
 * The token computes 128-bit tags. Shorter tags are produced by truncating them (NIST SP 800-38D).
 */
function wrapGcm(
  token: Token,
  key: WrappingKey,
  mechanism: Gcm,
  payload: Uint8Array,
): Wrapped & { iv: Buffer } {
  const { handle } = key;
  if (!handle) throw new KeyspanError('HsmUsageRefused');
  const iv = Buffer.from(mechanism.iv ?? token.iv());
  if (iv.length !== GCM_IV_BYTES) {
    const bytes = requireBytes(key);
    const options = { authTagLength: tagBytes(mechanism) };
    const cipher = createCipheriv(gcmCipherName(bytes), bytes, iv, options);
    cipher.setAAD(mechanism.aad);
    const data = Buffer.concat([cipher.update(payload), cipher.final(), cipher.getAuthTag()]);
    return { data, iv };
  }
  const sealed = gcmEncrypt(token, handle, iv, mechanism.aad, payload);
  return { data: sealed.subarray(0, sealed.length - TAG_BYTES + tagBytes(mechanism)), iv };
}

const gcmCipherName = (key: Uint8Array): 'aes-256-gcm' =>
  `aes-${key.length * 8}-gcm` as 'aes-256-gcm';

function tagBytes({ tagLengthBits }: Gcm): number {
  if (tagLengthBits >= 32 && tagLengthBits <= 128 && tagLengthBits % 8 === 0) {
    return tagLengthBits / 8;
  }
  throw new KeyspanError('HsmDataInvalid', 'a tag must be 32 to 128 bits long, in multiples of 8');
}

function unwrapGcm(
  token: Token,
  { handle, bytes }: WrappingKey,
  mechanism: Gcm,
  iv: Uint8Array,
  data: Uint8Array,
): Buffer {
  const length = tagBytes(mechanism);
  if (!handle || !bytes) throw new KeyspanError('HsmUsageRefused');
  if (length === TAG_BYTES && iv.length === GCM_IV_BYTES) {
    return gcmDecrypt(token, handle, iv, mechanism.aad, data);
  }
  if (iv.length === 0 || data.length <= length) throw undecryptable();
  const decipher = createDecipheriv(gcmCipherName(bytes), bytes, iv, { authTagLength: length });
  decipher.setAAD(mechanism.aad).setAuthTag(data.subarray(data.length - length));
  return decipherAll(decipher, data.subarray(0, data.length - length));
}

function unwrapCbc(key: Uint8Array, iv: Uint8Array | undefined, data: Uint8Array): Buffer {
  if (iv?.length !== AES_BLOCK_BYTES) throw new KeyspanError('HsmMechanismParamInvalid');
  const decipher = createDecipheriv(`aes-${key.length * 8}-cbc`, key, iv);
  return decipherAll(decipher.setAutoPadding(false), data);
}

type Decipher = ReturnType<typeof createDecipheriv>;

function decipherAll(decipher: Decipher, data: Uint8Array): Buffer {
  let first: Buffer | undefined;
  try {
    first = decipher.update(data);
    return Buffer.concat([first, decipher.final()]);
  } catch {
    throw undecryptable();
  } finally {
    wipe(first);
  }
}

function requireBytes({ bytes }: WrappingKey): Uint8Array {
  if (!bytes) throw new KeyspanError('HsmUsageRefused');
  return bytes;
}

const SEMIBLOCK = 8;
const KW_IV = Buffer.alloc(SEMIBLOCK, 0xa6);

/** Copies a payload and appends zeros until `aes-no-pad` can wrap it. The caller wipes the copy. */
export const alignWithZeros = (payload: Uint8Array): Buffer =>
  Buffer.concat([payload], Math.ceil(payload.length / SEMIBLOCK) * SEMIBLOCK);

function requireAligned(payload: Uint8Array): Uint8Array {
  if (payload.length % SEMIBLOCK === 0 && payload.length >= 2 * SEMIBLOCK) return payload;
  const message =
    'without padding, a key can be wrapped only if its length is a multiple of 8 bytes';
  throw new KeyspanError('HsmDataInvalid', message);
}

/** AES key wrap (RFC 3394). */
function keyWrap(key: Uint8Array, payload: Uint8Array): Buffer {
  const cipher = createCipheriv(`id-aes${key.length * 8}-wrap`, key, KW_IV);
  return Buffer.concat([cipher.update(payload), cipher.final()]);
}

function keyUnwrap(key: Uint8Array, data: Uint8Array): Buffer {
  if (data.length % SEMIBLOCK !== 0) throw undecryptable();
  return decipherAll(createDecipheriv(`id-aes${key.length * 8}-wrap`, key, KW_IV), data);
}

function keyUnwrapPad(key: Uint8Array, data: Uint8Array): Buffer {
  if (data.length % SEMIBLOCK !== 0) throw undecryptable();
  try {
    return unwrapPadded(key, data);
  } catch {
    throw undecryptable();
  }
}

/** PKCS #5's padding to blocks of 8 bytes (RFC 8018, 6.1.1); at least one byte is added. */
function padBlock(payload: Uint8Array): Buffer {
  const count = SEMIBLOCK - (payload.length % SEMIBLOCK);
  const padded = Buffer.concat([payload, Buffer.alloc(count, count)]);
  if (padded.length >= 2 * SEMIBLOCK) return padded;
  wipe(padded);
  throw new KeyspanError('HsmDataInvalid', 'the key is too short for this mechanism');
}

/** AES key wrap has authenticated the data, so this need not run in constant time. */
function unpadBlock(padded: Buffer): Buffer {
  const count = padded[padded.length - 1] ?? 0;
  const isPadding = (byte: number): boolean => byte === count;
  const isValid = count >= 1 && count <= SEMIBLOCK && padded.subarray(-count).every(isPadding);
  if (isValid) return padded.subarray(0, padded.length - count);
  wipe(padded);
  throw undecryptable();
}

function rsaEncrypt({ spki }: WrappingKey, pad: (size: number) => Buffer): Buffer {
  if (!spki) throw new KeyspanError('HsmUsageRefused');
  const key = importPublicKey(spki);
  const size = Math.ceil((key.asymmetricKeyDetails?.modulusLength ?? 0) / 8);
  const padded = pad(size);
  try {
    return publicEncrypt({ key, padding: constants.RSA_NO_PADDING }, padded);
  } finally {
    wipe(padded);
  }
}

/** The token decrypts; the padding is removed here, in constant time. */
function rsaDecrypt(
  token: Token,
  { handle }: WrappingKey,
  data: Uint8Array,
  unpad: (padded: Buffer) => Buffer,
): Buffer {
  if (!handle) throw new KeyspanError('HsmUsageRefused', 'the key has no private key');
  const { cryptoki, sessions } = token;
  const out = Buffer.alloc(data.length);
  try {
    const padded = sessions.operate(
      'C_Decrypt',
      (session) => cryptoki.C_DecryptInit(session, RSA_RAW, handle),
      (session) => cryptoki.C_Decrypt(session, asBuffer(data), out),
    );
    return unpad(padded);
  } catch {
    // use the same error whatever the reason
    throw undecryptable();
  } finally {
    wipe(out);
  }
}

/**
 * CKM_RSA_AES_KEY_WRAP: a new AES key wrapped with OAEP, then the payload wrapped with that key
 * (PKCS #11 2.40).
 */
function wrapRsaAes(
  key: WrappingKey,
  { aesBits = 256, ...oaep }: Extract<WrapMechanism, { name: 'rsa-aes' }>,
  payload: Uint8Array,
): Buffer {
  const ephemeral = randomBytes(aesBits / 8);
  try {
    const sealed = rsaEncrypt(key, (size) => padOaep(ephemeral, size, oaep));
    return Buffer.concat([sealed, wrapPadded(ephemeral, payload)]);
  } finally {
    wipe(ephemeral);
  }
}

function unwrapRsaAes(token: Token, key: WrappingKey, oaep: Oaep, data: Uint8Array): Buffer {
  const { spki } = key;
  if (!spki) throw new KeyspanError('HsmUsageRefused');
  const read = importPublicKey(spki);
  const size = Math.ceil((read.asymmetricKeyDetails?.modulusLength ?? 0) / 8);
  if (data.length <= size) throw undecryptable();
  const unpad = (padded: Buffer): Buffer => unpadOaep(padded, oaep);
  const ephemeral = rsaDecrypt(token, key, data.subarray(0, size), unpad);
  try {
    if (![16, 24, 32].includes(ephemeral.length)) throw undecryptable();
    return keyUnwrapPad(ephemeral, data.subarray(size));
  } finally {
    wipe(ephemeral);
  }
}
