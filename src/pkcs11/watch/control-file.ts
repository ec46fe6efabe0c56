import { closeSync, fchmodSync, openSync, readSync, writeSync } from 'node:fs';
import { CONTROL } from '../../protocol/p11/watch.js';

/** The file that programs map. It is never truncated, because that would crash them. */
export class ControlFile implements Disposable {
  readonly #file: number;
  #flags = 0;
  #epoch = 0;
  #lost = 0;

  /** @param path a name that only the holders of the secret know */
  constructor(path: string) {
    this.#file = openSync(path, 'wx+');
    writeSync(this.#file, new Uint32Array(Object.keys(CONTROL).length));
    fchmodSync(this.#file, 0o666);
  }

  setFlags(flags: number): void {
    if (flags !== this.#flags) this.#write('flags', (this.#flags = flags));
  }

  /** Makes every program ask before its next call. */
  advanceEpoch(): void {
    this.#write('epoch', ++this.#epoch);
  }

  /** Returns how many records programs have failed to send since the last call. */
  takeLost(): number {
    const number = new Uint32Array(1);
    readSync(this.#file, number, 0, number.byteLength, CONTROL.lost * number.byteLength);
    const before = this.#lost;
    this.#lost = number[0] ?? 0;
    return (this.#lost - before) >>> 0;
  }

  #write(field: keyof typeof CONTROL, value: number): void {
    const number = Uint32Array.of(value);
    writeSync(this.#file, number, 0, number.byteLength, CONTROL[field] * number.byteLength);
  }

  /** Programs then look for the next daemon. */
  [Symbol.dispose](): void {
    this.setFlags(0);
    closeSync(this.#file);
  }
}
