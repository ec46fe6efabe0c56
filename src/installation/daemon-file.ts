import { accessSync, constants, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { rewordError } from '../core/errors.js';
import { expandTilde } from '../core/home-paths.js';
import { writeCopy } from '../core/text/copied-file.js';
import { readInputFile, withFile } from '../core/text/input-file.js';
import { findTarget } from '../core/files/path-target.js';
import { createTemporaryFolder } from '../home/temporary-folder.js';

/**
 * A user's file that the daemon opens by its path. The daemon has another working directory and
 * other descriptors, so a temporary file stands in for a pipe, a device or /dev/fd/N.
 */
export class DaemonFile implements Disposable {
  /** absolute */
  readonly path: string;
  readonly #given: string;
  readonly #folder: string | undefined;

  /** @param path undefined for a temporary file, which does not exist yet */
  constructor(given: string, path?: string) {
    this.#given = given;
    this.#folder = path === undefined ? createTemporaryFolder() : undefined;
    this.path = path ?? join(this.#folder ?? '', 'file');
  }

  /** @throws FileError, InputError */
  static forInput(path: string, maxBytes: number): DaemonFile {
    const given = expandTilde(path);
    const { kind } = withFile(given, 'read', () => {
      accessSync(given, constants.R_OK);
      return findTarget(given);
    });
    // the daemon refuses a folder, and limits what it reads from a device
    const isDevice = kind === 'stream' && statSync(given).isCharacterDevice();
    if (kind === 'file' || kind === 'folder' || isDevice)
      return new DaemonFile(given, resolve(given));
    const content = readInputFile(given, maxBytes, (bytes) => bytes);
    return DaemonFile.withContent(given, content);
  }

  /** @throws FileError */
  static withContent(given: string, content: Uint8Array): DaemonFile {
    const copy = new DaemonFile(given);
    withFile(copy.path, 'written', () => writeCopy(copy.path, content));
    return copy;
  }

  /** Waits for the daemon's work on the file. Its errors then name the file as the user did. */
  async during<T>(work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      if (this.#folder === undefined) throw error;
      throw rewordError(error, (message) => message.replaceAll(this.path, () => this.#given));
    }
  }

  [Symbol.dispose](): void {
    if (this.#folder !== undefined) rmSync(this.#folder, { recursive: true, force: true });
  }
}
