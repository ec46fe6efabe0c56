import { createHash } from 'node:crypto';

/** Seeded random choices. */
export class Random {
  readonly #seed: string;
  #block = 0;
  #bytes = Buffer.alloc(0);

  constructor(seed: string) {
    this.#seed = seed;
  }

  bytes(length: number): Buffer {
    if (this.#bytes.length < length) {
      const hash = createHash('shake128', { outputLength: length + 4_096 });
      this.#bytes = hash.update(`${this.#seed}/${this.#block++}`).digest();
    }
    const bytes = this.#bytes.subarray(0, length);
    this.#bytes = this.#bytes.subarray(length);
    return bytes;
  }

  below(limit: number): number {
    return this.bytes(4).readUInt32LE() % limit;
  }

  chance(percent: number): boolean {
    return this.below(100) < percent;
  }

  pick<T>(choices: readonly T[]): T {
    return choices[this.below(choices.length)] as T;
  }

  /** Up to `max` choices, which may repeat. */
  some<T>(choices: readonly T[], max: number): T[] {
    return Array.from({ length: this.below(max + 1) }, () => this.pick(choices));
  }
}
