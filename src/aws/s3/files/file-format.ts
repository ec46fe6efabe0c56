import type { FileHandle } from 'node:fs/promises';
import { KeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import { ByteReader } from '../../../core/streams/byte-reader.js';
import {
  CHUNK_BYTES,
  openChunk,
  SEALED_CHUNK_BYTES,
  sealChunk,
} from '../../../core/streams/chunked-gcm.js';
import type { ByteRange } from '../formats/ranges.js';

/** The magic number and the version. The format is specified in docs/reference/formats.md. */
const HEADER = Buffer.from('KEYSPANOBJ\x01', 'latin1');
const TAG_BYTES = SEALED_CHUNK_BYTES - CHUNK_BYTES;
const BATCH = LIMITS.s3_file_batch_chunks;

export interface ReadHandle extends AsyncDisposable {
  read(
    into: Buffer,
    offset: number,
    length: number,
    position: number,
  ): Promise<{ bytesRead: number }>;
}

export interface EncryptedFile<Handle> {
  readonly handle: Handle;
  readonly key: Uint8Array;
  /** awaited between two chunks */
  readonly giveWay: () => Promise<void>;
}

/**
 * Encrypts a stream into a file. One batch of chunks is written while the next is encrypted.
 * @returns the size of the plaintext
 */
export async function writeEncrypted(
  { handle, key, giveWay }: EncryptedFile<FileHandle>,
  source: AsyncIterable<Uint8Array>,
): Promise<number> {
  const reader = new ByteReader(source);
  const batch: Buffer[] = [HEADER];
  let writing = Promise.resolve();
  let size = 0;
  try {
    for await (const { bytes, last } of reader.blocks(CHUNK_BYTES)) {
      batch.push(...sealChunk(key, { index: size / CHUNK_BYTES, last }, bytes));
      size += bytes.length;
      if (last || size % (BATCH * CHUNK_BYTES) === 0) {
        await writing;
        writing = writeAll(handle, batch.splice(0));
        // a failure is thrown by the next await
        writing.catch(() => undefined);
      }
      if (!last) await giveWay();
    }
    await writing;
    return size;
  } finally {
    await reader.close();
  }
}

async function writeAll(handle: FileHandle, buffers: readonly Buffer[]): Promise<void> {
  const { bytesWritten } = await handle.writev(buffers);
  if (bytesWritten === buffers.reduce((sum, { length }) => sum + length, 0)) return;
  // a full disk first shortens a write, and reports its error only for the next one
  await handle.writeFile(Buffer.concat(buffers).subarray(bytesWritten));
}

/**
 * Decrypts a range of a file, and reads only the chunks that it touches.
 * @param size of the whole plaintext
 * @throws KeyspanError KeyspanFileFormat if those chunks were changed or moved
 */
export async function* readEncrypted(
  file: EncryptedFile<ReadHandle>,
  size: number,
  { start, end }: ByteRange,
): AsyncGenerator<Buffer> {
  const first = Math.floor(start / CHUNK_BYTES);
  const stop = Math.max(first + 1, Math.ceil(end / CHUNK_BYTES));
  const count = Math.max(1, Math.ceil(size / CHUNK_BYTES));
  const fileSize = HEADER.length + size + count * TAG_BYTES;
  const needed = HEADER.length + Math.min(BATCH, stop - first) * SEALED_CHUNK_BYTES;
  const buffers: Buffer[] = [];
  // one batch is read while the one before it is decrypted and sent
  const readBatch = (from: number): Promise<Buffer> => {
    const turn = ((from - first) / BATCH) % 2;
    const buffer = (buffers[turn] ??= Buffer.allocUnsafe(Math.min(needed, fileSize) + 1));
    const to = Math.min(from + BATCH, stop);
    const reading = readChunks(file.handle, buffer, { from, to, fileSize });
    // a failure is thrown when the batch is needed
    reading.catch(() => undefined);
    return reading;
  };
  let next = readBatch(first);
  for (let from = first; from < stop; from += BATCH) {
    const to = Math.min(from + BATCH, stop);
    const sealed = await next;
    if (to < stop) next = readBatch(to);
    for (let index = from; index < to; index += 1) {
      if (index > first) await file.giveWay();
      const at = (index - from) * SEALED_CHUNK_BYTES;
      const chunk = sealed.subarray(at, at + SEALED_CHUNK_BYTES);
      const plaintext = openChunk(file.key, { index, last: index === count - 1 }, chunk);
      const offset = index * CHUNK_BYTES;
      yield plaintext.subarray(Math.max(0, start - offset), end - offset);
    }
  }
}

/** The header is checked along with the first chunk, and the end of the file with the last. */
async function readChunks(
  handle: ReadHandle,
  buffer: Buffer,
  { from, to, fileSize }: { from: number; to: number; fileSize: number },
): Promise<Buffer> {
  const locate = (index: number): number => HEADER.length + index * SEALED_CHUNK_BYTES;
  const position = from === 0 ? 0 : locate(from);
  const length = Math.min(locate(to), fileSize) - position;
  const beyond = position + length === fileSize ? 1 : 0;
  const { bytesRead } = await handle.read(buffer, 0, length + beyond, position);
  const header = from === 0 ? HEADER : Buffer.alloc(0);
  if (bytesRead !== length || !buffer.subarray(0, header.length).equals(header)) {
    throw new KeyspanError('KeyspanFileFormat', 'the file has the wrong header or length');
  }
  return buffer.subarray(header.length, length);
}
