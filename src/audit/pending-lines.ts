import { WriteBuffer } from './write-buffer.js';

/**
 * Lines waiting to be written, stored as bytes. A concatenated string is a tree of many objects,
 * which every garbage collection would have to copy until the lines are written. An array of
 * strings adds a tenth to the CPU time of `encrypt`.
 */
export class PendingLines {
  readonly #buffer = new WriteBuffer();
  /** the end of each line in the buffer; entries after `#count` are stale */
  readonly #ends: number[] = [];
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** @param line a JSON object without its closing brace */
  push(line: string): void {
    this.#buffer.push(line);
    this.#ends[this.#count] = this.#buffer.length;
    this.#count += 1;
  }

  clear(): void {
    this.#buffer.reset();
    this.#count = 0;
  }

  /**
   * Copies the lines to `target` and numbers them.
   * @param sequence the number of the preceding line
   * @returns the number of the last line
   */
  writeTo(target: WriteBuffer, sequence: number): number {
    let from = 0;
    for (let at = 0; at < this.#count; at += 1) {
      const end = this.#ends[at] as number;
      target.append(this.#buffer, from, end);
      target.push(`,"sequence":${sequence + at + 1}}\n`);
      from = end;
    }
    return sequence + this.#count;
  }
}
