/**
 * Resumes the requests of one event loop turn together, in small groups. Requests that run back to
 * back find their code in the CPU cache, whereas one that runs right after another connection's
 * parsing can take three times as long. The groups are small so that the HSMs can start on the
 * first requests in the meantime.
 */
export class TurnScheduler {
  readonly #perTurnMax: number;
  #waiting: (() => void)[] = [];

  constructor(perTurnMax: number) {
    this.#perTurnMax = perTurnMax;
  }

  /** Resolves within a few event loop turns, in call order. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#waiting.push(resolve) === 1) setImmediate(this.#begin);
    });
  }

  readonly #begin = (): void => {
    const some = this.#waiting.splice(0, this.#perTurnMax);
    if (this.#waiting.length > 0) setImmediate(this.#begin);
    for (const resolve of some) resolve();
  };
}
