// Writing into a file keeps its owner, its group and its ACL.
import {
  closeSync,
  constants,
  fchmodSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readSync,
  writeFileSync,
  type Stats,
} from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { wipe } from '../bytes.js';
import { isOwnFile, PRIVATE_MODE, refuseOutput, refusePlanted } from './file-access.js';
import { fsyncInThread } from './flush.js';

const { O_CREAT, O_NOFOLLOW, O_NONBLOCK, O_RDONLY, O_WRONLY } = constants;
const OWNER_WRITES = 0o200;
const STEP_BYTES = 1 << 20;

interface OpenFile extends Disposable {
  readonly fd: number;
  readonly stats: Stats;
}

export const changedMeanwhile = (name: string): Error =>
  refuseOutput(name, 'something else has taken its place meanwhile. Check it, and try again.');

/** Checks the open file, because the path may lead elsewhere by now. It truncates nothing. */
function openRegularFile(path: string, flags: number): OpenFile {
  const fd = openSync(path, flags | O_NOFOLLOW | O_NONBLOCK, PRIVATE_MODE);
  try {
    const stats = fstatSync(fd);
    if (!stats.isFile()) throw changedMeanwhile(path);
    refusePlanted(path, stats);
    return { fd, stats, [Symbol.dispose]: () => closeSync(fd) };
  } catch (error) {
    closeSync(fd);
    throw error;
  }
}

/**
 * Creates or overwrites a short file that only its owner may read.
 * @param path has no symbolic links
 * @throws the system's error; KeyspanError KeyspanUsage
 */
export function writePrivately(path: string, content: string | Uint8Array): void {
  using file = openRegularFile(path, O_WRONLY | O_CREAT);
  fchmodSync(file.fd, PRIVATE_MODE);
  ftruncateSync(file.fd);
  writeFileSync(file.fd, content);
}

/**
 * Opens the file that `expected` describes. Its owner may replace it even if it is read-only.
 * @throws the system's error; KeyspanError KeyspanUsage
 */
export function openForCopy(path: string, expected: Stats): OpenFile {
  const open = (flags: number): OpenFile => {
    const file = openRegularFile(path, flags);
    if (file.stats.dev === expected.dev && file.stats.ino === expected.ino) return file;
    file[Symbol.dispose]();
    throw changedMeanwhile(path);
  };
  if ((expected.mode & OWNER_WRITES) !== 0 || !isOwnFile(expected)) return open(O_WRONLY);
  using readOnly = open(O_RDONLY);
  fchmodSync(readOnly.fd, readOnly.stats.mode | OWNER_WRITES);
  try {
    return open(O_WRONLY);
  } finally {
    fchmodSync(readOnly.fd, readOnly.stats.mode);
  }
}

/** Replaces an open file's content. Each step is synchronous, so an exit can finish the copy. */
export class InPlaceCopy {
  readonly #from: number;
  readonly #to: number;
  readonly #buffer = Buffer.alloc(STEP_BYTES);
  #position = 0;

  constructor({ from, to }: { readonly from: number; readonly to: number }) {
    this.#from = from;
    this.#to = to;
  }

  async run(): Promise<void> {
    try {
      ftruncateSync(this.#to);
      while (this.#step()) await setImmediate();
      await fsyncInThread(this.#to);
    } finally {
      wipe(this.#buffer);
    }
  }

  /** Does the rest of `run` at once. */
  finishNow(): void {
    while (this.#step());
    fsyncSync(this.#to);
  }

  /** @returns false at the end */
  #step(): boolean {
    const length = readSync(this.#from, this.#buffer, { position: this.#position });
    writeFileSync(this.#to, this.#buffer.subarray(0, length));
    this.#position += length;
    return length > 0;
  }
}
