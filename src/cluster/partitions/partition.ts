import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKR } from '../../core/pkcs11.js';
import { ReadWriteLock } from '../../core/tasks/read-write-lock.js';
import {
  TOKEN_FILE,
  TOKEN_LABEL_BYTES,
  type FileChanges,
} from '../../protocol/hsm/partition-frames.js';
import type { PartitionCatalog, TokenInfo } from './catalog.js';
import { CommitPending, CurrentMount } from './current-mount.js';
import {
  commitFiles,
  commitPrepared,
  type FileCommitOptions,
  type SealFile,
  type WrittenCommit,
} from './file-commits.js';
import type { Hosts } from './hosts.js';
import type { Mount } from './mount.js';

/** Makes a follower's changes. Each is in this daemon's ledger when it resolves. */
export interface PartitionLeader {
  /** @returns the new token's serial number */
  create(settings: TokenSettings): Promise<string>;
  initialize(serial: string, settings: TokenSettings): Promise<number>;
  commit(change: WrittenCommit, seal: SealFile): Promise<HsmKeyId[]>;
}

export interface PartitionOptions extends FileCommitOptions {
  /** these two are present if another daemon leads the cluster */
  readonly leader?: PartitionLeader | undefined;
  readonly requireCurrent?: (() => void) | undefined;
  readonly catalog: PartitionCatalog;
  readonly hosts: Hosts;
}

/** The arguments of C_InitToken, and optionally the user's PIN. */
export interface TokenSettings {
  readonly label: string;
  readonly soPin: Uint8Array;
  readonly pin?: Uint8Array | undefined;
}

const WRONG_PIN_FLAGS = CKF.USER_PIN_COUNT_LOW | CKF.SO_PIN_COUNT_LOW;

/** As in SoftHSM2, a token's slot id is the lowest 31 bits of its serial number. */
export const slotOfSerial = (serial: string): number => parseInt(serial.slice(-8), 16) % 2 ** 31;

/** One token of the `softhsm` profile. Each daemon mounts it on one HSM at a time. */
export class Partition {
  readonly serial: string;
  readonly slot: number;
  /**
   * CKF_USER_PIN_COUNT_LOW and CKF_SO_PIN_COUNT_LOW; kept only in memory, so they are lost when the
   * daemon stops
   */
  wrongPinFlags = 0;
  readonly #options: PartitionOptions;
  readonly #current: CurrentMount;
  /** keeps writers and searches waiting until a change is committed */
  readonly #turns = new ReadWriteLock();
  #incarnation = 0;

  constructor(serial: string, options: PartitionOptions) {
    this.serial = serial;
    this.slot = slotOfSerial(serial);
    this.#options = options;
    this.#current = new CurrentMount(options.hosts, () => options.catalog.get(serial));
  }

  /** undefined before the token is initialized and after it is deleted */
  get info(): TokenInfo | undefined {
    return this.#options.catalog.get(this.serial)?.info;
  }

  get objectCount(): number {
    return Math.max(0, this.#files.size - 1);
  }

  /**
   * A counter that increases when the token is reinitialized or deleted, which invalidates all its
   * sessions.
   */
  get incarnation(): number {
    return this.#incarnation;
  }

  /** the id of the HSM that currently serves the partition */
  get host(): string | undefined {
    return this.#current.mount?.member.id;
  }

  get #files(): ReadonlyMap<string, HsmKeyId> {
    return this.#options.catalog.get(this.serial)?.files ?? new Map();
  }

  /** The ledger entries of all files, with that of the token file last. */
  get #entries(): HsmKeyId[] {
    const objects = [...this.#files].flatMap(([file, id]) => (file === TOKEN_FILE ? [] : id));
    return objects.concat(this.#files.get(TOKEN_FILE) ?? []);
  }

  /** See `CurrentMount.hold`. */
  hold(): () => void {
    return this.#current.hold();
  }

  /** Handles a change to the partition's ledger entries, which this object may not have made. */
  changed(): void {
    // if restoring a snapshot brings the token back, a new Partition object represents it
    if (!this.info) this.#incarnation += 1;
    if (this.info && this.#options.leader) this.#current.markOutdated();
    else this.#current.closeIfOutdated();
  }

  /** Runs a task under the exclusive lock, without mounting the partition on an HSM. */
  alone<T>(task: () => Promise<T>): Promise<T> {
    return this.#turns.exclusive(() => this.#current.lock.exclusive(task));
  }

  /**
   * Runs `work` on the HSM that serves the partition, and retries on a new mount if that HSM is
   * lost or the working directory is damaged.
   * @param access a search is shared, but must not find objects that are not committed yet
   * @throws KeyspanError VaultKeyMissing if the partition has been deleted; HsmDeviceError if the
   * HSM crashed during the work
   */
  run<T>(
    access: 'shared' | 'search' | 'exclusive',
    work: (mount: Mount) => Promise<T>,
  ): Promise<T> {
    const open = (): Mount | Promise<Mount> => {
      this.#options.requireCurrent?.();
      return this.#current.open();
    };
    const attempt = (): Promise<T> => withFailover(open, work);
    if (access === 'exclusive') return this.alone(attempt);
    const shared = (): Promise<T> => this.#current.lock.shared(attempt);
    // only a follower lets calls run during a commit
    if (!this.#options.leader) return shared();
    if (access === 'search') return this.#turns.shared(shared);
    return shared().catch((error: unknown) =>
      error instanceof CommitPending ? this.#turns.shared(shared) : Promise.reject(error),
    );
  }

  /** Commits the files that a call changed. The caller must hold the exclusive lock. */
  async commit(mount: Mount, { written, removed, flags }: FileChanges): Promise<void> {
    const { label = '', flags: before = 0 } = this.info ?? {};
    const info = { label, flags: (flags ?? before) & ~WRONG_PIN_FLAGS };
    await this.#commit(mount, {
      written: { serial: this.serial, files: written, info },
      obsolete: [...written, ...removed].flatMap((file) => mount.files.get(file) ?? []),
      unchanged: mount.files.get(TOKEN_FILE),
    });
    for (const file of removed) mount.files.delete(file);
  }

  async #commit(mount: Mount, change: WrittenCommit): Promise<void> {
    const { leader } = this.#options;
    const ids = await (leader
      ? this.#current.whileCommitting(leader.commit(change, mount.seal))
      : commitFiles(this.#options, change, mount.seal));
    for (const [at, id] of ids.entries()) mount.files.set(change.written.files[at] as string, id);
  }

  /**
   * Commits the files that a call on a follower changed.
   * @param earlier the ledger entries of an attempt whose outcome the follower does not know
   * @throws KeyspanError StoreConflict if another machine has changed its files meanwhile
   */
  commitFor(
    change: WrittenCommit,
    seal: SealFile,
    earlier: readonly HsmKeyId[],
  ): Promise<readonly HsmKeyId[]> {
    return this.alone(async () => {
      const { written, obsolete, unchanged = [] } = change;
      const isLive = (id: HsmKeyId): boolean => this.#options.ledger.get(id)?.state === 'live';
      if (earlier.some(isLive)) return earlier;
      const count = this.objectCount + written.files.length - obsolete.length;
      if (!obsolete.concat(unchanged).every(isLive) || count > LIMITS.partition_objects_max) {
        throw new KeyspanError('StoreConflict');
      }
      return await commitFiles(this.#options, change, seal);
    });
  }

  /**
   * Initializes the token, or erases and reinitializes it.
   * @returns the return value of C_InitToken
   */
  initialize(settings: TokenSettings): Promise<number> {
    return this.alone(async () => {
      const { leader } = this.#options;
      const rv = await (leader?.initialize(this.serial, settings) ?? this.#initialize(settings));
      if (rv === CKR.PIN_INCORRECT) this.wrongPinFlags |= CKF.SO_PIN_COUNT_LOW;
      if (rv === CKR.OK && leader) this.#endSessions(undefined);
      return rv;
    });
  }

  #initialize(settings: TokenSettings): Promise<number> {
    // mount only the token file, so that the new directory has none of the old objects
    const own = new Map([...this.#files].filter(([file]) => file === TOKEN_FILE));
    const open = (): Promise<Mount> => this.#options.hosts.mount(this.serial, own);
    return withFailover(open, async (mount) => {
      try {
        return await this.#initializeOn(mount, settings);
      } finally {
        if (this.#current.mount !== mount) mount.close();
      }
    });
  }

  async #initializeOn(mount: Mount, { label, soPin, pin }: TokenSettings): Promise<number> {
    const padded = Buffer.alloc(TOKEN_LABEL_BYTES, ' ');
    padded.write(label);
    const fields = { mount: mount.id, label: padded, soPin, ...(pin && { pin }) };
    const { rv, changes } = await mount.ask('partition-init', fields);
    if (!changes) return rv;
    const info = { label, flags: (changes.flags ?? 0) & ~WRONG_PIN_FLAGS };
    const written = { serial: this.serial, files: changes.written, info };
    await this.#commit(mount, { written, obsolete: this.#entries });
    this.#endSessions(mount);
    return rv;
  }

  /** Deletes the token with all its objects. */
  delete(): Promise<void> {
    return this.alone(async () => {
      const obsolete = this.#entries;
      if (obsolete.length > 0) await commitPrepared(this.#options, { obsolete }, []);
      this.#endSessions(undefined);
    });
  }

  /** @param next the mount that serves the token from now on */
  #endSessions(next: Mount | undefined): void {
    this.#current.replace(next);
    this.#incarnation += 1;
    this.wrongPinFlags = 0;
  }
}

async function withFailover<T>(
  open: () => Mount | Promise<Mount>,
  work: (mount: Mount) => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt += 1) {
    const mount = await open();
    try {
      return await work(mount);
    } catch (error) {
      const isLost = mount.isLost && isKeyspanError(error, 'KeyspanConnection');
      const isConflict = !mount.isOpen && isKeyspanError(error, 'StoreConflict');
      const mayRetry = isLost || isConflict || mount.failedFromDamage(error);
      if (!mayRetry || attempt >= LIMITS.partition_attempts_max) throw error;
      // do not retry after a crash: the call itself may have crashed SoftHSM2, and would crash the
      // next HSM too
      if (isLost && (await mount.hasCrashed())) throw hsmCrashed(error);
    }
  }
}

export const hsmCrashed = (cause?: unknown): KeyspanError =>
  new KeyspanError('HsmDeviceError', 'the HSM crashed during the call', { cause });
