import { randomBytes } from 'node:crypto';
import { LIMITS } from '../../../core/limits.js';
import { CHUNK_BYTES } from '../../../core/streams/chunked-gcm.js';
import { retry } from '../../../core/tasks/retry.js';
import type { S3Context } from '../context.js';
import type { SecretKey } from '../encryption/secret-key.js';
import { S3Error, s3Error } from '../errors.js';
import { MissingData } from '../files/object-files.js';
import { startChecksums, type Algorithm, type Digests } from '../formats/checksums.js';
import type { ByteRange } from '../formats/ranges.js';
import { readStatedChecksums, type StatedChecksums } from '../formats/stated-checksums.js';
import type { Manifest } from '../records/manifest.js';
import type { Content, Encryption } from '../records/schemas.js';
import type { ByteStream, S3Request } from '../request.js';

/** The bytes of a new object or part. */
export interface Source {
  readonly chunks: AsyncIterable<Buffer>;
  /** absent for a copy */
  readonly stated?: StatedChecksums;
}

/** @throws MissingContentLength, EntityTooLarge, and the errors of `readStatedChecksums` */
export function readBodySource(request: S3Request): Required<Source> {
  const { length: ProposedSize, chunks } = request.body;
  const MaxSizeAllowed = LIMITS.s3_body_max_bytes;
  if (ProposedSize === undefined) throw s3Error('MissingContentLength');
  if (ProposedSize > MaxSizeAllowed) {
    throw s3Error('EntityTooLarge', { ProposedSize, MaxSizeAllowed });
  }
  return { chunks, stated: readStatedChecksums(request) };
}

interface NewFile {
  readonly file: string;
  readonly dataKey: SecretKey;
  readonly encryption: Encryption;
  readonly source: Source;
  /** the checksums to compute */
  readonly algorithms: readonly (Algorithm | undefined)[];
}

export interface WrittenFile {
  readonly size: number;
  readonly etag: string;
  readonly digests: Digests;
}

/**
 * Encrypts data into a new file, verifies it, and then commits its record.
 * @param commit throws an S3Error only if it has changed nothing
 */
export async function storeData<T>(
  s3: S3Context,
  newFile: NewFile,
  commit: (written: WrittenFile) => Promise<T>,
): Promise<T> {
  using _held = s3.files.hold(newFile.file);
  return await s3.files.add(newFile.file, () => writeAndCommit(s3, newFile, commit));
}

async function writeAndCommit<T>(
  s3: S3Context,
  { file, dataKey, encryption, source, algorithms }: NewFile,
  commit: (written: WrittenFile) => Promise<T>,
): Promise<T> {
  // with SSE-KMS and SSE-C, the ETag must not reveal anything about the data
  const isEtagMd5 = encryption.type === 'SSE-S3';
  const needed = [...algorithms, ...(source.stated?.needed ?? [])];
  const checksums = await startChecksums(isEtagMd5 ? [...needed, 'MD5'] : needed);
  const size = await s3.files.write(file, dataKey, observe(source.chunks, checksums));
  try {
    const digests = checksums.finish();
    source.stated?.verify(digests);
    const etag = ((isEtagMd5 && digests.get('MD5')) || randomBytes(16)).toString('hex');
    await s3.step('object.written');
    return await commit({ size, etag, digests });
  } catch (error) {
    // after a failure of the store, the commit may have happened
    if (error instanceof S3Error) await s3.files.discard([file]);
    else s3.files.sweepSoon();
    throw error;
  }
}

async function* observe(
  chunks: AsyncIterable<Buffer>,
  observer: { update(bytes: Buffer): void },
): AsyncGenerator<Buffer> {
  for await (const chunk of chunks) {
    observer.update(chunk);
    yield chunk;
  }
}

/** Deletes the files that a commit has made unused. */
export async function discardUnused(s3: S3Context, files: readonly string[]): Promise<void> {
  await s3.step('object.committed').catch(() => undefined);
  await s3.files.discard(files);
}

/** @throws MissingData */
export async function readManifest(s3: S3Context, content: Content): Promise<Manifest> {
  const manifest = await s3.versions.findManifest(content);
  if (manifest) return manifest;
  throw new MissingData(content.id);
}

/**
 * Decrypts a range of an object. The first chunk is decrypted at once, so that a damaged object is
 * an error rather than a broken response.
 * @throws MissingData; KeyspanError KeyspanFileFormat
 */
export async function openData(
  s3: S3Context,
  content: Content,
  dataKey: SecretKey,
  range: ByteRange,
): Promise<ByteStream> {
  const chunks = readRange(s3, content, dataKey, range);
  const first = await chunks.next();
  return {
    async *[Symbol.asyncIterator]() {
      if (!first.done) yield first.value;
      yield* chunks;
    },
    [Symbol.asyncDispose]: async () => void (await chunks.return(undefined)),
  };
}

/** Like `openData`, but a range that is no longer than a chunk comes as one buffer. */
export async function readData(
  s3: S3Context,
  content: Content,
  dataKey: SecretKey,
  range: ByteRange,
): Promise<ByteStream | Buffer> {
  if (range.end - range.start > CHUNK_BYTES) return await openData(s3, content, dataKey, range);
  const pieces: Buffer[] = [];
  for await (const piece of readRange(s3, content, dataKey, range)) pieces.push(piece);
  return Buffer.concat(pieces);
}

async function* readRange(
  s3: S3Context,
  content: Content,
  borrowed: SecretKey,
  range: ByteRange,
): AsyncGenerator<Buffer> {
  using dataKey = borrowed.copy();
  // if the manifest still exists after this, all its files do until the end
  using _held = s3.files.hold(content.id);
  let offset = 0;
  for (const segment of (await readManifest(s3, content)).segments) {
    const start = Math.max(0, range.start - offset);
    const end = Math.min(segment.size, range.end - offset);
    // the file of an empty object is authenticated too
    if (start < end || content.size === 0) yield* s3.files.read(segment, dataKey, { start, end });
    offset += segment.size;
  }
}

/** Repeats a read if its object was replaced between the reading of the record and of the data. */
export const retryIfReplaced = <T>(read: () => Promise<T>): Promise<T> =>
  retry(read, {
    when: (error) => error instanceof MissingData,
    attempts: LIMITS.commit_attempts_max,
  });
