// Decides when to release a source that `encryptStream` has held for a retry.
import { LIMITS } from '../../core/limits.js';
import type { ByteSource } from './envelope-source.js';
import { registerHeldFile } from './held-files.js';

/** Calls are numbered in the order in which they start. */
let lastCall = 0;
const runningCalls = new Set<number>();

const holds = new Set<RetryHold>();

/** @returns the function to call when the call has ended */
export function registerCall(): () => void {
  lastCall += 1;
  const call = lastCall;
  runningCalls.add(call);
  return () => void runningCalls.delete(call);
}

/** An idle process makes no retry, but it may be waiting for a source to close. */
function expireAll(): void {
  for (const hold of holds) hold.expire();
}

/**
 * A retry may wrap the same generator in a new stream, and releasing the first stream would then
 * end the retry's data early. So a hold is extended while a call that began during it is running.
 */
export class RetryHold {
  readonly #release: () => void;
  readonly #unregisterFile: () => void;
  readonly #firstRetry = lastCall + 1;
  #lastRetry: number | undefined;
  #timer: NodeJS.Timeout;

  constructor(source: ByteSource, release: () => void) {
    this.#release = release;
    this.#timer = this.#wait();
    if (holds.size === 0) process.on('beforeExit', expireAll);
    holds.add(this);
    this.#unregisterFile = registerHeldFile(source, () => this.expire());
  }

  /** Ends the hold, and leaves the source open. */
  cancel(): void {
    clearTimeout(this.#timer);
    this.#unregisterFile();
    holds.delete(this);
    if (holds.size === 0) process.off('beforeExit', expireAll);
  }

  expire(): void {
    this.cancel();
    this.#release();
  }

  #wait(): NodeJS.Timeout {
    return setTimeout(() => this.#check(), LIMITS.client_source_hold_ms).unref();
  }

  #check(): void {
    const lastRetry = (this.#lastRetry ??= lastCall);
    const mayBeRetry = (call: number): boolean => call >= this.#firstRetry && call <= lastRetry;
    if ([...runningCalls].some(mayBeRetry)) this.#timer = this.#wait();
    else this.expire();
  }
}
