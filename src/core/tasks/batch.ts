import { LIMITS } from '../limits.js';

const SLAB_BYTES = 65_536;

/**
 * Collects the messages of one event loop turn and writes them together, because with many in
 * flight, system calls and TLS records are most of a message's cost. A long turn is written in
 * several batches so that the peer can start on the first.
 *
 * Messages are copied into shared slabs of memory, because allocating a buffer per message would
 * cost more than copying. Bytes are never changed once they have been written.
 */
export class Batch {
  readonly #write: (bytes: Buffer) => void;
  readonly #messagesMax: number;
  #slab: Buffer = Buffer.alloc(0);
  /** the pending bytes are `#slab` from `#from` to `#to` */
  #from = 0;
  #to = 0;
  /** the number of pending messages */
  #count = 0;

  /** @param write takes ownership of the bytes */
  constructor(write: (bytes: Buffer) => void, messagesMax: number = LIMITS.batch_messages_max) {
    this.#write = write;
    this.#messagesMax = messagesMax;
  }

  /** the number of pending bytes */
  get length(): number {
    return this.#to - this.#from;
  }

  /**
   * Begins a message of `length` bytes. The caller must fill `slab` from the returned index and
   * call `end` before it does anything else.
   */
  begin(length: number): number {
    if (this.#to + length > this.#slab.length) this.#renew(length);
    const at = this.#to;
    this.#to += length;
    return at;
  }

  /** Completes the message. */
  end(): void {
    this.#count += 1;
    if (this.#count === this.#messagesMax) this.flush();
    else if (this.#count === 1) setImmediate(this.flush);
  }

  /** the memory of the current message */
  get slab(): Buffer {
    return this.#slab;
  }

  /** Writes the pending messages. */
  readonly flush = (): void => {
    if (this.#count === 0) return;
    const bytes = this.#slab.subarray(this.#from, this.#to);
    this.#count = 0;
    this.#from = this.#to;
    this.#write(bytes);
  };

  /** Writes the pending messages of the full slab and starts a new one. */
  #renew(length: number): void {
    this.flush();
    this.#slab = Buffer.allocUnsafeSlow(Math.max(SLAB_BYTES, length));
    this.#from = 0;
    this.#to = 0;
  }
}

/** Splits a list into lists of `size` items; the last may be shorter. */
export function inBatches<T>(all: readonly T[], size: number): T[][] {
  const count = Math.ceil(all.length / size);
  return Array.from({ length: count }, (_, at) => all.slice(at * size, (at + 1) * size));
}
