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

/**
 * The latest failed logins of the default crypto-user. CloudHSM cannot forget one, so `keepOnly` is
 * only for a temporary installation, between tests.
 */
export class FailedLogins {
  readonly #recount: Recount;
  /** keeps logins and recounts apart, so that `#recent` ends with the HSMs' last failure */
  readonly #gate = new ReadWriteLock();
  /** oldest first. An HSM never counts more than these */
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
    const failure = { sender };
    this.#recent = [...this.#recent, failure].slice(-LIMITS.hsm_login_failures_max);
    this.#listener?.(failure);
  }

  /** A snapshot brings back the counts of its time. */
  noteRestore(): void {
    this.#mayCountOthers = true;
  }

  /** Stops counting all other failures, and lifts a lock that they have helped to cause. */
  async keepOnly(stillCounts: (failure: FailedLogin) => boolean): Promise<void> {
    if (!this.#needsRecount(stillCounts)) return;
    await this.#gate.exclusive(async () => {
      if (!this.#needsRecount(stillCounts)) return;
      const counted = this.#recent.map(stillCounts);
      this.#recent = this.#recent.filter(stillCounts);
      this.#mayCountOthers = !(await this.#recount(counted));
    });
  }

  #needsRecount(stillCounts: (failure: FailedLogin) => boolean): boolean {
    if (!this.#recent.every(stillCounts)) return true;
    // a recount would let the user back onto an HSM that has missed a lock that still holds
    return this.#mayCountOthers && this.#recent.length < LIMITS.hsm_login_failures_max;
  }
}
