import { Duplex } from 'node:stream';
import { LIMITS } from '../../core/limits.js';
import { findSlotOfSession } from '../../protocol/keyspan/cloudhsm-client.js';
import { CALLS_WITHOUT_SESSION, findCallById } from '../../protocol/p11/calls.js';
import { ERROR_ID, listOrCount, readRequest, writeReply } from '../../protocol/p11/codec.js';
import { P11FrameReader, type P11Frame } from '../../protocol/p11/frames.js';
import { P11_DIALECT, P11Reader } from '../../protocol/p11/wire.js';

/** A call that went to every cluster. */
interface Broadcast {
  /** how many clusters have yet to reply */
  left: number;
  /** the first error, or else any reply */
  reply?: P11Frame;
}

/**
 * Joins the streams of several clusters into one, on which the n-th cluster is slot n. Each daemon
 * knows its slot's id and takes its session handles from that slot's range, so calls and replies
 * pass unchanged. If one stream ends, all do, and the module connects again.
 */
export class SlotRouter extends Duplex {
  readonly #streams: readonly Duplex[];
  readonly #requests = new P11FrameReader({ cutsUpTo: LIMITS.p11_refused_body_max_bytes });
  readonly #broadcasts = new Map<number, Broadcast>();
  #isGreeted = false;

  constructor(streams: readonly Duplex[]) {
    super();
    this.#streams = streams;
    for (const stream of streams) this.#listen(stream);
  }

  override _write(chunk: Buffer, _encoding: string, done: (error?: Error) => void): void {
    try {
      for (const frame of this.#requests.push(this.#greet(chunk))) this.#route(frame);
    } catch (error) {
      return done(error as Error);
    }
    this.#whenDrained(done);
  }

  #whenDrained(done: () => void): void {
    const full = this.#streams.find((stream) => stream.writableNeedDrain);
    if (full) full.once('drain', () => this.#whenDrained(done));
    else done();
  }

  override _read(): void {
    for (const stream of this.#streams) stream.resume();
  }

  override _final(done: () => void): void {
    for (const stream of this.#streams) stream.end();
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    for (const stream of this.#streams) stream.destroy();
    done(error);
  }

  /** Handles the version byte that precedes the frames. Only Keyspan's module starts a bridge. */
  #greet(chunk: Buffer): Buffer {
    if (this.#isGreeted) return chunk;
    this.#isGreeted = true;
    for (const stream of this.#streams) stream.write(Buffer.of(P11_DIALECT));
    this.push(Buffer.of(P11_DIALECT));
    return chunk.subarray(1);
  }

  #route(frame: P11Frame): void {
    const call = findCallById(frame.body.readUInt32BE())?.name;
    if (call === 'C_GetSlotList') return this.#listSlots(frame);
    if (call === 'C_Initialize' || call === 'C_Finalize') {
      this.#broadcasts.set(frame.code, { left: this.#streams.length });
      for (const stream of this.#streams) stream.write(encodeFrame(frame));
      return;
    }
    // any cluster refuses an unknown slot or session, and answers calls that name neither
    const stream = this.#streams[findSlot(frame) - 1] ?? this.#streams[0];
    stream?.write(encodeFrame(frame));
  }

  #listSlots({ code, body }: P11Frame): void {
    const [, capacity] = readRequest(body, P11_DIALECT).args as [number, number];
    const slots = this.#streams.map((_, at) => at + 1);
    this.push(writeReply(code, 'C_GetSlotList', [listOrCount(slots, capacity)], P11_DIALECT));
  }

  #listen(stream: Duplex): void {
    const replies = new P11FrameReader();
    let versionBytes = 1;
    stream.on('data', (chunk: Buffer) => {
      try {
        for (const frame of replies.push(chunk.subarray(versionBytes))) {
          const reply = this.#collect(frame);
          if (reply && !this.push(encodeFrame(reply))) stream.pause();
        }
        versionBytes = 0;
      } catch (error) {
        this.destroy(error as Error);
      }
    });
    stream.on('error', (error) => this.destroy(error));
    for (const event of ['end', 'close']) stream.once(event, () => this.destroy());
  }

  /** @returns the reply for the application, unless more clusters have to answer first */
  #collect(frame: P11Frame): P11Frame | undefined {
    const broadcast = this.#broadcasts.get(frame.code);
    if (!broadcast) return frame;
    if (broadcast.reply?.body.readUInt32BE() !== ERROR_ID) broadcast.reply = frame;
    broadcast.left -= 1;
    if (broadcast.left > 0) return undefined;
    this.#broadcasts.delete(frame.code);
    return broadcast.reply;
  }
}

/** Finds the slot of a call from its first argument, without decoding the others. */
function findSlot({ body }: P11Frame): number {
  const reader = new P11Reader(body);
  const call = findCallById(reader.u32());
  if (!call?.request.startsWith('u') || call.name === 'C_LocalAnswer') return 1;
  reader.expect(call.request);
  const first = reader.u64();
  return CALLS_WITHOUT_SESSION.has(call.name) ? first : findSlotOfSession(first);
}

/** A call that was cut is padded, so that the daemon too refuses it for its size. */
function encodeFrame({ code, options, body, isCut }: P11Frame): Buffer {
  const length = isCut ? LIMITS.p11_body_max_bytes + 1 : body.length;
  const head = Buffer.alloc(12);
  for (const [at, number] of [code, options.length, length].entries())
    head.writeUInt32BE(number, 4 * at);
  return Buffer.concat([head, options, body], head.length + options.length + length);
}
