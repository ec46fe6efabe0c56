import { randomBytes } from 'node:crypto';
import { close, closeSync, openSync, rmSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { tryOr } from '../fallback.js';
import { PRIVATE_MODE } from './file-access.js';

/** leaves room for the suffix in a name of 255 bytes */
const NAME_CHARS_MAX = 64;

function nameBeside(target: string): string {
  const suffix = `${randomBytes(6).toString('hex')}.partial`;
  return join(dirname(target), `.${basename(target).slice(0, NAME_CHARS_MAX)}.${suffix}`);
}

/**
 * A new file beside its target, which is removed when the process exits. It listens for no signal,
 * because that would change how the program that uses the library ends.
 */
export class PartialFile implements Disposable {
  static readonly #open = new Set<PartialFile>();
  readonly path: string;
  readonly fd: number;

  /** @throws the system's error */
  constructor(target: string, mode = PRIVATE_MODE) {
    this.path = nameBeside(target);
    // synchronous, so that no exit comes between the creation and the listener
    this.fd = openSync(this.path, 'wx', mode);
    if (PartialFile.#open.size === 0) process.on('exit', PartialFile.#leave);
    PartialFile.#open.add(this);
  }

  static readonly #leave = (): void => {
    for (const file of PartialFile.#open) tryOr(() => rmSync(file.path), undefined);
  };

  /** @param lastWrite may still use the descriptor, which therefore stays open until then */
  discardAfter(lastWrite: Promise<unknown>): void {
    this.#remove();
    const release = (): void => close(this.fd, () => undefined);
    lastWrite.then(release, release);
  }

  [Symbol.dispose](): void {
    tryOr(() => closeSync(this.fd), undefined);
    this.#remove();
  }

  #remove(): void {
    PartialFile.#open.delete(this);
    if (PartialFile.#open.size === 0) process.off('exit', PartialFile.#leave);
    tryOr(() => rmSync(this.path), undefined);
  }
}
