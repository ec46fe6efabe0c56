import { hash } from 'node:crypto';
import { asBuffer, parseHex } from '../../../core/bytes.js';
import { assert } from '../../../core/assert.js';
import { KeyspanError } from '../../../core/errors.js';
import { isKmsKeyId, type KmsKeyId, type MaterialId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { Sealed } from '../../../core/vault.js';

/**
 * The ciphertext blob of symmetric KMS keys. Its format never changes: see
 * docs/reference/formats.md for the layout, and src/aws/kms/DESIGN.md for the reasons.
 */
export const CIPHERTEXT = {
  /** "KSP" and the version */
  magic_bytes: 4,
  kind_bytes: 1,
  key_id_bytes: 16,
  material_id_bytes: 32,
  header_bytes: 53,
  iv_bytes: 12,
  tag_bytes: 16,
} as const;

/** The version of blobs from KMS's own vaults. 0x02 is reserved for external key stores. */
const VERSION_CLUSTER = 0x01;

const MAGIC = Buffer.from([0x4b, 0x53, 0x50, VERSION_CLUSTER]);
const KIND_UUID = 0x00;
const KIND_MULTI_REGION = 0x01;
const KIND_FREE = 0x02;
const MRK = 'mrk-';

/** Name-value pairs that must be given again, in any order, to decrypt. */
export type EncryptionContext = ReadonlyMap<string, string>;
const NO_CONTEXT: EncryptionContext = new Map();

/** A parsed blob. Its byte arrays are views into the blob. */
export interface ParsedCiphertext extends Sealed {
  readonly keyId: KmsKeyId;
  readonly materialId: MaterialId;
  readonly header: Uint8Array;
}

/** What stands for a free key id in a header: 16 bytes, in hex. */
export const digestFreeId = (id: string): string => hash('sha256', id, 'hex').slice(0, 32);

/** Finds the free id that has a digest. */
export interface FreeIds {
  findFreeId(digest: string): KmsKeyId | undefined;
}

function encodeKeyId(id: string): readonly [kind: number, hex: string] {
  if (!isKmsKeyId(id)) return [KIND_FREE, digestFreeId(id)];
  if (id.startsWith(MRK)) return [KIND_MULTI_REGION, id.slice(MRK.length)];
  return [KIND_UUID, id.replaceAll('-', '')];
}

/** Encodes the first 53 bytes of every blob encrypted with this material. */
export function encodeHeader(keyId: KmsKeyId, materialId: MaterialId): Uint8Array {
  const [kind, hex] = encodeKeyId(keyId);
  const header = Buffer.concat([MAGIC, Buffer.from([kind]), parseHex(hex), parseHex(materialId)]);
  assert(header.length === CIPHERTEXT.header_bytes, 'a key id has 16 bytes, a material id 32');
  return header;
}

export function formatCiphertext(header: Uint8Array, sealed: Sealed): Uint8Array {
  assert(sealed.iv.length === CIPHERTEXT.iv_bytes, 'an IV of 12 bytes');
  assert(sealed.tag.length === CIPHERTEXT.tag_bytes, 'a tag of 16 bytes');
  assert(header.length === CIPHERTEXT.header_bytes, 'a header of 53 bytes');
  const { iv, ciphertext, tag } = sealed;
  const { header_bytes, iv_bytes, tag_bytes } = CIPHERTEXT;
  const textAt = header_bytes + iv_bytes;
  const blob = Buffer.allocUnsafe(textAt + ciphertext.length + tag_bytes);
  blob.set(header, 0);
  blob.set(iv, header_bytes);
  blob.set(ciphertext, textAt);
  blob.set(tag, textAt + ciphertext.length);
  return blob;
}

/**
 * Parses a blob without authenticating it. Returns `undefined` if it is not in Keyspan's format.
 */
export function parseCiphertext(blob: Uint8Array, ids?: FreeIds): ParsedCiphertext | undefined {
  const { header_bytes, iv_bytes, tag_bytes } = CIPHERTEXT;
  if (blob.length > LIMITS.kms_ciphertext_max_bytes) return undefined;
  if (blob.length <= header_bytes + iv_bytes + tag_bytes) return undefined;
  const bytes = asBuffer(blob);
  if (bytes.compare(MAGIC, 0, MAGIC.length, 0, MAGIC.length) !== 0) return undefined;
  const keyId = decodeKeyId(bytes, ids);
  if (keyId === undefined) return undefined;
  const tagAt = blob.length - tag_bytes;
  return {
    keyId,
    materialId: bytes.toString('hex', header_bytes - 32, header_bytes) as MaterialId,
    header: bytes.subarray(0, header_bytes),
    iv: bytes.subarray(header_bytes, header_bytes + iv_bytes),
    ciphertext: bytes.subarray(header_bytes + iv_bytes, tagAt),
    tag: bytes.subarray(tagAt),
  };
}

function decodeKeyId(blob: Buffer, ids: FreeIds | undefined): KmsKeyId | undefined {
  const kind = blob[4];
  const hex = blob.toString('hex', 5, 21);
  if (kind === KIND_MULTI_REGION) return `${MRK}${hex}` as KmsKeyId;
  // no key has an id with a colon
  if (kind === KIND_FREE) return ids?.findFreeId(hex) ?? (`sha256:${hex}` as KmsKeyId);
  if (kind !== KIND_UUID) return undefined;
  const parts = [hex.slice(0, 8), hex.slice(8, 12), hex.slice(12, 16), hex.slice(16, 20)];
  return `${parts.join('-')}-${hex.slice(20)}` as KmsKeyId;
}

/**
 * The additional authenticated data of GCM: the header, and an unambiguous encoding of the
 * encryption context.
 * @throws ValidationException when the context exceeds its limit
 */
export function authenticatedData(
  header: Uint8Array,
  context: EncryptionContext = NO_CONTEXT,
): Uint8Array {
  return Buffer.concat([header, encodeContext(context)]);
}

/**
 * Encodes the number of pairs, then each pair in the byte order of the names' UTF-8: length, name,
 * length, value. Numbers are four bytes, big-endian.
 * @throws ValidationException when the context exceeds its limit
 */
export function encodeContext(context: EncryptionContext): Uint8Array {
  const pairs = Array.from(context, ([name, value]) => ({
    name: Buffer.from(name, 'utf8'),
    value: Buffer.from(value, 'utf8'),
  }));
  if (pairs.length > 1) pairs.sort((a, b) => a.name.compare(b.name));
  let length = 4;
  for (const { name, value } of pairs) length += 8 + name.length + value.length;
  if (length > LIMITS.kms_context_max_bytes) throw contextTooLong();
  const encoded = Buffer.alloc(length);
  let at = encoded.writeUInt32BE(pairs.length, 0);
  for (const { name, value } of pairs) {
    at = encoded.writeUInt32BE(name.length, at);
    at += name.copy(encoded, at);
    at = encoded.writeUInt32BE(value.length, at);
    at += value.copy(encoded, at);
  }
  return encoded;
}

function contextTooLong(): KeyspanError {
  const max = LIMITS.kms_context_max_bytes;
  return new KeyspanError(
    'ValidationException',
    `The encryption context must be at most ${max} bytes long.`,
  );
}
