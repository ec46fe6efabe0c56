// AES-256-GCM in chunks (the STREAM construction), for encrypted files and S3 objects. Each chunk
// can be decrypted by itself, but only at its own position. A key must encrypt only one stream,
// because nonces start at zero. The format is specified in docs/reference/formats.md.
import { createCipheriv, createDecipheriv } from 'node:crypto';
import { wipe } from '../bytes.js';
import { KeyspanError } from '../errors.js';

/** plaintext bytes per chunk, except for the last */
export const CHUNK_BYTES = 64 * 1024;
const TAG_BYTES = 16;
export const SEALED_CHUNK_BYTES = CHUNK_BYTES + TAG_BYTES;
const NONCE_BYTES = 12;
const INDEX_MAX = 0xffffffff;

export interface ChunkPosition {
  /** counted from 0 */
  readonly index: number;
  readonly last: boolean;
}

/** The stored chunk is the ciphertext followed by the tag. */
export function sealChunk(
  key: Uint8Array,
  position: ChunkPosition,
  plaintext: Uint8Array,
): [ciphertext: Buffer, tag: Buffer] {
  const cipher = createCipheriv('aes-256-gcm', key, buildNonce(position));
  const ciphertext = cipher.update(plaintext);
  cipher.final();
  return [ciphertext, cipher.getAuthTag()];
}

/** @throws KeyspanError KeyspanFileFormat unless the chunk is authentic at this position */
export function openChunk(
  key: Uint8Array,
  position: ChunkPosition,
  sealed: Uint8Array,
): Buffer<ArrayBuffer> {
  const end = sealed.length - TAG_BYTES;
  // the last chunk may be empty only in an empty stream
  if (end < 0 || (end === 0 && position.index > 0)) throw damagedChunk();
  const options = { authTagLength: TAG_BYTES };
  const decipher = createDecipheriv('aes-256-gcm', key, buildNonce(position), options);
  decipher.setAuthTag(sealed.subarray(end));
  const plaintext = decipher.update(sealed.subarray(0, end));
  try {
    decipher.final();
  } catch {
    wipe(plaintext);
    throw damagedChunk();
  }
  return plaintext;
}

/** Seven zero bytes, the chunk's index, and a flag byte that is 1 for the last chunk. */
function buildNonce({ index, last }: ChunkPosition): Buffer {
  if (index > INDEX_MAX) throw new KeyspanError('KeyspanFileFormat', 'the file is too long');
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeUInt32BE(index, 7);
  nonce[NONCE_BYTES - 1] = last ? 1 : 0;
  return nonce;
}

const damagedChunk = (): KeyspanError =>
  new KeyspanError('KeyspanFileFormat', 'the file was changed, truncated or extended');
