import type { Duplex } from 'node:stream';
import { LIMITS } from '../../core/limits.js';
import { Outbox, OUTBOX_PIECE_BYTES } from '../../core/network/outbox.js';
import { TurnQueue } from '../../core/tasks/turn-queue.js';
import type { TurnScheduler } from '../../core/tasks/turn-scheduler.js';
import type { P11Frame } from '../../protocol/p11/frames.js';
import type { P11Session } from './session.js';

export interface CallFlowOptions {
  readonly stream: Duplex;
  readonly turns: TurnScheduler;
  /** whether a large frame waits for other connections to finish theirs */
  readonly isWaiting: () => boolean;
  /** ends the connection */
  readonly end: () => void;
}

/** Paces the calls and responses of one PKCS #11 connection. */
export class CallFlow {
  readonly #options: CallFlowOptions;
  readonly #arrived: TurnQueue;
  /** calls that have waited for an earlier one of their session; they are in flight already */
  readonly #unblocked: TurnQueue;
  readonly #responses: Outbox<Buffer>;
  #inflight = 0;
  /** the size of the requests in flight */
  #inflightBytes = 0;
  #batch: Buffer[] = [];
  #isReceiving = false;
  #isStopped = false;

  constructor(options: CallFlowOptions) {
    this.#options = options;
    const { stream, turns, end } = options;
    const onProgress = (): void => this.pace();
    this.#arrived = new TurnQueue({ turns, isHeld: () => this.#isSaturated(), onProgress });
    this.#unblocked = new TurnQueue({ turns, isHeld: () => this.isBlocked });
    const write = (bytes: Buffer): void => void stream.write(bytes);
    this.#responses = new Outbox({ stream, write, backlogMaxBytes: 0, onProgress, end });
  }

  /** whether the client has stopped reading responses, in which case no call starts */
  get isBlocked(): boolean {
    return this.#responses.isBehind;
  }

  /** whether a call waits, runs, or has a response that is stuck */
  get hasCalls(): boolean {
    return this.#inflight > 0 || !this.#arrived.isEmpty || this.isBlocked;
  }

  /** Passes each frame to `take` when its turn has come. */
  receive(frames: readonly P11Frame[], take: (frame: P11Frame) => void): void {
    this.#isReceiving = true;
    for (const frame of frames) {
      this.#arrived.add(() => take(frame), frame.options.length + frame.body.length);
    }
    this.#isReceiving = false;
    this.#flush();
    this.pace();
  }

  /** Counts a call until it is answered, and makes later calls of its session wait. */
  track(
    running: Promise<void>,
    session: Pick<P11Session, 'tail'> | undefined,
    bytes: number,
  ): void {
    this.#inflight += 1;
    this.#inflightBytes += bytes;
    const tail = running.then(() => {
      if (session?.tail === tail) session.tail = undefined;
      this.#inflight -= 1;
      this.#inflightBytes -= bytes;
      this.pace();
    });
    if (session) session.tail = tail;
  }

  /** Runs a call after the previous one, in its turn, and only while the client reads. */
  async runAfter(previous: Promise<void>, work: () => Promise<void> | undefined): Promise<void> {
    await previous;
    await new Promise<void>((resume) => this.#unblocked.add(resume));
    await work();
  }

  send(frame: Buffer): void {
    if (this.#isStopped) return;
    this.#batch.push(frame);
    if (frame.length >= LIMITS.p11_large_frame_bytes) return this.#flush();
    if (this.#isReceiving || this.#batch.length > 1) return;
    // no other request is in flight, so there is nothing to batch this response with
    if (this.#inflight === 1 && this.#arrived.isEmpty) this.#flush();
    else setImmediate(() => this.#flush());
  }

  /** Ends the connection once the calls that have arrived have started. */
  finish(): void {
    const { end } = this.#options;
    if (this.#arrived.isEmpty) end();
    else this.#arrived.add(end);
  }

  /** Drops the calls that have not started, and all further responses. */
  stop(): void {
    this.#isStopped = true;
    this.#arrived.clear();
    this.#unblocked.clear();
  }

  /** Starts what may start now, and pauses reading while further calls would only pile up. */
  pace(): void {
    const { stream, isWaiting } = this.#options;
    this.#arrived.wake();
    this.#unblocked.wake();
    const mustPause = this.#isSaturated() || this.#arrived.isFull || isWaiting();
    if (mustPause === stream.isPaused()) return;
    if (mustPause) stream.pause();
    else stream.resume();
  }

  #isSaturated(): boolean {
    return (
      this.isBlocked ||
      this.#inflight >= LIMITS.p11_inflight_max ||
      this.#inflightBytes >= LIMITS.p11_inflight_max_bytes
    );
  }

  /** Sends the small responses of one event loop turn in a single write. */
  #flush(): void {
    const frames = this.#batch;
    if (frames.length === 0 || this.#isStopped) return;
    this.#batch = [];
    const bytes = frames.length === 1 ? (frames[0] as Buffer) : Buffer.concat(frames);
    for (let at = 0; at < bytes.length; at += OUTBOX_PIECE_BYTES) {
      this.#responses.send(bytes.subarray(at, at + OUTBOX_PIECE_BYTES));
    }
    if (this.isBlocked) this.pace();
  }
}
