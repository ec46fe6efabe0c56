import { LIMITS } from '../../core/limits.js';
import type { Sender } from '../../core/processes/sender.js';
import { ReadWriteLock } from '../../core/tasks/read-write-lock.js';

export interface FailedLogin {
  readonly sender: Sender | undefined;
}

/**
 * Makes the HSMs forget failed logins. It never rejects.
 * @param counted for each recent failure, oldest first, whether it still counts
 * @returns whether every HSM has done so
 */
type Recount = (counted: readonly boolean[]) => Promise<boolean>;

const FAILURES_MAX = LIMITS.hsm_login_failures_max;

/**
 * The latest failed logins of the default crypto-user. CloudHSM cannot forget one, so `keepOnly` is
 * only for a temporary installation, between tests.
 */
export class FailedLogins {
  readonly #recount: Recount;
  /** keeps logins and recounts apart, so that `#recent` ends with the HSMs' last failure */
  readonly #gate = new ReadWriteLock();
  /** oldest first. There are more than an HSM can count only while the user is locked */
  #recent: readonly FailedLogin[] = [];
  /** whether an HSM may count other failures, because it has missed a recount or was restored */
  #mayCountOthers = false;
  #listener: ((failure: FailedLogin) => void) | undefined;

  constructor(recount: Recount) {
    this.#recount = recount;
  }

  /** Sets the only listener. It hears of a failure while its sender is waiting for the answer. */
  watch(listener: (failure: FailedLogin) => void): void {
    this.#listener = listener;
  }

  /** Runs a login, which must call `add` if the HSMs count it as a failure. */
  attempt<T>(login: () => Promise<T>): Promise<T> {
    return this.#gate.shared(login);
  }

  add(sender: Sender | undefined): void {
    this.#recent = this.#recent.slice(1 - FAILURES_MAX);
    this.#append({ sender });
  }

  /**
   * Notes a login that the HSMs have refused because of the lock, without checking its password.
   * If that was wrong, it would have counted but for the failures of other tests.
   */
  async addWhileLocked(sender: Sender | undefined, isWrong: () => Promise<boolean>): Promise<void> {
    if (!this.#listener || !(await isWrong())) return;
    const { length } = this.#recent;
    if (length >= FAILURES_MAX && length < LIMITS.test_failed_logins_max) this.#append({ sender });
  }

  /** A snapshot brings back the counts of its time. */
  noteRestore(): void {
    this.#mayCountOthers = true;
  }

  /** Stops counting all other failures, and lifts a lock that depends on them. */
  async keepOnly(stillCounts: (failure: FailedLogin) => boolean): Promise<void> {
    const isCurrent = (): boolean => !this.#mayCountOthers && this.#recent.every(stillCounts);
    if (isCurrent()) return;
    await this.#gate.exclusive(async () => {
      if (isCurrent()) return;
      const before = this.#recent;
      this.#recent = before.filter(stillCounts);
      if (this.#recent.length >= FAILURES_MAX) return;
      // no login succeeds during a lock, so the places of the forgotten failures do not matter then
      const counted = (before.length > FAILURES_MAX ? this.#recent : before).map(stillCounts);
      this.#mayCountOthers = !(await this.#recount(counted));
    });
  }

  #append(failure: FailedLogin): void {
    this.#recent = [...this.#recent, failure];
    this.#listener?.(failure);
  }
}
