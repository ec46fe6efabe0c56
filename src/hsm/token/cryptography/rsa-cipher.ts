import { constants, publicEncrypt } from 'node:crypto';
import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { importPublicKey, extractRsaParts } from '../../../core/cryptography/spki.js';
import { RSA_RAW } from '../mechanism.js';
import type { Handle, Token } from '../token.js';
import { decryptWith } from './cipher.js';
import { padOaep, padPkcs1, unpadOaep, unpadPkcs1, type Oaep } from './rsa-padding.js';
import { undecryptable } from './undecryptable.js';

/** The padding of an RSA encryption. */
export type RsaPadding = { readonly name: 'pkcs1' | 'none' } | ({ readonly name: 'oaep' } & Oaep);

/**
 * Encrypts with a public key, outside the token, because nothing here is secret.
 * @throws KeyspanError HsmDataInvalid when the data is too long
 */
export function rsaEncryptData(spki: Uint8Array, padding: RsaPadding, data: Uint8Array): Buffer {
  const { n } = extractRsaParts(spki);
  const key = importPublicKey(spki);
  const padded = pad(padding, data, n);
  return publicEncrypt({ key, padding: constants.RSA_NO_PADDING }, padded);
}

function pad(padding: RsaPadding, data: Uint8Array, n: Buffer): Buffer {
  if (padding.name === 'pkcs1') return padPkcs1(data, n.length);
  if (padding.name === 'oaep') return padOaep(data, n.length, padding);
  return rawBlock(data, n);
}

/**
 * Left-pads the data with zeros to the length of the modulus.
 * @throws KeyspanError HsmDataInvalid
 */
export function rawBlock(data: Uint8Array, n: Buffer): Buffer {
  if (data.length > n.length) throw new KeyspanError('HsmDataInvalid', 'the data is too long');
  const block = Buffer.concat([Buffer.alloc(n.length - data.length), data]);
  if (Buffer.compare(block, n) < 0) return block;
  throw new KeyspanError('HsmDataInvalid', 'the data is not less than the modulus');
}

/** No return value indicates bad padding, because the token does not check it. */
const NO_CODES: ReadonlySet<number> = new Set();

/**
 * Decrypts with a private key. The token does the arithmetic, and the padding is removed here.
 * @param key `spki` is its public key
 * @throws KeyspanError HsmDataInvalid, which does not give the reason
 */
export function rsaDecryptData(
  token: Token,
  key: { readonly handle: Handle; readonly spki: Uint8Array },
  padding: RsaPadding,
  data: Uint8Array,
): Buffer {
  const { n } = extractRsaParts(key.spki);
  if (data.length !== n.length) throw undecryptable();
  const block = rawBlock(data, n);
  const decrypted = decryptWith(token, key.handle, RSA_RAW, block, NO_CODES);
  const padded = Buffer.concat([Buffer.alloc(n.length - decrypted.length), decrypted]);
  try {
    if (padding.name === 'none') return Buffer.from(padded);
    return padding.name === 'oaep' ? unpadOaep(padded, padding) : unpadPkcs1(padded);
  } finally {
    wipe(padded, decrypted);
  }
}
