import {
  fstatSync,
  ftruncateSync,
  closeSync,
  openSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { LIMITS } from '../limits.js';
import { archivePaths } from './log-paths.js';

/**
 * Limits the size of a log. A full file is copied and emptied, not renamed: `daemon.log` is also
 * the standard error of the daemon and its HSMs, which Node.js cannot open again.
 */
export class LogRotation {
  readonly #path: string;
  readonly #fd: number;
  #dueBytes: number = LIMITS.log_file_max_bytes;

  /** @param fd opened for appending; nothing is rotated unless it is the file at `path` */
  constructor(path: string, fd: number) {
    this.#path = path;
    this.#fd = fd;
  }

  /** Rotates the log if it is full. Never throws. */
  check(): void {
    let size = 0;
    try {
      const file = fstatSync(this.#fd);
      ({ size } = file);
      if (size < this.#dueBytes || statSync(this.#path).ino !== file.ino) return;
      this.#rotate(size);
      this.#dueBytes = LIMITS.log_file_max_bytes;
    } catch {
      // the disk may be full, and a copy for each line would take too long
      this.#dueBytes = Math.max(this.#dueBytes, size + LIMITS.log_file_max_bytes / 8);
    }
  }

  /** The archive appears last, so a reader that has not seen it has read no newer line. */
  #rotate(size: number): void {
    const copy = `${this.#path}.new`;
    try {
      writeFileSync(copy, readLines(this.#path, size), { mode: 0o600 });
    } catch (error) {
      rmSync(copy, { force: true });
      throw error;
    }
    ftruncateSync(this.#fd);
    rotateFiles([copy, ...archivePaths(this.#path)]);
  }
}

/**
 * Renames each file of a log to the next path, which overwrites the oldest. Skips missing files.
 * @param paths the newest first
 * @throws the file system's error, before a file that could not be moved is overwritten
 */
export function rotateFiles(paths: readonly string[]): void {
  paths.reduceRight((to, from) => {
    try {
      renameSync(from, to);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
    return from;
  });
}

/** The whole file, or only the last lines of an oversized one from an earlier release. */
function readLines(path: string, size: number): Buffer {
  const max = LIMITS.log_file_max_bytes;
  const from = size > 2 * max ? size - max : 0;
  const bytes = Buffer.alloc(size - from);
  const fd = openSync(path, 'r');
  try {
    const length = readSync(fd, bytes, 0, bytes.length, from);
    return bytes.subarray(from === 0 ? 0 : bytes.indexOf('\n') + 1, length);
  } finally {
    closeSync(fd);
  }
}
