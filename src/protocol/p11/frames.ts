import { LIMITS } from '../../core/limits.js';
import { P11WireError } from './wire.js';

/** A frame of a request or a reply. */
export interface P11Frame {
  /** chosen by the client for each call, never 0; replies repeat it */
  readonly code: number;
  /**
   * the name of the client's module; empty in replies. For its use in Keyspan's dialect, see
   * `isQuiet`, `readProgram` and `readCallNotes`
   */
  readonly options: Buffer;
  readonly body: Buffer;
  /** set if the body is over the size limit, in which case `body` is only its beginning */
  readonly isCut?: true;
}

/**
 * Whether a request in Keyspan's dialect is answered only if it fails. This lets Keyspan's module
 * send an Init together with the call that uses it.
 */
export const isQuiet = ({ options }: P11Frame): boolean => options.length === 1;

/** The option byte of a quiet Init whose operation an HSM received directly and never answered. */
export const UNANSWERED_OPTION = 2;

/** The process at the other end of a connection, by its own account. */
export interface Program {
  /** the name that it started with */
  readonly program: string;
  readonly pid: number;
  /** if it has set a title: its current name, and then any others that `--program` accepts */
  readonly otherNames?: readonly string[];
}

const PROGRAM_NAMES_MAX = 3;

/**
 * Reads the options of C_Initialize in Keyspan's dialect: "PID NAME", and each other name after a
 * zero byte. Older modules send none.
 */
export function readProgram({ options }: P11Frame): Program | undefined {
  const [first = '', ...otherNames] = options.toString().split('\0', PROGRAM_NAMES_MAX);
  const [, pid, program] = /^(\d{1,10}) (.{1,64})$/s.exec(first) ?? [];
  if (program === undefined) return undefined;
  return { program, pid: Number(pid), ...(otherNames.length > 0 && { otherNames }) };
}

/** The fields with which traces and lists name a program. */
export const describeProgram = (given: Program | undefined) =>
  given && { program: given.program, pid: given.pid };

/** One run of a program, which includes its reconnections and its forked children. */
export interface ProgramRun {
  readonly id: number;
  readonly isFirstConnection: boolean;
}

/** Reads the last argument of C_Initialize: "run ID CONNECTIONS". Older modules send none. */
export function readRun(reserved: Uint8Array | null): ProgramRun | undefined {
  const [, id, earlier] =
    /^run ([\da-f]{12}) (\d+)$/.exec(Buffer.from(reserved ?? []).toString()) ?? [];
  return id ? { id: Number.parseInt(id, 16), isFirstConnection: earlier === '0' } : undefined;
}

const HEAD_BYTES = 12;
/** enough for a request's call, signature and session */
const CUT_BODY_BYTES = 64;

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
  /** bytes of a cut frame that are still to be discarded */
  #surplus = 0;
  readonly #bodyMax: number;

  /** @param options.cutsUpTo bodies over the size limit are cut, not rejected, up to this size */
  constructor(options: { readonly cutsUpTo?: number } = {}) {
    this.#bodyMax = options.cutsUpTo ?? LIMITS.p11_body_max_bytes;
  }

  /** whether a frame is incomplete */
  get partial(): boolean {
    return this.#length > 0 || this.#surplus > 0;
  }

  /** the size that the incomplete frame will have in memory */
  get expectedBytes(): number {
    return this.#needed;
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
    let at = this.#discard(bytes.length);
    let needed = HEAD_BYTES;
    while (bytes.length - at >= HEAD_BYTES) {
      needed = frameLength(bytes, at, this.#bodyMax);
      if (bytes.length - at < needed) break;
      const frame = frameAt(bytes, at, needed);
      this.#surplus = bytes.readUInt32BE(at + 8) - frame.body.length;
      frames.push(this.#surplus > 0 ? { ...frame, isCut: true } : frame);
      at += needed;
      at += this.#discard(bytes.length - at);
      needed = HEAD_BYTES;
    }
    this.#keep(bytes, at, needed);
    return frames;
  }

  /** @returns how many of the available bytes belong to a cut frame */
  #discard(available: number): number {
    const count = Math.min(this.#surplus, available);
    this.#surplus -= count;
    return count;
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
      const doubled = Math.min(this.#held.length * 2, this.#needed);
      const grown = Buffer.allocUnsafeSlow(Math.max(length, doubled));
      grown.set(this.#held.subarray(0, this.#length));
      this.#held = grown;
    }
    this.#held.set(chunk, this.#length);
    this.#length = length;
  }
}

/** How much of the frame at `at` is kept, including its header. */
function frameLength(bytes: Buffer, at: number, bodyMax: number): number {
  const options = bytes.readUInt32BE(at + 4);
  const body = bytes.readUInt32BE(at + 8);
  if (bytes.readUInt32BE(at) === 0) throw new P11WireError('a call has the code 0');
  if (options > LIMITS.p11_options_max_bytes) {
    throw new P11WireError(`options of ${options} bytes exceed the size limit`);
  }
  if (body > bodyMax) {
    throw new P11WireError(`a body of ${body} bytes exceeds the size limit`);
  }
  return HEAD_BYTES + options + (body > LIMITS.p11_body_max_bytes ? CUT_BODY_BYTES : body);
}

/** Whether an encoded frame is too large for its receiver. */
export const isOverLimit = (frame: Buffer): boolean =>
  frame.length - HEAD_BYTES > LIMITS.p11_body_max_bytes;

function frameAt(bytes: Buffer, at: number, length: number): P11Frame {
  const bodyAt = at + HEAD_BYTES + bytes.readUInt32BE(at + 4);
  return {
    code: bytes.readUInt32BE(at),
    options: bytes.subarray(at + HEAD_BYTES, bodyAt),
    body: bytes.subarray(bodyAt, at + length),
  };
}
