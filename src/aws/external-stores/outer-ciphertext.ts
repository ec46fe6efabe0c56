import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import type { OuterCiphertext } from '../../protocol/xks/kms-requests.js';

const VERSION = 1;
/** stored instead of the metadata length if the proxy returned no metadata */
const NO_METADATA = 0xff;

/** Encodes a proxy's ciphertext for a ciphertext blob; docs/reference/formats.md has the layout. */
export function encodeOuter(outer: OuterCiphertext): Uint8Array {
  const { ciphertextMetadata: metadata, initializationVector: iv } = outer;
  const head = Buffer.of(VERSION, iv.length, metadata ? metadata.length : NO_METADATA);
  const { authenticationTag, ciphertext } = outer;
  return Buffer.concat([head, iv, metadata ?? Buffer.alloc(0), authenticationTag, ciphertext]);
}

/** @throws VaultDataInvalid */
export function decodeOuter(bytes: Uint8Array): OuterCiphertext {
  const [version, ivLength = 0, given = NO_METADATA] = bytes;
  const metadataLength = given === NO_METADATA ? 0 : given;
  const metadataAt = 3 + ivLength;
  const tagAt = metadataAt + metadataLength;
  const textAt = tagAt + XKS_BOUNDS.tag_bytes;
  const isSound =
    version === VERSION &&
    (ivLength === 12 || ivLength === 16) &&
    metadataLength <= XKS_BOUNDS.metadata_bytes &&
    bytes.length > textAt;
  if (!isSound) throw new KeyspanError('VaultDataInvalid');
  const all = asBuffer(bytes);
  return {
    initializationVector: all.subarray(3, metadataAt),
    ...(given !== NO_METADATA && { ciphertextMetadata: all.subarray(metadataAt, tagAt) }),
    authenticationTag: all.subarray(tagAt, textAt),
    ciphertext: all.subarray(textAt),
  };
}
