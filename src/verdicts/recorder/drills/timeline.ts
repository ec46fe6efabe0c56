const FIRST_PERIOD_MS = 50;
const SAMPLES_MAX = 512;

/** Samples a count at even intervals, which grow so that a long run needs no more memory. */
export class Timeline implements Disposable {
  samples: [atMs: number, count: number][] = [];
  readonly #timer: NodeJS.Timeout;
  #ticks = 0;
  #ticksPerSample = 1;

  constructor(read: () => number) {
    this.#timer = setInterval(() => this.#tick(read), FIRST_PERIOD_MS).unref();
  }

  #tick(read: () => number): void {
    this.#ticks += 1;
    if (this.#ticks % this.#ticksPerSample !== 0) return;
    this.samples.push([Date.now(), read()]);
    if (this.samples.length < SAMPLES_MAX) return;
    this.samples = this.samples.filter((_, at) => at % 2 === 1);
    this.#ticksPerSample *= 2;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}
