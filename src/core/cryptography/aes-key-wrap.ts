// AES key wrap with padding (RFC 5649) using OpenSSL, for keys that this process holds in memory.
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { wipe } from '../bytes.js';

/** The alternative initial value of RFC 5649. */
const IV = Buffer.from('a65959a6', 'hex');

const nameFor = (key: Uint8Array): string => `id-aes${key.length * 8}-wrap-pad`;

/** @param key 16, 24 or 32 bytes */
export function wrapPadded(key: Uint8Array, payload: Uint8Array): Buffer {
  const cipher = createCipheriv(nameFor(key), key, IV);
  return Buffer.concat([cipher.update(payload), cipher.final()]);
}

/**
 * @returns the data, which the caller wipes
 * @throws OpenSSL's error when the data was not wrapped with `key`
 */
export function unwrapPadded(key: Uint8Array, wrapped: Uint8Array): Buffer {
  const decipher = createDecipheriv(nameFor(key), key, IV);
  const first = decipher.update(wrapped);
  try {
    return Buffer.concat([first, decipher.final()]);
  } finally {
    wipe(first);
  }
}
