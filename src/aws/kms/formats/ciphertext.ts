import { hash } from 'node:crypto';
import { asBuffer, parseHex } from '../../../core/bytes.js';
import { assert } from '../../../core/assert.js';
import { KeyspanError } from '../../../core/errors.js';
import { isKmsKeyId, type KmsKeyId, type MaterialId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { Sealed } from '../../../core/vault.js';

/**
 * The ciphertext blob of symmetric KMS keys. Every version stays readable: see
 * docs/reference/formats.md for the layouts, and src/aws/kms/DESIGN.md for the reasons.
 */
const CIPHERTEXT = {
  /** "KSP", the version, the kind of key id, the key id and the material id */
  header_bytes: 53,
  length_bytes: 2,
  iv_bytes: 12,
  tag_bytes: 16,
} as const;

const MAGIC = Buffer.from('KSP');
const VERSION_UNPADDED = 0x01;
const VERSION = 0x02;

/** How many bytes AWS adds to a plaintext of at least a given length, longest first. */
const AWS_OVERHEADS: readonly (readonly [fromLength: number, overhead: number])[] = [
  [229, 162],
  [183, 161],
  [177, 160],
  [174, 159],
  [160, 158],
  [101, 157],
  [56, 156],
  [51, 155],
  [49, 154],
  [36, 153],
];
const AWS_OVERHEAD_MIN = 152;

const PADDING_AT = CIPHERTEXT.header_bytes + CIPHERTEXT.length_bytes;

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

/** Encodes the first 53 bytes of every new blob that this material encrypts. */
export function encodeHeader(keyId: KmsKeyId, materialId: MaterialId): Uint8Array {
  const [kind, hex] = encodeKeyId(keyId);
  const start = Buffer.of(...MAGIC, VERSION, kind);
  const header = Buffer.concat([start, parseHex(hex), parseHex(materialId)]);
  assert(header.length === CIPHERTEXT.header_bytes, 'a key id has 16 bytes, a material id 32');
  return header;
}

/** The length of the blob that AWS returns for a plaintext of this length. */
function measureBlob(length: number): number {
  const [, overhead = AWS_OVERHEAD_MIN] = AWS_OVERHEADS.find(([from]) => length >= from) ?? [];
  return length + overhead;
}

/** Builds a blob of the newest version, which is padded to the length of AWS's. */
export function formatCiphertext(header: Uint8Array, sealed: Sealed): Uint8Array {
  assert(sealed.iv.length === CIPHERTEXT.iv_bytes, 'an IV of 12 bytes');
  assert(sealed.tag.length === CIPHERTEXT.tag_bytes, 'a tag of 16 bytes');
  assert(header.length === CIPHERTEXT.header_bytes, 'a header of 53 bytes');
  const { iv, ciphertext, tag } = sealed;
  const blob = Buffer.allocUnsafe(measureBlob(ciphertext.length));
  const tagAt = blob.length - tag.length;
  const textAt = tagAt - ciphertext.length;
  const ivAt = textAt - iv.length;
  blob.set(header, 0);
  blob.writeUInt16BE(ciphertext.length, header.length);
  blob.fill(0, PADDING_AT, ivAt);
  blob.set(iv, ivAt);
  blob.set(ciphertext, textAt);
  blob.set(tag, tagAt);
  return blob;
}

/** Whether a blob begins like one of Keyspan's, even if the rest is damaged. */
export const hasCiphertextMagic = (blob: Uint8Array): boolean =>
  MAGIC.every((byte, at) => blob[at] === byte);

/**
 * Parses a blob without authenticating it. Returns `undefined` if it is not in Keyspan's format.
 */
export function parseCiphertext(blob: Uint8Array, ids?: FreeIds): ParsedCiphertext | undefined {
  const { header_bytes, iv_bytes, tag_bytes } = CIPHERTEXT;
  if (blob.length > LIMITS.kms_ciphertext_max_bytes) return undefined;
  if (blob.length <= header_bytes + iv_bytes + tag_bytes) return undefined;
  if (!hasCiphertextMagic(blob)) return undefined;
  const bytes = asBuffer(blob);
  const ivAt = locateIv(bytes);
  const keyId = decodeKeyId(bytes, ids);
  if (ivAt === undefined || keyId === undefined) return undefined;
  const tagAt = blob.length - tag_bytes;
  return {
    keyId,
    materialId: bytes.toString('hex', header_bytes - 32, header_bytes) as MaterialId,
    header: bytes.subarray(0, header_bytes),
    iv: bytes.subarray(ivAt, ivAt + iv_bytes),
    ciphertext: bytes.subarray(ivAt + iv_bytes, tagAt),
    tag: bytes.subarray(tagAt),
  };
}

/** Returns the IV's offset, or undefined if the version, the length or the padding is wrong. */
function locateIv(blob: Buffer): number | undefined {
  const { header_bytes, iv_bytes, tag_bytes } = CIPHERTEXT;
  const version = blob[MAGIC.length];
  if (version === VERSION_UNPADDED) return header_bytes;
  if (version !== VERSION) return undefined;
  const length = blob.readUInt16BE(header_bytes);
  if (length === 0 || blob.length !== measureBlob(length)) return undefined;
  const ivAt = blob.length - tag_bytes - length - iv_bytes;
  return blob.subarray(PADDING_AT, ivAt).every((byte) => byte === 0) ? ivAt : undefined;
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
