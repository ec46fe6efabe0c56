import { pause } from '../../../core/deadline.js';
import { LIMITS } from '../../../core/limits.js';
import type { Logger } from '../../../core/logs/log.js';

interface SweeperOptions {
  /** @returns the number of deleted files */
  readonly sweep: (signal: AbortSignal) => Promise<number>;
  /** whether the store may be an old copy, which does not know all objects */
  readonly isHeld: () => boolean;
  readonly log: Logger;
}

/** Runs sweeps in the background, one at a time, and repeats those that fail. */
export class Sweeper implements AsyncDisposable {
  readonly #options: SweeperOptions;
  readonly #stopping = new AbortController();
  #isWanted = false;
  #running: Promise<void> | undefined;

  constructor(options: SweeperOptions) {
    this.#options = options;
  }

  /** Makes sure that a sweep begins after this call. */
  request(): void {
    this.#isWanted = true;
    this.#running ??= this.#run();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopping;
    // lets the request that asked for the sweep release its files
    await pause(0);
    while (this.#isWanted && !signal.aborted) {
      this.#isWanted = false;
      if (await this.#trySweep(signal)) continue;
      this.#isWanted = true;
      await pause(LIMITS.s3_sweep_retry_ms, signal);
    }
    this.#running = undefined;
  }

  async #trySweep(signal: AbortSignal): Promise<boolean> {
    const { sweep, isHeld, log } = this.#options;
    try {
      if (isHeld()) return false;
      const files = await sweep(signal);
      if (files > 0) log.info({ files }, 'deleted object files that nothing refers to');
      return true;
    } catch (err) {
      if (!signal.aborted) log.warn({ err }, 'could not search for orphaned object files');
      return false;
    }
  }
}
