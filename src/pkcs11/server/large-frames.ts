import { LIMITS } from '../../core/limits.js';

/** Stands for one connection, and is called when its turn has come. */
type Receiver = () => void;

/**
 * Bounds the memory of unfinished frames across all connections. Only a few connections may receive
 * a large frame at once. The others are not read until their turn, so no call fails.
 */
export class LargeFrames {
  readonly #receiving = new Set<Receiver>();
  readonly #waiting = new Set<Receiver>();

  hasTurn(receiver: Receiver): boolean {
    return this.#receiving.has(receiver);
  }

  isWaiting(receiver: Receiver): boolean {
    return this.#waiting.has(receiver);
  }

  enter(receiver: Receiver): void {
    if (this.#receiving.size < LIMITS.p11_large_frames_max) this.#receiving.add(receiver);
    else if (!this.hasTurn(receiver)) this.#waiting.add(receiver);
  }

  leave(receiver: Receiver): void {
    this.#waiting.delete(receiver);
    if (!this.#receiving.delete(receiver)) return;
    const [next] = this.#waiting;
    if (!next) return;
    this.#waiting.delete(next);
    this.#receiving.add(next);
    next();
  }
}
