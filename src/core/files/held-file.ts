import { fstatSync, openSync, readSync, statSync } from 'node:fs';

/** What is at a path, compared with an open file. `unknown` is no evidence of a change. */
type Presence = 'same' | 'other' | 'missing' | 'unknown';

/**
 * A file that stays open, so that no other file can get its inode. It is never closed, because
 * closing any descriptor of a file releases all of the process's locks on it, including SQLite's.
 */
export class HeldFile {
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

  /** @throws the file system's error */
  readStart(maxBytes: number): Buffer {
    const bytes = Buffer.allocUnsafe(maxBytes);
    return bytes.subarray(0, readSync(this.#fd, bytes, 0, maxBytes, 0));
  }
}
