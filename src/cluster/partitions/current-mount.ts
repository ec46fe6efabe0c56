import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { ReadWriteLock } from '../../core/tasks/read-write-lock.js';
import type { StoredPartition } from './catalog.js';
import type { Hosts } from './hosts.js';
import type { Mount } from './mount.js';

/** The mount was lost while a change is being committed, and cannot be replaced until that ends. */
export class CommitPending extends Error {}

/** Keeps a partition mounted with its committed files, for as long as it is in use. */
export class CurrentMount {
  /** held shared to use the mount, and exclusively to change its files or close it */
  readonly lock = new ReadWriteLock();
  readonly #hosts: Hosts;
  readonly #stored: () => StoredPartition | undefined;
  #mount: Mount | undefined;
  #opening: Promise<Mount> | undefined;
  /** whether another machine may have changed the files since the mount was last updated */
  #isOutdated = false;
  #isCommitting = false;
  #users = 0;
  #idle: NodeJS.Timeout | undefined;

  constructor(hosts: Hosts, stored: () => StoredPartition | undefined) {
    this.#hosts = hosts;
    this.#stored = stored;
  }

  /** undefined unless it is open */
  get mount(): Mount | undefined {
    return this.#mount?.isOpen ? this.#mount : undefined;
  }

  /**
   * Returns the mount, after opening or updating it if necessary. The caller must hold the lock.
   * @throws KeyspanError VaultKeyMissing if the partition has been deleted; VaultUnavailable
   * @throws CommitPending
   */
  open(): Mount | Promise<Mount> {
    const { mount } = this;
    if (mount && !this.#isOutdated && !this.#opening) return mount;
    return (this.#opening ??= this.#catchUp().finally(() => {
      this.#opening = undefined;
      this.#closeWhenIdle();
    }));
  }

  async #catchUp(): Promise<Mount> {
    this.#isOutdated = false;
    const { serial = '', files: stored, info } = this.#stored() ?? {};
    if (!info) throw new KeyspanError('VaultKeyMissing', 'the token was deleted');
    const files = new Map(stored);
    await this.mount?.update(files);
    // the writer's handles belong to the old mount
    if (!this.mount && this.#isCommitting) throw new CommitPending();
    const mount = (this.#mount = this.mount ?? (await this.#hosts.mount(serial, files)));
    // a call that has begun to wait in the meantime must see the latest change too
    return (this.#isOutdated as boolean) ? await this.#catchUp() : mount;
  }

  /** Lets shared calls run while the holder of the exclusive lock waits for the leader's commit. */
  async whileCommitting<T>(commit: Promise<T>): Promise<T> {
    this.#isCommitting = true;
    try {
      return await this.lock.suspend(commit);
    } finally {
      this.#isCommitting = false;
      // those calls may have applied later changes, which the writer is about to overwrite
      this.#isOutdated = true;
    }
  }

  /** Closes the mount, and uses this one from now on. The caller must hold the exclusive lock. */
  replace(mount: Mount | undefined): void {
    this.#mount?.close();
    this.#mount = mount;
    this.#closeWhenIdle();
  }

  /** Has the next call update the mount, and ends direct use of files that are obsolete. */
  markOutdated(): void {
    this.#isOutdated = true;
    if (!this.mount?.hasObsolete(this.#stored()?.files ?? new Map())) return;
    this.mount.revokeDirectUse();
    // the calls that are running now may still ask for permits
    void this.lock.exclusive(async () => this.mount?.revokeDirectUse());
  }

  closeIfOutdated(): void {
    this.#closeIf((mount) => !mount.holds(this.#stored()?.files));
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

  #closeIf(isDue: (mount: Mount) => boolean): void {
    void this.lock.exclusive(async () => {
      if (this.#mount && isDue(this.#mount)) this.#mount.close();
    });
  }
}
