import type { Call } from '../../../core/call.js';
import { deadlineIn } from '../../../core/deadline.js';
import { isKeyspanError } from '../../../core/errors.js';
import { newRequestId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import type { Logger } from '../../../core/logs/log.js';
import { BackgroundJob } from '../../../core/tasks/background-job.js';
import { backoff } from '../../../core/tasks/backoff.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import type { Store } from '../../../store/store.js';
import {
  DueKeys,
  duePath,
  isRotationInProgress,
  type Due,
  type DueKey,
} from '../records/due-keys.js';
import { removeKey } from './key-removal.js';
import { expireMaterials } from './material-expiry.js';
import type { StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { materialVaults } from '../keys/materials.js';
import { finishRotation } from '../rotation/pending-rotation.js';
import { rotateDueKey } from '../actions/rotation.js';
import { destroyWrappingKey } from '../keys/wrapping-keys.js';

export interface KeyJobsOptions {
  readonly kms: KmsContext;
  readonly store: Store;
  readonly log: Logger;
  /** while this returns true, no jobs run, because the store may be an outdated copy */
  readonly isHeld?: (() => boolean) | undefined;
}

const retryMs = backoff({
  firstMs: LIMITS.kms_jobs_retry_first_ms,
  maxMs: LIMITS.kms_jobs_retry_max_ms,
});

/** One pass over all due keys. */
interface JobPass {
  /** the last key that a worker took */
  last: Due | undefined;
  /** time until the next key is due, in milliseconds */
  inMs: number;
  /** time until the next on-demand rotation ends, in milliseconds */
  rotationInMs: number;
  failures: number;
  /**
   * the first rotation in each group of vaults; other rotations in that group wait for its outcome
   */
  readonly first: Map<string, Promise<void>>;
  /**
   * the groups in which a vault failed; further rotations there are skipped, since they would wait
   * for the same vault
   */
  readonly failed: Set<string>;
}

/**
 * Deletes and rotates keys, and destroys expired material, when they are due by the simulated
 * clock. Sleeps until the next key is due, and catches up after downtime. Several daemons may run
 * it concurrently: commits are conditional, so only one of them wins.
 */
export class KeyJobs implements AsyncDisposable {
  readonly #options: KeyJobsOptions;
  readonly #job = new BackgroundJob();
  /** Serializes the regions of one key, because each removal changes the primary key. */
  readonly #queue = new KeyedQueue();
  #due!: DueKeys;
  /** the number of consecutive passes with failures */
  #retries = 0;
  /** callbacks to run when the next pass to start has finished */
  #waiting: (() => void)[] = [];

  private constructor(options: KeyJobsOptions) {
    this.#options = options;
  }

  /** @throws StoreClosed, StoreFailed */
  static async open(options: KeyJobsOptions): Promise<KeyJobs> {
    const jobs = new KeyJobs(options);
    jobs.#due = await DueKeys.open(options.store, () => jobs.wake());
    return jobs;
  }

  start(): void {
    this.#job.start(async () => {
      const waiting = this.#waiting.splice(0);
      const restMs = await this.run();
      for (const resolve of waiting) resolve();
      return restMs;
    });
  }

  /** Starts a pass now, because the simulated clock was moved or a key is due earlier. */
  wake(): void {
    this.#job.wake();
  }

  /** Starts a pass, and waits until it has tried all due keys. */
  async runDueJobs(): Promise<void> {
    if (this.#job.signal.aborted) return;
    await new Promise<void>((resolve) => {
      this.#waiting.push(resolve);
      this.wake();
    });
  }

  /** Whether due keys have to wait, because the store is an old copy. */
  get isHeld(): boolean {
    return this.#options.isHeld?.() ?? false;
  }

  /** Lists the keys that are due first, in that order. */
  listDueKeys(limit: number): DueKey[] {
    const keys: DueKey[] = [];
    for (let due = this.#due.next(); due && keys.length < limit; due = this.#due.next(due)) {
      if ('id' in due && !isRotationInProgress(due)) keys.push(due);
    }
    return keys;
  }

  /**
   * Processes all due keys once, concurrently.
   * @returns the delay until the next pass, in milliseconds
   */
  async run(): Promise<number> {
    if (this.isHeld) return LIMITS.kms_jobs_retry_first_ms;
    const pass: JobPass = {
      last: undefined,
      inMs: LIMITS.kms_jobs_poll_ms,
      rotationInMs: Infinity,
      failures: 0,
      first: new Map(),
      failed: new Set(),
    };
    await Promise.all(
      Array.from({ length: LIMITS.kms_jobs_concurrent_max }, () => this.#processAll(pass)),
    );
    return this.#delayAfter(pass.failures, Math.min(pass.inMs, pass.rotationInMs));
  }

  async #processAll(pass: JobPass): Promise<void> {
    try {
      for (let due = this.#take(pass); due; due = this.#take(pass)) {
        const current = due;
        const isDone = await this.#queue.run('id' in due ? due.id : due.path, () =>
          this.#process(current, pass),
        );
        if (!isDone) pass.failures += 1;
      }
    } catch (error) {
      pass.failures += 1;
      this.#options.log.warn({ err: error }, 'could not read the due keys');
    }
  }

  /** The next due key, in the order of dates. */
  #take(pass: JobPass): Due | undefined {
    if (this.#job.signal.aborted) return undefined;
    const due = this.#due.next(pass.last);
    if (!due) return undefined;
    const inMs = due.atMs - this.#options.kms.clock.simulated();
    if (inMs > 0) pass.inMs = inMs;
    else pass.last = due;
    return inMs > 0 ? undefined : due;
  }

  #delayAfter(failures: number, inMs: number): number {
    if (failures === 0) {
      this.#retries = 0;
      return Math.min(Math.ceil(inMs), LIMITS.kms_jobs_poll_ms);
    }
    this.#retries += 1;
    return Math.min(retryMs(this.#retries - 1), Math.ceil(inMs));
  }

  /** @returns false when it must be retried */
  async #process(due: Due, pass: JobPass): Promise<boolean> {
    const { kms, log } = this.#options;
    const call: Call = {
      requestId: newRequestId(),
      deadline: deadlineIn(LIMITS.request_timeout_ms),
    };
    const id = 'hsmKey' in due ? due.hsmKey : due.id;
    try {
      if ('hsmKey' in due) await destroyWrappingKey(kms, due);
      else if (isRotationInProgress(due)) return await this.#finishRotation(due, call, pass);
      else if (!(await this.#processKey(due, call, pass))) return false;
      log.info({ key: id }, 'processed a due key');
      return true;
    } catch (error) {
      if (this.#job.signal.aborted) return true;
      log.warn({ err: error, key: id }, 'could not process a due key; will retry');
      return false;
    }
  }

  async #processKey(due: DueKey, call: Call, pass: JobPass): Promise<boolean> {
    const { records } = this.#options.kms;
    await records.catchUp(call.deadline);
    const key = records.storedKey(due.account, due.region, due.id);
    // the index may be briefly out of date
    if (!key || duePath(key) !== due.path) return true;
    if (key.goneAtMs > due.atMs && key.imported) await this.#expire(due, call);
    else if (key.state === 'PendingDeletion') await this.#remove(due, call);
    else return await this.#rotate(due, key, call, pass);
    return true;
  }

  /** Finishes an on-demand rotation if its time is over, and otherwise notes when that is. */
  async #finishRotation(due: DueKey, call: Call, pass: JobPass): Promise<true> {
    const { kms } = this.#options;
    await kms.records.catchUp(call.deadline);
    const key = kms.records.key(due.account, due.region, due.id);
    if (!key?.pendingRotation) return true;
    const inMs = key.pendingRotation.dueMs - kms.clock.steady();
    if (inMs > 0) pass.rotationInMs = Math.min(pass.rotationInMs, inMs);
    else await finishRotation(kms, key, call.deadline);
    return true;
  }

  async #expire(due: DueKey, call: Call): Promise<void> {
    const { kms } = this.#options;
    await kms.step?.('expiry.begun');
    await expireMaterials(kms, due, call, async () => await kms.step?.('expiry.done'));
  }

  async #remove(due: DueKey, call: Call): Promise<void> {
    const { kms } = this.#options;
    await kms.step?.('removal.begun');
    await removeKey(kms, due, call);
  }

  /** @returns false if the rotation was skipped because its vault failed for another key */
  async #rotate(due: DueKey, key: StoredKey, call: Call, pass: JobPass): Promise<boolean> {
    const { kms } = this.#options;
    const vaults = materialVaults(kms, key).join();
    const first = pass.first.get(vaults);
    // there must be no await before the first rotation is registered
    if (first) await first.catch(() => undefined);
    if (pass.failed.has(vaults)) return false;
    const rotation = rotateDueKey(kms, due, call).catch((error: unknown) => {
      if (isKeyspanError(error) && error.code.startsWith('Vault')) pass.failed.add(vaults);
      throw error;
    });
    if (!first) pass.first.set(vaults, rotation);
    await rotation;
    await kms.step?.('rotation.done');
    return true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#job[Symbol.asyncDispose]();
    for (const resolve of this.#waiting.splice(0)) resolve();
    await this.#due[Symbol.asyncDispose]();
  }
}
