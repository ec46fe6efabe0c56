import { randomInt } from 'node:crypto';
import { closeSync, constants, ftruncateSync, openSync, readSync, writeSync } from 'node:fs';
import { monotonicOfProcess } from '../clock.js';
import { remainingMs, type Deadline } from '../deadline.js';

/** The size of the generation, and of the expiry time that may follow it. */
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
  readonly #bytes = Buffer.alloc(2 * BYTES);

  constructor(socket: string) {
    this.#fd = openSync(permitFilePath(socket), constants.O_RDWR | constants.O_CREAT, 0o600);
  }

  isValid(generation: number): boolean {
    const length = readSync(this.#fd, this.#bytes, 0, 2 * BYTES, 0);
    if (length < BYTES || this.#bytes.readUIntLE(0, BYTES) !== generation) return false;
    return length === BYTES || monotonicOfProcess() < this.#bytes.readUIntLE(BYTES, BYTES);
  }

  /** Starts a new generation, and returns it. */
  renew(): number {
    const generation = randomInt(2 ** (8 * BYTES) - 1);
    this.#bytes.writeUIntLE(generation, 0, BYTES);
    writeSync(this.#fd, this.#bytes, 0, BYTES, 0);
    return generation;
  }

  /** Makes the permits end by themselves, even if the daemon is paused. */
  expireAt(deadline: Deadline): void {
    // the origin of this clock is the same for all processes of a machine
    const atMs = Math.max(0, Math.floor(monotonicOfProcess() + remainingMs(deadline)));
    this.#bytes.writeUIntLE(atMs, BYTES, BYTES);
    writeSync(this.#fd, this.#bytes, BYTES, BYTES, BYTES);
  }

  /** Invalidates all permits. This needs no free space on the disk. */
  clear(): void {
    ftruncateSync(this.#fd);
  }

  [Symbol.dispose](): void {
    closeSync(this.#fd);
  }
}
