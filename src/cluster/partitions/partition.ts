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
import { commitFiles, type FileCommitOptions } from './file-commits.js';
import type { Hosts } from './hosts.js';
import type { Mount } from './mount.js';

export interface PartitionOptions extends FileCommitOptions {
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

/** One token of the `softhsm` profile. It is served by one HSM at a time. */
export class Partition {
  readonly serial: string;
  readonly slot: number;
  /**
   * CKF_USER_PIN_COUNT_LOW and CKF_SO_PIN_COUNT_LOW; kept only in memory, so they are lost when the
   * daemon stops
   */
  wrongPinFlags = 0;
  readonly #options: PartitionOptions;
  readonly #lock = new ReadWriteLock();
  #mount: Mount | undefined;
  #mounting: Promise<Mount> | undefined;
  #incarnation = 0;
  #users = 0;
  #idle: NodeJS.Timeout | undefined;

  constructor(serial: string, options: PartitionOptions) {
    this.serial = serial;
    this.slot = slotOfSerial(serial);
    this.#options = options;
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
    return this.#mount?.isOpen ? this.#mount.member.id : undefined;
  }

  get #files(): ReadonlyMap<string, HsmKeyId> {
    return this.#options.catalog.get(this.serial)?.files ?? new Map();
  }

  /**
   * Keeps the partition mounted on its HSM.
   * @returns a function that releases the hold
   */
  hold(): () => void {
    this.#users += 1;
    return () => {
      this.#users -= 1;
      this.#closeWhenIdle();
    };
  }

  #closeWhenIdle(): void {
    clearTimeout(this.#idle);
    const close = (): void => this.#closeIf(() => this.#users === 0);
    this.#idle = setTimeout(close, LIMITS.partition_idle_ms).unref();
  }

  /**
   * Handles a change to the partition's ledger entries. If this object did not make the change, the
   * mount is out of date and is closed.
   */
  changed(): void {
    // if restoring a snapshot brings the token back, a new Partition object represents it
    if (!this.info) this.#incarnation += 1;
    this.#closeIf((mount) => !mount.holds(this.#files));
  }

  #closeIf(isDue: (mount: Mount) => boolean): void {
    void this.#lock.exclusive(async () => {
      if (this.#mount && isDue(this.#mount)) this.#mount.close();
    });
  }

  /** Runs a task under the exclusive lock, without mounting the partition on an HSM. */
  alone<T>(task: () => Promise<T>): Promise<T> {
    return this.#lock.exclusive(task);
  }

  /**
   * Runs `work` on the HSM that serves the partition, and retries on another HSM if that one is
   * lost.
   * @throws KeyspanError VaultKeyMissing if the partition has been deleted; HsmDeviceError if the
   * HSM crashed during the work
   */
  run<T>(access: 'shared' | 'exclusive', work: (mount: Mount) => Promise<T>): Promise<T> {
    return this.#lock[access](() => withFailover(() => this.#open(), work));
  }

  #open(): Mount | Promise<Mount> {
    if (this.#mount?.isOpen) return this.#mount;
    if (!this.info) throw new KeyspanError('VaultKeyMissing', 'the token was deleted');
    return (this.#mounting ??= this.#options.hosts
      .mount(this.serial, new Map(this.#files))
      .then((mount) => (this.#mount = mount))
      .finally(() => {
        this.#mounting = undefined;
        this.#closeWhenIdle();
      }));
  }

  /** Commits the files that a call changed. The caller must hold the exclusive lock. */
  async commit(mount: Mount, { written, removed, flags }: FileChanges): Promise<void> {
    const { label = '', flags: before = 0 } = this.info ?? {};
    const info = { label, flags: (flags ?? before) & ~WRONG_PIN_FLAGS };
    await commitFiles(this.#options, {
      written: { mount, serial: this.serial, files: written, info },
      obsolete: [...written, ...removed].flatMap((file) => mount.files.get(file) ?? []),
      unchanged: mount.files.get(TOKEN_FILE),
    });
    for (const file of removed) mount.files.delete(file);
  }

  /**
   * Initializes the token, or erases and reinitializes it, in one commit.
   * @returns the return value of C_InitToken
   */
  initialize(settings: TokenSettings): Promise<number> {
    return this.#lock.exclusive(() => {
      // mount only the token file, so that the new directory has none of the old objects
      const own = new Map([...this.#files].filter(([file]) => file === TOKEN_FILE));
      const open = (): Promise<Mount> => this.#options.hosts.mount(this.serial, own);
      return withFailover(open, async (mount) => {
        try {
          return await this.#initializeOn(mount, settings);
        } finally {
          if (this.#mount !== mount) mount.close();
        }
      });
    });
  }

  async #initializeOn(mount: Mount, { label, soPin, pin }: TokenSettings): Promise<number> {
    const padded = Buffer.alloc(TOKEN_LABEL_BYTES, ' ');
    padded.write(label);
    const fields = { mount: mount.id, label: padded, soPin, ...(pin && { pin }) };
    const { rv, changes } = await mount.ask('partition-init', fields);
    if (rv === CKR.PIN_INCORRECT) this.wrongPinFlags |= CKF.SO_PIN_COUNT_LOW;
    if (!changes) return rv;
    const info = { label, flags: (changes.flags ?? 0) & ~WRONG_PIN_FLAGS };
    await commitFiles(this.#options, {
      written: { mount, serial: this.serial, files: changes.written, info },
      obsolete: [...this.#files.values()],
    });
    this.#endSessions();
    this.#mount = mount;
    this.#closeWhenIdle();
    return rv;
  }

  /** Deletes the token with all its objects, in one commit. */
  delete(): Promise<void> {
    return this.#lock.exclusive(async () => {
      const obsolete = [...this.#files.values()];
      if (obsolete.length > 0) await commitFiles(this.#options, { obsolete });
      this.#endSessions();
    });
  }

  #endSessions(): void {
    this.#mount?.close();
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
      if (!isLost || attempt >= LIMITS.partition_attempts_max) throw error;
      // do not retry after a crash: the call itself may have crashed SoftHSM2, and would crash the
      // next HSM too
      if (await mount.hasCrashed()) throw hsmCrashed(error);
    }
  }
}

export const hsmCrashed = (cause?: unknown): KeyspanError =>
  new KeyspanError('HsmDeviceError', 'the HSM crashed during the call', { cause });
