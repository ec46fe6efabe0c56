import { createHash, hash } from 'node:crypto';
import { LIMITS } from '../../../core/limits.js';
import { s3Error } from '../errors.js';
import { isSignatureOf, type ChunkSigning } from './signature-v4.js';

/** The aws-chunked encoding (S3 API reference, "Signature calculations for multiple chunks"). */
export interface ChunkedBody {
  /** absent if the chunks have no signatures, or if any is accepted */
  readonly signing: ChunkSigning | undefined;
  /** the name of the one trailer that the request has announced */
  readonly trailer: string | undefined;
  /** receives that trailer */
  readonly trailers: Map<string, string>;
}

const CHUNK_HEAD = /^([0-9a-f]{1,12})(?:;chunk-signature=([0-9a-f]{64}))?$/i;
const TRAILER_SIGNATURE = 'x-amz-trailer-signature';
const EMPTY_HASH = hash('sha256', '', 'hex');

/**
 * Decodes a body. Data is passed on before its chunk's signature is verified, so it must not be
 * used before the body has ended without an error.
 * @throws IncompleteBody, InvalidChunkSizeError, MalformedTrailerError, SignatureDoesNotMatch
 */
export async function* decodeChunks(
  source: AsyncIterator<Buffer>,
  body: ChunkedBody,
): AsyncGenerator<Buffer> {
  const reader = new FrameReader(source);
  const chain = body.signing && new SignatureChain(body.signing);
  for (let previous = Infinity; previous > 0;) {
    const [, hex, signature = ''] = CHUNK_HEAD.exec((await reader.line()) ?? '') ?? [];
    if (hex === undefined) throw s3Error('IncompleteBody');
    const size = Number.parseInt(hex, 16);
    if (chain && size > 0 && previous < LIMITS.s3_signed_chunk_min_bytes) {
      throw s3Error('InvalidChunkSizeError', { BadChunkSize: previous });
    }
    const sha256 = chain && createHash('sha256');
    for (let left = size; left > 0;) {
      const data = await reader.take(left);
      sha256?.update(data);
      left -= data.length;
      yield data;
    }
    chain?.verify(signature, 'PAYLOAD', `${EMPTY_HASH}\n${sha256?.digest('hex')}`);
    if (size > 0 && (await reader.line()) !== '') throw s3Error('IncompleteBody');
    previous = size;
  }
  await readTrailers(reader, body, chain);
}

/** Clients differ in the empty lines that they put between and after the trailers. */
async function readTrailers(
  reader: FrameReader,
  { trailer, trailers }: ChunkedBody,
  chain: SignatureChain | undefined,
): Promise<void> {
  let length = 0;
  for (let line = await reader.line(); line !== undefined; line = await reader.line()) {
    length += line.length + 1;
    const [, given = '', value = ''] = /^([^:]*):(.*)$/.exec(line) ?? [];
    const name = given.toLowerCase();
    const isExpected = (name === trailer || name === TRAILER_SIGNATURE) && !trailers.has(name);
    if (length > LIMITS.s3_chunk_framing_max_bytes || (line !== '' && !isExpected)) {
      throw s3Error('MalformedTrailerError');
    }
    if (line !== '') trailers.set(name, value.trim());
  }
  if (trailer === undefined) return;
  const signed = hash('sha256', `${trailer}:${trailers.get(trailer)}\n`, 'hex');
  chain?.verify(trailers.get(TRAILER_SIGNATURE) ?? '', 'TRAILER', signed);
}

/** Each signature covers the one before, so chunks cannot be dropped or reordered. */
class SignatureChain {
  readonly #signing: ChunkSigning;
  #previous: string;

  constructor(signing: ChunkSigning) {
    this.#signing = signing;
    this.#previous = signing.seed;
  }

  verify(signature: string, kind: 'PAYLOAD' | 'TRAILER', hashes: string): void {
    const { context, sign } = this.#signing;
    const text = `AWS4-HMAC-SHA256-${kind}\n${context}\n${this.#previous}\n${hashes}`;
    if (!isSignatureOf(signature, text, sign)) throw s3Error('SignatureDoesNotMatch');
    this.#previous = signature;
  }
}

/** Reads lines and data from a stream, without copying the data. */
class FrameReader {
  readonly #source: AsyncIterator<Buffer>;
  #buffered: Buffer = Buffer.alloc(0);

  constructor(source: AsyncIterator<Buffer>) {
    this.#source = source;
  }

  /** @returns the line without its ending, or undefined at the end of the stream */
  async line(): Promise<string | undefined> {
    let text = '';
    while (await this.#fill()) {
      const end = this.#buffered.indexOf('\n');
      const length = end < 0 ? this.#buffered.length : end + 1;
      if (text.length + length > LIMITS.s3_chunk_framing_max_bytes) throw s3Error('IncompleteBody');
      text += this.#consume(length).toString('latin1');
      if (end >= 0) return text.replace(/\r?\n$/, '');
    }
    return text === '' ? undefined : text;
  }

  /** Reads at least one byte and at most `max`. */
  async take(max: number): Promise<Buffer> {
    if (!(await this.#fill())) throw s3Error('IncompleteBody');
    return this.#consume(max);
  }

  #consume(length: number): Buffer {
    const bytes = this.#buffered.subarray(0, length);
    this.#buffered = this.#buffered.subarray(bytes.length);
    return bytes;
  }

  async #fill(): Promise<boolean> {
    while (this.#buffered.length === 0) {
      const next = await this.#source.next();
      if (next.done) return false;
      this.#buffered = next.value;
    }
    return true;
  }
}
