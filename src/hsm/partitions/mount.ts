import { remainingMs, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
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

/** Unlike `process.exit`, this does not wait for a thread that is inside SoftHSM2. */
const killProcess = (): void => void process.kill(process.pid, 'SIGKILL');

let generations = 0;
process.on('exit', () => {
  if (generations > 0) killProcess();
});

/** so that the daemon's deadline has certainly passed, and it does not repeat the call elsewhere */
const KILL_DELAY_MS = 100;

/** A partition that this HSM serves: its working directory, and the instances that use it. */
export class Mount implements InstanceMount {
  readonly serial: string;
  readonly directory: WorkingDirectory;
  /** the appliance user's session; the mount is closed when that session ends */
  readonly owner: number;
  /** the files that no HSM had when the partition was mounted */
  lacking: readonly HsmKeyId[] = [];
  readonly #pool: LibraryPool;
  readonly #instances = new Set<Instance>();
  /** a call that runs in another thread */
  #running: Promise<unknown> | undefined;
  #isDiscarded = false;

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

  /**
   * Waits for a call in another thread. Neither SoftHSM2 nor Node can interrupt it, so at the
   * deadline the process ends, and the daemon restarts the HSM.
   */
  whileBusy<T>(work: Promise<T>, deadline: Deadline): Promise<T> {
    const limit = setTimeout(killProcess, remainingMs(deadline) + KILL_DELAY_MS);
    generations += 1;
    const running = work.finally(() => {
      clearTimeout(limit);
      generations -= 1;
      this.#running = undefined;
    });
    this.#running = running.catch(() => undefined);
    return running;
  }

  findDamage(): string | undefined {
    return this.isBusy || this.#isDiscarded ? undefined : this.directory.findDamage();
  }

  /** Wipes a damaged directory. The next call fails, and the daemon then mounts the token again. */
  discard(): void {
    this.#isDiscarded = true;
    for (const { direct } of this.#instances) direct.end();
    this.directory.remove();
  }

  attach(): Instance {
    this.directory.verifyAll();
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
    this.directory.accept(TOKEN_FILE);
    return { written: [TOKEN_FILE], removed: [], flags: this.directory.tokenFlags };
  }

  /** Initializes the token, or reinitializes it if the directory already contains one. */
  initialize(fields: HsmFields<'partition-init'>): CallOutcome {
    this.directory.verifyAll();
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
