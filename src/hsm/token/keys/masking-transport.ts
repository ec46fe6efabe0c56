// Wraps masking keys for a receiver, so that they never leave a token in plaintext. A joining HSM
// and a backup each have a P-256 key. The sender generates an ephemeral key pair, derives an AES
// key (ECDH), and sends its public key followed by the wrapped masking key (RFC 5649). Older homes
// have an RSA backup key, which uses OAEP instead.
import { type KeyObject } from 'node:crypto';
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKA, CKK, CKM, CKO } from '../../../core/pkcs11.js';
import { octetString } from '../../../core/cryptography/der.js';
import { extractPublicKeyBits, importPublicKey } from '../../../core/cryptography/spki.js';
import { attempt } from '../ckr.js';
import {
  destroyPair,
  generateP256,
  P256_SPKI_BYTES,
  type P256Pair,
} from '../cryptography/p256-pair.js';
import { PARAMS, type Mechanism, type NativeTemplate } from '../cryptoki.js';
import { AES_KWP, RSA_OAEP_SHA1 } from '../mechanism.js';
import { withAes256Length } from '../template.js';
import type { Handle, Token } from '../token.js';

/**
 * The key pair with which a joining HSM receives the masking keys. Both are public session objects,
 * because an officer's session cannot create private ones.
 */
export type JoinKey = P256Pair;

const RSA_BITS_MIN = 2048;
const RSA_BITS_MAX = 4096;
const WRAPPED_MAX_BYTES = RSA_BITS_MAX / 8;
const CKD_NULL = 1;

export const createJoinKey = (token: Token): JoinKey =>
  generateP256(token, false, [{ type: CKA.DERIVE, value: true }]);

/**
 * Wraps keys for one receiver.
 * @param publicKey SubjectPublicKeyInfo, DER: P-256, or RSA of 2048 to 4096 bits
 * @throws KeyspanError HsmBadRecord for another kind of key
 */
export function wrapFor(
  token: Token,
  publicKey: Uint8Array,
  keys: readonly Handle[],
): readonly Uint8Array[] {
  const receiver = readReceiver(publicKey);
  return receiver.asymmetricKeyType === 'ec'
    ? wrapWithEcdh(token, publicKey, keys)
    : wrapWithRsa(token, receiver, keys);
}

/**
 * Unwraps one key with a join key.
 * @throws the token's error when the key was wrapped for another receiver
 */
export function unwrapWith(
  token: Token,
  joinKey: JoinKey,
  blob: Uint8Array,
  template: NativeTemplate,
): Handle {
  const sender = blob.subarray(0, P256_SPKI_BYTES);
  readReceiver(sender);
  const derived = deriveKey(token, joinKey.privateHandle, sender, CKA.UNWRAP);
  try {
    const wrapped = asBuffer(blob.subarray(P256_SPKI_BYTES));
    return token.cryptoki.C_UnwrapKey(token.anchor, AES_KWP, derived, wrapped, template);
  } finally {
    token.destroy(derived);
  }
}

function wrapWithEcdh(
  token: Token,
  receiver: Uint8Array,
  keys: readonly Handle[],
): readonly Uint8Array[] {
  const ephemeral = generateP256(token, true, [{ type: CKA.DERIVE, value: true }]);
  try {
    const derived = deriveKey(token, ephemeral.privateHandle, receiver, CKA.WRAP);
    try {
      return keys.map((key) =>
        Buffer.concat([ephemeral.publicKey, wrap(token, AES_KWP, derived, key)]),
      );
    } finally {
      token.destroy(derived);
    }
  } finally {
    destroyPair(token, ephemeral);
  }
}

/** Derives an AES-256 key from two P-256 keys, as a session object. */
function deriveKey(token: Token, ephemeral: Handle, other: Uint8Array, use: number): Handle {
  const publicData = octetString(extractPublicKeyBits(other));
  const parameter = { type: PARAMS.ECDH, kdf: CKD_NULL, publicData };
  const template = [
    { type: CKA.CLASS, value: CKO.SECRET_KEY },
    { type: CKA.KEY_TYPE, value: CKK.AES },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: false },
    { type: CKA.SENSITIVE, value: true },
    { type: CKA.EXTRACTABLE, value: false },
    { type: use, value: true },
  ];
  return attempt('C_DeriveKey', () =>
    token.cryptoki.C_DeriveKey(
      token.anchor,
      { mechanism: CKM.ECDH1_DERIVE, parameter },
      ephemeral,
      withAes256Length(template),
    ),
  );
}

function wrapWithRsa(token: Token, receiver: KeyObject, keys: readonly Handle[]): Uint8Array[] {
  const { n = '', e = '' } = receiver.export({ format: 'jwk' });
  const handle = token.create([
    { type: CKA.CLASS, value: CKO.PUBLIC_KEY },
    { type: CKA.KEY_TYPE, value: CKK.RSA },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.WRAP, value: true },
    { type: CKA.MODULUS, value: Buffer.from(n, 'base64url') },
    { type: CKA.PUBLIC_EXPONENT, value: Buffer.from(e, 'base64url') },
  ]);
  try {
    return keys.map((key) => wrap(token, RSA_OAEP_SHA1, handle, key));
  } finally {
    token.destroy(handle);
  }
}

function wrap(token: Token, mechanism: Mechanism, wrapping: Handle, key: Handle): Buffer {
  const blob = Buffer.alloc(WRAPPED_MAX_BYTES);
  return attempt('C_WrapKey', () =>
    token.cryptoki.C_WrapKey(token.anchor, mechanism, wrapping, key, blob),
  );
}

function readReceiver(publicKey: Uint8Array): KeyObject {
  try {
    const key = importPublicKey(publicKey);
    const { modulusLength: bits = 0, namedCurve } = key.asymmetricKeyDetails ?? {};
    if (key.asymmetricKeyType === 'ec' && namedCurve === 'prime256v1') return key;
    const isValidLength = bits >= RSA_BITS_MIN && bits <= RSA_BITS_MAX;
    if (key.asymmetricKeyType === 'rsa' && isValidLength) return key;
  } catch (cause) {
    throw new KeyspanError('HsmBadRecord', "the receiver's key cannot be read", { cause });
  }
  const message = "the receiver's key is neither P-256 nor RSA of 2048 to 4096 bits";
  throw new KeyspanError('HsmBadRecord', message);
}
