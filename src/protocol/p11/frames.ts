import { LIMITS } from '../../core/limits.js';
import { P11WireError } from './wire.js';

/** A frame of a request or a reply. */
export interface P11Frame {
  /** chosen by the client for each call, never 0; replies repeat it */
  readonly code: number;
  /**
   * the name of the client's module; empty in replies. For its use in Keyspan's dialect, see
   * `isQuiet`
   */
  readonly options: Buffer;
  readonly body: Buffer;
}

/**
 * Whether a request in Keyspan's dialect is answered only if it fails. This lets Keyspan's module
 * send an Init together with the call that uses it.
 */
export const isQuiet = ({ options }: P11Frame): boolean => options.length === 1;

const HEAD_BYTES = 12;

/**
 * Splits a stream into frames, after the version byte. Frames within one chunk share its memory.
 * Others are collected in a buffer that grows with the received data, not with the announced
 * length, so that large bodies are copied only a few times.
 */
export class P11FrameReader {
  #held: Buffer = Buffer.alloc(0);
  #length = 0;
  /** bytes needed to continue: a header, or the whole frame */
  #needed = HEAD_BYTES;

  /** whether a frame is incomplete */
  get partial(): boolean {
    return this.#length > 0;
  }

  /**
   * Returns the frames that `chunk` completes.
   * @throws P11WireError for a length over its limit or a code of 0, after which the stream is
   * unusable
   */
  push(chunk: Buffer): P11Frame[] {
    let bytes = chunk;
    if (this.#length > 0) {
      this.#hold(chunk);
      if (this.#length < this.#needed) return [];
      bytes = this.#held.subarray(0, this.#length);
    }
    const frames: P11Frame[] = [];
    let at = 0;
    let needed = HEAD_BYTES;
    while (bytes.length - at >= HEAD_BYTES) {
      needed = frameLength(bytes, at);
      if (bytes.length - at < needed) break;
      frames.push(frameAt(bytes, at, needed));
      at += needed;
      needed = HEAD_BYTES;
    }
    this.#keep(bytes, at, needed);
    return frames;
  }

  /** Keeps the rest of `bytes`. Memory of returned frames is never overwritten. */
  #keep(bytes: Buffer, at: number, needed: number): void {
    this.#needed = needed;
    if (at === 0 && this.#length > 0) return;
    this.#held = Buffer.alloc(0);
    this.#length = 0;
    if (at < bytes.length) this.#hold(bytes.subarray(at));
  }

  #hold(chunk: Buffer): void {
    const length = this.#length + chunk.length;
    if (length > this.#held.length) {
      const grown = Buffer.allocUnsafeSlow(Math.max(length, this.#held.length * 2));
      grown.set(this.#held.subarray(0, this.#length));
      this.#held = grown;
    }
    this.#held.set(chunk, this.#length);
    this.#length = length;
  }
}

/** The length of the frame at `at`, including its header. */
function frameLength(bytes: Buffer, at: number): number {
  const options = bytes.readUInt32BE(at + 4);
  const body = bytes.readUInt32BE(at + 8);
  if (bytes.readUInt32BE(at) === 0) throw new P11WireError('a call has the code 0');
  if (options > LIMITS.p11_options_max_bytes) {
    throw new P11WireError(`options of ${options} bytes exceed the size limit`);
  }
  if (body > LIMITS.p11_body_max_bytes) {
    throw new P11WireError(`a body of ${body} bytes exceeds the size limit`);
  }
  return HEAD_BYTES + options + body;
}

function frameAt(bytes: Buffer, at: number, length: number): P11Frame {
  const bodyAt = at + HEAD_BYTES + bytes.readUInt32BE(at + 4);
  return {
    code: bytes.readUInt32BE(at),
    options: bytes.subarray(at + HEAD_BYTES, bodyAt),
    body: bytes.subarray(bodyAt, at + length),
  };
}
