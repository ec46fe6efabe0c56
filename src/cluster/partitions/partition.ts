import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { CKF, CKR } from '../../core/pkcs11.js';
import { slotOfSerial } from '../../core/pkcs11-libraries/slot-id.js';
import { ReadWriteLock } from '../../core/tasks/read-write-lock.js';
import { TOKEN_FILE, type FileChanges } from '../../protocol/hsm/partition-frames.js';
import type { PartitionCatalog, TokenInfo } from './catalog.js';
import { CurrentMount } from './current-mount.js';
import type { SealFile, WrittenCommit } from './file-commits.js';
import type { Hosts } from './hosts.js';
import type { Mount } from './mount.js';

export interface PartitionOptions {
  readonly catalog: PartitionCatalog;
  readonly hosts: Hosts;
}

/** The arguments of C_InitToken, and optionally the user's PIN. */
export interface TokenSettings {
  readonly label: string;
  readonly soPin: Uint8Array;
  readonly pin?: Uint8Array | undefined;
}

export type Access = 'shared' | 'search' | 'exclusive';

export const WRONG_PIN_FLAGS = CKF.USER_PIN_COUNT_LOW | CKF.SO_PIN_COUNT_LOW;

/** One token of the `softhsm` profile. Each daemon mounts it on one HSM at a time. */
export abstract class Partition<O extends PartitionOptions = PartitionOptions> {
  readonly serial: string;
  readonly slot: number;
  /**
   * CKF_USER_PIN_COUNT_LOW and CKF_SO_PIN_COUNT_LOW; kept only in memory, so they are lost when the
   * daemon stops
   */
  wrongPinFlags = 0;
  protected readonly options: O;
  protected readonly current: CurrentMount;
  /** keeps writers and searches waiting until a change is committed */
  protected readonly turns = new ReadWriteLock();
  #incarnation = 0;

  constructor(serial: string, options: O) {
    this.serial = serial;
    this.slot = slotOfSerial(serial);
    this.options = options;
    this.current = new CurrentMount(options.hosts, () => options.catalog.get(serial));
  }

  /** @returns the ledger entries of the written files, which this daemon's ledger then has */
  protected abstract commitFiles(
    change: WrittenCommit,
    seal: SealFile,
  ): Promise<readonly HsmKeyId[]>;
  protected abstract initializeToken(settings: TokenSettings): Promise<number>;

  /** undefined before the token is initialized and after it is deleted */
  get info(): TokenInfo | undefined {
    return this.options.catalog.get(this.serial)?.info;
  }

  /** identifies the version of the token file, so it changes whenever a PIN does */
  get tokenFileId(): HsmKeyId | undefined {
    return this.files.get(TOKEN_FILE);
  }

  get objectCount(): number {
    return Math.max(0, this.files.size - 1);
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
    return this.current.mount?.member.id;
  }

  get isAvailable(): boolean {
    return this.host !== undefined || this.options.hosts.canMount(this.files);
  }

  /** whether no HSM has the file with the label and PINs */
  get isLost(): boolean {
    const { tokenFileId } = this;
    return tokenFileId !== undefined && this.options.hosts.isLost(tokenFileId);
  }

  get lostObjectCount(): number {
    const { hosts } = this.options;
    return [...this.files].filter(([file, id]) => file !== TOKEN_FILE && hosts.isLost(id)).length;
  }

  protected get files(): ReadonlyMap<string, HsmKeyId> {
    return this.options.catalog.get(this.serial)?.files ?? new Map();
  }

  /** See `CurrentMount.hold`. */
  hold(): () => void {
    return this.current.hold();
  }

  /** Handles a change to the partition's ledger entries, which this object may not have made. */
  changed(): void {
    // if restoring a snapshot brings the token back, a new Partition object represents it
    if (!this.info) this.#incarnation += 1;
    this.current.closeIfOutdated();
  }

  /** Runs a task under the exclusive lock, without mounting the partition on an HSM. */
  alone<T>(task: () => Promise<T>): Promise<T> {
    return this.turns.exclusive(() => this.current.lock.exclusive(task));
  }

  /**
   * Runs `work` on the HSM that serves the partition, and retries on a new mount if that HSM is
   * lost or the working directory is damaged.
   * @param access a search is shared, but must not find objects that are not committed yet
   * @throws KeyspanError VaultKeyMissing if the partition has been deleted; HsmDeviceError if the
   * HSM crashed during the work
   */
  run<T>(access: Access, work: (mount: Mount) => Promise<T>): Promise<T> {
    const attempt = (): Promise<T> => withFailover(() => this.open(), work);
    return access === 'exclusive' ? this.alone(attempt) : this.current.lock.shared(attempt);
  }

  protected open(): Mount | Promise<Mount> {
    return this.current.open();
  }

  /**
   * Commits the files that a call changed. The caller must hold the exclusive lock.
   * @param sources the files of the objects from which the call has made a new one
   */
  async commit(
    mount: Mount,
    { written, removed, flags }: FileChanges,
    sources: readonly string[] = [],
  ): Promise<void> {
    const { label = '', flags: before = 0 } = this.info ?? {};
    const info = { label, flags: (flags ?? before) & ~WRONG_PIN_FLAGS };
    await this.commitWritten(mount, {
      written: { serial: this.serial, files: written, info },
      obsolete: [...written, ...removed].flatMap((file) => mount.files.get(file) ?? []),
      unchanged: mount.files.get(TOKEN_FILE),
      sources: sources.flatMap((file) => mount.files.get(file) ?? []),
    });
    for (const file of removed) mount.files.delete(file);
  }

  protected async commitWritten(mount: Mount, change: WrittenCommit): Promise<void> {
    const ids = await this.commitFiles(change, mount.seal);
    for (const [at, id] of ids.entries()) mount.files.set(change.written.files[at] as string, id);
  }

  /**
   * Initializes the token, or erases and reinitializes it.
   * @param check may refuse by throwing, once the calls that came earlier have ended
   * @returns the return value of C_InitToken
   */
  initialize(settings: TokenSettings, check?: () => void): Promise<number> {
    return this.alone(async () => {
      check?.();
      const rv = await this.initializeToken(settings);
      if (rv === CKR.PIN_INCORRECT) this.wrongPinFlags |= CKF.SO_PIN_COUNT_LOW;
      return rv;
    });
  }

  /** @param next the mount that serves the token from now on */
  protected endSessions(next: Mount | undefined): void {
    this.current.replace(next);
    this.#incarnation += 1;
    this.wrongPinFlags = 0;
  }
}

export async function withFailover<T, M extends Mount>(
  open: () => M | Promise<M>,
  work: (mount: M) => Promise<T>,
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
