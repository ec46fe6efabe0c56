import { assert } from '../../core/assert.js';
import { tryOr } from '../../core/fallback.js';
import { HeldFile, type FileSample, type Presence } from '../../core/files/held-file.js';
import type { ReadableFile } from '../../core/store-files/readable-file.js';

/** An open file, with its size and first bytes as the store last left them. */
export class WatchedFile implements ReadableFile {
  readonly path: string;
  readonly #held: HeldFile | undefined;
  readonly #sampleBytes: number;
  #sample: FileSample | undefined;

  constructor(path: string, sampleBytes: number) {
    this.path = path;
    this.#held = HeldFile.open(path);
    this.#sampleBytes = sampleBytes;
    this.remember();
  }

  get presence(): Presence {
    return this.#held?.compare(this.path) ?? 'unknown';
  }

  remember(): void {
    this.#sample = this.readSample();
  }

  /** Stops comparing until the next `remember`. */
  forget(): void {
    this.#sample = undefined;
  }

  /** `touched` means that only the time of the last change differs. It is reported once. */
  compare(): 'unchanged' | 'touched' | 'changed' {
    const before = this.#sample;
    const now = before && this.readSample();
    if (!before || !now) return 'unchanged';
    if (now.size !== before.size || !now.start.equals(before.start)) return 'changed';
    this.#sample = now;
    return now.ctimeMs === before.ctimeMs ? 'unchanged' : 'touched';
  }

  readSample(): FileSample | undefined {
    return tryOr(() => this.#held?.readStart(this.#sampleBytes), undefined);
  }

  read(position: number, length: number): Buffer {
    return this.#held?.read(position, length) ?? Buffer.alloc(0);
  }

  /** @throws the file system's error */
  copyTo(path: string): void {
    assert(this.#held, 'only a file that is held can be known to have moved');
    this.#held.copyTo(path);
  }
}
