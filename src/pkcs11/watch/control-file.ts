import { closeSync, fchmodSync, openSync, readSync, rmSync, writeSync } from 'node:fs';
import { CONTROL, CONTROL_BYTES, WATCH_ASKED_WORDS } from '../../protocol/p11/watch.js';

const NUMBER_BYTES = Uint32Array.BYTES_PER_ELEMENT;
const NUMBERS = CONTROL_BYTES / NUMBER_BYTES;

function createFile(path: string, numbers: Uint32Array): number {
  const file = openSync(path, 'wx+');
  try {
    writeSync(file, numbers);
    fchmodSync(file, 0o666);
    return file;
  } catch (error) {
    // an incomplete file would keep the next attempt from creating it
    closeSync(file);
    rmSync(path, { force: true });
    throw error;
  }
}

/** The file that programs map. It is never truncated, because that would crash them. */
export class ControlFile implements Disposable {
  #file: number;
  #epoch = 0;
  #beat = 0;
  #lost = 0;

  /** @param path a name that only the holders of the secret know */
  constructor(path: string) {
    this.#file = createFile(path, new Uint32Array(NUMBERS));
  }

  /**
   * Continues in a copy, after the file has been deleted. Programs that have mapped the old one see
   * a daemon that has stopped, so they open the new one before their next call.
   */
  recreate(path: string): void {
    const numbers = new Uint32Array(NUMBERS);
    readSync(this.#file, numbers, 0, numbers.byteLength, 0);
    const file = createFile(path, numbers);
    this.#close();
    this.#file = file;
  }

  /** how many questions programs have given up on */
  get unanswered(): number {
    return this.#read('unanswered');
  }

  /** how many greetings programs have sent */
  get greetings(): number {
    return this.#read('greetings');
  }

  /**
   * Also shows the programs that the daemon is alive.
   * @param asked the ids of the calls that must ask even without `WATCH.ASK`
   */
  update(flags: number, asked: readonly number[]): void {
    const words = new Uint32Array(WATCH_ASKED_WORDS);
    for (const id of asked) {
      const at = Math.floor(id / 32) % WATCH_ASKED_WORDS;
      words[at] = (words[at] ?? 0) | (1 << (id % 32));
    }
    this.#write('asked', ...words);
    this.#write('flags', flags);
    this.#write('beat', ++this.#beat);
  }

  /** Makes every program ask before its next call. */
  advanceEpoch(): void {
    this.#write('epoch', ++this.#epoch);
  }

  /** Returns how many records programs have failed to send since the last call. */
  takeLost(): number {
    const before = this.#lost;
    this.#lost = this.#read('lost');
    return (this.#lost - before) >>> 0;
  }

  #read(field: keyof typeof CONTROL): number {
    const number = new Uint32Array(1);
    readSync(this.#file, number, 0, NUMBER_BYTES, CONTROL[field] * NUMBER_BYTES);
    return number[0] ?? 0;
  }

  #write(field: keyof typeof CONTROL, ...values: number[]): void {
    const numbers = Uint32Array.from(values);
    writeSync(this.#file, numbers, 0, numbers.byteLength, CONTROL[field] * NUMBER_BYTES);
  }

  /** Programs then look for the next daemon. */
  [Symbol.dispose](): void {
    this.#close();
  }

  #close(): void {
    this.update(0, []);
    closeSync(this.#file);
  }
}
