import type { EventEmitter } from 'node:events';
import { Duplex } from 'node:stream';
import { LIMITS } from '../limits.js';

/** The parts of a ws WebSocket that a stream uses. */
export interface Carrier extends Pick<EventEmitter, 'on'> {
  send(message: string | Uint8Array): void;
  close(code?: number): void;
  terminate(): void;
}

/** The close code of a finished stream. After any other code, the client may resume the stream. */
const CLOSE_FINISHED = 1000;
const END = 'end';
/** Marks the end of the data in one direction. It counts as one byte. */
const END_PIECE = Buffer.alloc(1);
const POSITION = /^(\d{1,15}) (\d{1,15})$/;
const PIECE_BYTES = 65_536;

/**
 * A byte stream that outlives its connections. Each end has one, and attaches a new WebSocket when
 * the old one breaks. Binary messages carry the bytes.
 *
 * The text message `RECEIVED TAKEN` starts each connection and is repeated periodically. RECEIVED
 * is the number of bytes that arrived, which need not be resent. TAKEN is the number that the
 * application has consumed, which limits how much may be in flight. The text message `end` closes
 * one direction.
 */
export class ResumableStream extends Duplex {
  readonly #broken: () => void;
  #carrier: Carrier | undefined;
  /** whether the peer has reported its position on this connection */
  #isOpen = false;
  /** whether the peer has destroyed its stream */
  #isPeerDestroyed = false;
  /** sent but not acknowledged, so possibly lost */
  #sent: Buffer[] = [];
  #unsent: Buffer[] = [];
  /** positions in the outgoing stream: the first byte in #sent, and the next byte to send */
  #confirmed = 0;
  #next = 0;
  /** the number of bytes that the peer's application has consumed */
  #taken = 0;
  /** called when everything is sent */
  #written: (() => void) | undefined;
  /** called when the peer has everything */
  #finished: (() => void) | undefined;
  /** received, but not yet consumed by the application */
  #inbox: Buffer[] = [];
  #inboxBytes = 0;
  #received = 0;
  #reported = 0;
  #isWanted = false;

  /** @param broken called when a connection breaks before the stream is finished */
  constructor(broken: () => void) {
    super();
    this.#broken = broken;
  }

  /** whether no connection carries the stream at the moment */
  get isDetached(): boolean {
    return this.#carrier === undefined;
  }

  /** Continues over a connection that has just been opened. */
  attach(carrier: Carrier): void {
    this.#carrier?.terminate();
    if (this.destroyed) return carrier.close(CLOSE_FINISHED);
    this.#carrier = carrier;
    this.#isOpen = false;
    const ifPresent =
      <T extends unknown[]>(work: (...args: T) => void) =>
      (...args: T): void => {
        if (this.#carrier === carrier) work(...args);
      };
    // a 'close' event follows every error
    carrier.on('error', () => undefined);
    carrier.on(
      'message',
      ifPresent((data: Buffer, isBinary: boolean) => this.#handleMessage(data, isBinary)),
    );
    carrier.on(
      'close',
      ifPresent((code: number) => this.#handleClose(code)),
    );
    this.#reportPosition();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) {
      this.#unsent.push(chunk.subarray(at, at + PIECE_BYTES));
    }
    this.#written = done;
    this.#send();
  }

  override _final(done: () => void): void {
    this.#unsent.push(END_PIECE);
    this.#finished = done;
    this.#send();
  }

  override _read(): void {
    this.#isWanted = true;
    this.#deliver();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    const carrier = this.#carrier;
    this.#carrier = undefined;
    carrier?.close(CLOSE_FINISHED);
    this.#sent = [];
    this.#unsent = [];
    this.#inbox = [];
    done(error);
  }

  #send(): void {
    if (this.#isPeerDestroyed) {
      this.#unsent = [];
      this.#finish();
    } else if (!this.#isOpen || !this.#carrier || !this.#sendTo(this.#carrier)) return;
    const written = this.#written;
    this.#written = undefined;
    written?.();
  }

  /** The peer may acknowledge the end and then destroy its stream, which must count only once. */
  #finish(): void {
    const finished = this.#finished;
    this.#finished = undefined;
    finished?.();
  }

  /** @returns whether everything is sent */
  #sendTo(carrier: Carrier): boolean {
    while (this.#unsent.length > 0) {
      if (this.#next - this.#taken >= LIMITS.p11_window_bytes) return false;
      const piece = this.#unsent.shift() as Buffer;
      this.#sent.push(piece);
      this.#next += piece.length;
      carrier.send(piece === END_PIECE ? END : piece);
    }
    return true;
  }

  #handleMessage(data: Buffer, isBinary: boolean): void {
    const text = isBinary ? undefined : data.toString('latin1');
    if (text !== undefined && text !== END) return this.#handlePosition(text);
    const piece = isBinary ? data : END_PIECE;
    this.#received += piece.length;
    this.#inboxBytes += piece.length;
    this.#inbox.push(piece);
    if (piece === END_PIECE) this.#reportPosition();
    // a peer that respects the window exceeds it by less than one piece
    if (this.#inboxBytes >= LIMITS.p11_window_bytes + PIECE_BYTES) this.#refuse();
    else this.#deliver();
  }

  #handlePosition(text: string): void {
    const [, received, taken] = POSITION.exec(text) ?? [];
    if (received === undefined || !this.#confirm(Number(received), Number(taken))) {
      return this.#refuse();
    }
    if (!this.#isOpen) {
      this.#isOpen = true;
      this.#unsent.unshift(...this.#sent);
      this.#sent = [];
      this.#next = this.#confirmed;
    }
    this.#send();
  }

  /**
   * Drops what the peer has acknowledged.
   * @returns false if the positions are impossible
   */
  #confirm(received: number, taken: number): boolean {
    if (received < this.#confirmed || received > this.#next) return false;
    if (taken < this.#taken || taken > received) return false;
    this.#taken = taken;
    while (this.#confirmed < received) {
      const piece = this.#sent.shift() as Buffer;
      const rest = piece.subarray(received - this.#confirmed);
      this.#confirmed += piece.length - rest.length;
      if (rest.length > 0) this.#sent.unshift(rest);
      else if (piece === END_PIECE) this.#finish();
    }
    return true;
  }

  #deliver(): void {
    while (this.#isWanted && this.#inbox.length > 0) {
      const piece = this.#inbox.shift() as Buffer;
      this.#inboxBytes -= piece.length;
      this.#isWanted = this.push(piece === END_PIECE ? null : piece);
    }
    const taken = this.#received - this.#inboxBytes;
    if (taken - this.#reported >= LIMITS.p11_window_bytes / 4) this.#reportPosition();
  }

  #reportPosition(): void {
    this.#reported = this.#received - this.#inboxBytes;
    this.#carrier?.send(`${this.#received} ${this.#reported}`);
  }

  #handleClose(code: number): void {
    this.#carrier = undefined;
    if (code !== CLOSE_FINISHED) return this.#broken();
    this.#isPeerDestroyed = true;
    this.#send();
    if (this.readableEnded) return void this.destroy();
    this.once('end', () => this.destroy());
    this.#inbox.push(END_PIECE);
    this.#deliver();
  }

  #refuse(): void {
    this.destroy(new Error('the peer violated the resumable stream protocol'));
  }
}
