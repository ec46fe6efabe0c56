import { monotonic } from '../clock.js';

/** How long requests count as concurrent after the last overlap. */
const OVERLAP_MS = 20;

/** Detects whether requests arrive sequentially or overlap. */
export class LoadGauge {
  #pending = 0;
  #lastOverlap = -Infinity;

  /** Records that a request has started waiting for its response. */
  enter(): void {
    this.#pending += 1;
    if (this.#pending > 1) this.#lastOverlap = monotonic();
  }

  leave(): void {
    this.#pending -= 1;
  }

  /** Whether requests overlap, or did so within the last 20 ms. */
  isConcurrent(): boolean {
    return this.#pending > 1 || monotonic() - this.#lastOverlap < OVERLAP_MS;
  }
}
