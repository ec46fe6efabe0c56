import { randomBytes } from 'node:crypto';
import { close, closeSync, fstatSync, openSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOr } from '../fallback.js';
import { PRIVATE_MODE } from './file-access.js';
import { InPlaceCopy } from './in-place-file.js';

/** leaves room for the suffix in a name of 255 bytes */
const NAME_CHARS_MAX = 64;

function nameBeside(target: string): string {
  const suffix = `${randomBytes(6).toString('hex')}.partial`;
  return join(dirname(target), `.${basename(target).slice(0, NAME_CHARS_MAX)}.${suffix}`);
}

/** The mode of a new file depends on the umask or the folder's default ACL, so this creates one. */
export function findNewFileMode(target: string): number {
  const path = nameBeside(target);
  const fd = openSync(path, 'wx');
  try {
    return fstatSync(fd).mode & 0o777;
  } finally {
    closeSync(fd);
    rmSync(path);
  }
}

/**
 * A private file beside its target, which is removed when the process exits. It listens for no
 * signal, because that would change how the program that uses the library ends.
 */
export class PartialFile {
  static readonly #open = new Set<PartialFile>();
  readonly path: string;
  readonly fd: number;
  /** set while the target is incomplete, and this file has the only whole result */
  #copy: InPlaceCopy | undefined;

  /** @throws the system's error */
  constructor(target: string) {
    this.path = nameBeside(target);
    // synchronous, so that no exit comes between the creation and the listener
    this.fd = openSync(this.path, 'wx+', PRIVATE_MODE);
    if (PartialFile.#open.size === 0) process.on('exit', PartialFile.#leave);
    PartialFile.#open.add(this);
  }

  static readonly #leave = (): void => {
    for (const file of PartialFile.#open) {
      tryOr(() => {
        file.#copy?.finishNow();
        rmSync(file.path);
      }, undefined);
    }
  };

  /** If this fails, the file is kept. */
  async copyInto(fd: number): Promise<void> {
    this.#copy = new InPlaceCopy({ from: this.fd, to: fd });
    await this.#copy.run();
    this.#copy = undefined;
  }

  /** @param lastWrite may still use the descriptor, which therefore stays open until then */
  discard(lastWrite: Promise<unknown>): void {
    PartialFile.#open.delete(this);
    if (PartialFile.#open.size === 0) process.off('exit', PartialFile.#leave);
    if (this.#copy === undefined) tryOr(() => rmSync(this.path), undefined);
    const release = (): void => close(this.fd, () => undefined);
    lastWrite.then(release, release);
  }
}
