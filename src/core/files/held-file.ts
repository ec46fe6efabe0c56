import { fstatSync, openSync, statSync, writeFileSync } from 'node:fs';
import { readAt, type ReadableFile } from '../store-files/readable-file.js';
import { flushPathSync } from './flush.js';

const COPY_CHUNK_BYTES = 1_048_576;

/** What is at a path, compared with an open file. `unknown` is no evidence of a change. */
export type Presence = 'same' | 'other' | 'missing' | 'unknown';

export interface FileSample {
  readonly size: number;
  readonly ctimeMs: number;
  readonly start: Buffer;
}

/**
 * A file that stays open, so that no other file can get its inode. It is never closed, because
 * closing any descriptor of a file releases all of the process's locks on it, including SQLite's.
 */
export class HeldFile implements ReadableFile {
  readonly #fd: number;

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** @returns undefined if the file cannot be opened, or its file system has no stable inodes */
  static open(path: string): HeldFile | undefined {
    try {
      const file = new HeldFile(openSync(path, 'r'));
      return file.compare(path) === 'same' ? file : undefined;
    } catch {
      return undefined;
    }
  }

  /** Reads both identities afresh, because overlayfs and NFS may change those of an open file. */
  compare(path: string): Presence {
    try {
      const found = statSync(path, { bigint: true });
      const held = fstatSync(this.#fd, { bigint: true });
      return found.dev === held.dev && found.ino === held.ino ? 'same' : 'other';
    } catch (error) {
      return (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'missing' : 'unknown';
    }
  }

  read(position: number, length: number): Buffer {
    return readAt(this.#fd, position, length);
  }

  /** @throws the file system's error */
  readStart(maxBytes: number): FileSample {
    const { size, ctimeMs } = fstatSync(this.#fd);
    return { size, ctimeMs, start: this.read(0, Math.min(size, maxBytes)) };
  }

  /**
   * Copies the file, even if it has lost its name, into a new one that only its owner can read.
   * @throws the file system's error
   */
  copyTo(path: string): void {
    writeFileSync(path, '', { flag: 'wx', mode: 0o600 });
    const { size } = fstatSync(this.#fd);
    for (let position = 0; position < size; position += COPY_CHUNK_BYTES) {
      writeFileSync(path, this.read(position, COPY_CHUNK_BYTES), { flag: 'a' });
    }
    flushPathSync(path);
  }
}
