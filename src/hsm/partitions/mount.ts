import { KeyspanError } from '../../core/errors.js';
import { CKF, CKR, CKU } from '../../core/pkcs11.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import {
  TOKEN_FILE,
  type CallOutcome,
  type FileChanges,
} from '../../protocol/hsm/partition-frames.js';
import { callMemory } from '../../token/instances/native-memory.js';
import type { WorkingDirectory } from '../../token/instances/working-directory.js';
import { Instance, type InstanceMount } from './instance.js';
import type { LibraryPool, OpenLibrary } from './library-pool.js';
import { callNative, refused } from './native-calls.js';

/** A partition that this HSM serves: its working directory, and the instances that use it. */
export class Mount implements InstanceMount {
  readonly serial: string;
  readonly directory: WorkingDirectory;
  /** the appliance user's session; the mount is closed when that session ends */
  readonly owner: number;
  readonly #pool: LibraryPool;
  readonly #instances = new Set<Instance>();
  /** a call that runs in another thread */
  #running: Promise<unknown> | undefined;

  constructor(options: Pick<Mount, 'serial' | 'directory' | 'owner'>, pool: LibraryPool) {
    this.serial = options.serial;
    this.directory = options.directory;
    this.owner = options.owner;
    this.#pool = pool;
  }

  /**
   * Whether another thread may be writing the files. File locks give no protection between the
   * threads of one process.
   */
  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /** @throws KeyspanError HsmBusy */
  requireIdle(): void {
    if (this.isBusy) throw new KeyspanError('HsmBusy', 'the token is generating a key');
  }

  whileBusy<T>(work: Promise<T>): Promise<T> {
    const running = work.finally(() => (this.#running = undefined));
    this.#running = running.catch(() => undefined);
    return running;
  }

  attach(): Instance {
    const instance = new Instance(this, this.#pool.open(this.directory));
    this.#instances.add(instance);
    return instance;
  }

  detach(instance: Instance): void {
    this.#instances.delete(instance);
    this.#whenIdle(() => this.#pool.release(instance.library));
  }

  /** Removes the working directory. Call this after all instances have been detached. */
  close(): void {
    this.#whenIdle(() => this.directory.remove());
  }

  #whenIdle(work: () => void): void {
    if (this.#running) void this.#running.then(work).catch(() => undefined);
    else work();
  }

  /** Revokes direct use of an object in all applications. Called before the object changes. */
  revokeFile(file: string): void {
    for (const { direct, objects } of this.#instances) {
      direct.revoke((key) => objects.findFile(key) === file);
    }
  }

  noteTokenChange(): FileChanges {
    return { written: [TOKEN_FILE], removed: [], flags: this.directory.tokenFlags };
  }

  /** Initializes the token, or reinitializes it if the directory already contains one. */
  initialize(fields: HsmFields<'partition-init'>): CallOutcome {
    const opened = this.#pool.open(this.directory);
    try {
      const rv = initializeToken(opened, fields);
      if (rv !== CKR.OK) return refused(rv);
    } finally {
      this.#pool.release(opened.library);
    }
    this.directory.adoptToken(this.serial);
    return { rv: CKR.OK, values: [], changes: this.noteTokenChange() };
  }
}

function initializeToken(opened: OpenLibrary, fields: HsmFields<'partition-init'>): number {
  const { library, slot } = opened;
  const { label, soPin, pin } = fields;
  {
    using memory = callMemory;
    const args = [slot, memory.copy(soPin), soPin.length, memory.copy(label)];
    const rv = library.call('C_InitToken', args);
    if (rv !== CKR.OK || !pin) return rv;
  }
  const flags = CKF.SERIAL_SESSION | CKF.RW_SESSION;
  const session = callNative(library, 'C_OpenSession', [slot, flags]).values[0] as number;
  callNative(library, 'C_Login', [session, CKU.SO, soPin]);
  return callNative(library, 'C_InitPIN', [session, pin]).rv;
}
