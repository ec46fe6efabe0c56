import type { HsmKeyId } from '../../core/ids.js';
import { CKF, CKR, CKU } from '../../core/pkcs11.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import {
  TOKEN_FILE,
  type CallOutcome,
  type FileChanges,
} from '../../protocol/hsm/partition-frames.js';
import { callMemory } from '../token/instances/native-memory.js';
import type { WorkingDirectory } from '../token/instances/working-directory.js';
import { InstanceMount, type TrackedFiles } from './instance-mount.js';
import { Instance } from './instance.js';
import type { LibraryPool, OpenLibrary } from './library-pool.js';
import { callNative, refused } from './native-calls.js';

/** A partition that this HSM serves: its working directory, and the instances that use it. */
export class Mount extends InstanceMount implements TrackedFiles {
  readonly serial: string;
  readonly directory: WorkingDirectory;
  /** the files that no HSM had when the partition was mounted */
  lacking: readonly HsmKeyId[] = [];
  readonly #pool: LibraryPool;
  readonly #instances = new Set<Instance>();
  #isDiscarded = false;

  constructor(options: Pick<Mount, 'serial' | 'directory' | 'owner'>, pool: LibraryPool) {
    super(options.owner);
    this.serial = options.serial;
    this.directory = options.directory;
    this.#pool = pool;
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
    const instance = new Instance(this, this.#pool.open(this.directory), this);
    this.#instances.add(instance);
    return instance;
  }

  detach(instance: Instance): void {
    this.#instances.delete(instance);
    this.whenIdle(() => this.#pool.release(instance.library));
  }

  /** Removes the working directory. */
  close(): void {
    this.whenIdle(() => this.directory.remove());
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
