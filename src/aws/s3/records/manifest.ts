import { randomBytes } from 'node:crypto';
import { asBuffer } from '../../../core/bytes.js';
import type { Write } from '../../../core/commit.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { decodeValue } from '../../../store/value.js';
import { put, type RecordStore } from './record-store.js';
import { manifestSchema, type Content } from './schemas.js';

/** One file of an object. */
export interface Segment {
  readonly file: string;
  /** of the plaintext */
  readonly size: number;
}

/** The files that make up an object, in order. */
export interface Manifest {
  readonly segments: readonly Segment[];
  /** see `manifestSchema` */
  readonly checksums?: Uint8Array | undefined;
}

const ID_BYTES = 16;
const SUFFIX_BYTES = 8;
const SIZE_BYTES = 6;
const ENTRY_BYTES = SUFFIX_BYTES + SIZE_BYTES;

/** A file's name is the id of its content. For a part, a dot and a random suffix follow. */
export const FILE_NAME = /^[0-9a-f]{32}(?:\.[0-9a-f]{16})?$/;
export const getContentId = (file: string): string => file.slice(0, 2 * ID_BYTES);
export const newContentId = (): string => randomBytes(ID_BYTES).toString('hex');
export const newPartFile = (uploadId: string): string =>
  `${uploadId}.${randomBytes(SUFFIX_BYTES).toString('hex')}`;

/** Packs the parts, so that 10,000 of them and their checksums fit into one value. */
export function putManifest(id: string, { segments, checksums }: Manifest): Write {
  const parts = Buffer.alloc(segments.length * ENTRY_BYTES);
  for (const [index, { file, size }] of segments.entries()) {
    parts.write(file.slice(id.length + 1), index * ENTRY_BYTES, 'hex');
    parts.writeUIntBE(size, index * ENTRY_BYTES + SUFFIX_BYTES, SIZE_BYTES);
  }
  return put(KEYSPACE.s3Manifest(id), { parts, checksums });
}

export function decodeManifest(id: string, value: Uint8Array): Manifest {
  const { parts: packed, checksums } = decodeValue(value, manifestSchema);
  const parts = asBuffer(packed);
  const segments: Segment[] = [];
  for (let at = 0; at < parts.length; at += ENTRY_BYTES) {
    const file = `${id}.${parts.toString('hex', at, at + SUFFIX_BYTES)}`;
    segments.push({ file, size: parts.readUIntBE(at + SUFFIX_BYTES, SIZE_BYTES) });
  }
  return { segments, checksums };
}

/** @returns undefined if the object was deleted after its record was read */
export async function findManifest(
  store: RecordStore,
  { id, parts, size }: Content,
): Promise<Manifest | undefined> {
  if (parts === undefined) return { segments: [{ file: id, size }] };
  const entry = await store.get(KEYSPACE.s3Manifest(id));
  return entry && decodeManifest(id, entry.value);
}
