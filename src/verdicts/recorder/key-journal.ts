import { randomUUID } from 'node:crypto';
import { appendFileSync, closeSync, openSync, readSync, statSync } from 'node:fs';
import { deserialize, serialize } from 'node:v8';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import type { KeyChange, SharedKeys } from '../../pkcs11/check/token-keys.js';

/**
 * A file in which the installations of one check tell each other about token keys. A program under
 * one inner run may create a key in SoftHSM2 that a program under the next one uses.
 */
export class KeyJournal implements SharedKeys {
  readonly #path: string;
  /** begins each of its own lines */
  readonly #writer = randomUUID();
  #offset = 0;

  constructor(path: string) {
    this.#path = path;
  }

  write(change: KeyChange): void {
    if (this.#offset > LIMITS.p11_check_journal_max_bytes) return;
    const line = `${this.#writer} ${serialize(change).toString('base64')}\n`;
    // without the line, the others count the key as one from before the run
    tryOr(() => appendFileSync(this.#path, line), undefined);
  }

  readNew(): KeyChange[] {
    const read = (): KeyChange[] =>
      this.#readLines()
        .filter((line) => !line.startsWith(this.#writer))
        .map(
          (line) =>
            deserialize(Buffer.from(line.slice(this.#writer.length), 'base64')) as KeyChange,
        );
    return tryOr(read, []);
  }

  #readLines(): string[] {
    const size = statSync(this.#path, { throwIfNoEntry: false })?.size ?? 0;
    if (size <= this.#offset) return [];
    const [file, bytes] = [openSync(this.#path, 'r'), Buffer.alloc(size - this.#offset)];
    readSync(file, bytes, 0, bytes.length, this.#offset);
    closeSync(file);
    const length = bytes.lastIndexOf('\n') + 1;
    this.#offset += length;
    return bytes.toString('latin1', 0, length).split('\n').slice(0, -1);
  }
}
