const FIRST_PERIOD_MS = 50;
const SAMPLES_MAX = 512;

/** Samples a count at even intervals, which grow so that a long run needs no more memory. */
export class Timeline implements Disposable {
  samples: [atMs: number, count: number][] = [];
  readonly #timer: NodeJS.Timeout;

  constructor(read: () => number) {
    let [ticks, period] = [0, 1];
    this.#timer = setInterval(() => {
      if (++ticks % period !== 0 || this.samples.push([Date.now(), read()]) < SAMPLES_MAX) return;
      this.samples = this.samples.filter((_, at) => at % 2 === 1);
      period *= 2;
    }, FIRST_PERIOD_MS).unref();
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
