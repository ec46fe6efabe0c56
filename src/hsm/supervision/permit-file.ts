import { randomInt } from 'node:crypto';
import { closeSync, constants, ftruncateSync, openSync, readSync, writeSync } from 'node:fs';

const BYTES = 6;

/** The file's path, beside an HSM's socket for the daemon or for applications. */
export const permitFilePath = (socket: string): string =>
  `${socket.replace(/\.(?:sock|app)$/, '')}.permits`;

/**
 * A file that says which generation of an HSM's permits for direct use is valid. The daemon writes
 * it, and the HSM reads it before each direct operation. Unlike a frame, a change takes effect at
 * once, even if the HSM is stopped or has a backlog.
 */
export class PermitFile implements Disposable {
  readonly #fd: number;
  readonly #bytes = Buffer.alloc(BYTES);

  constructor(socket: string) {
    this.#fd = openSync(permitFilePath(socket), constants.O_RDWR | constants.O_CREAT, 0o600);
  }

  isValid(generation: number): boolean {
    const length = readSync(this.#fd, this.#bytes, 0, BYTES, 0);
    return length === BYTES && this.#bytes.readUIntLE(0, BYTES) === generation;
  }

  /** Starts a new generation, and returns it. */
  renew(): number {
    const generation = randomInt(2 ** (8 * BYTES) - 1);
    this.#bytes.writeUIntLE(generation, 0, BYTES);
    writeSync(this.#fd, this.#bytes, 0, BYTES, 0);
    return generation;
  }

  /** Invalidates all permits. This needs no free space on the disk. */
  clear(): void {
    ftruncateSync(this.#fd);
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}
