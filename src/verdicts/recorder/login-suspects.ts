import { isSameWorker, type Worker } from '../../protocol/keyspan/test-actions.js';

/** The failed logins of the default crypto-user. */
export interface FailedLogins {
  /** how many there have been. A reset does not lower it */
  readonly failedLoginCount: number;
  resetFailedLogins(): Promise<void>;
}

interface Test extends Worker {
  readonly name: string;
  readonly isGroup: boolean;
}

/** Go names a subtest after its parent, which waits for it. */
const isParent = (test: Test, other: Test): boolean =>
  isSameWorker(test, other) && other.name.startsWith(`${test.name}/`);

/**
 * The tests that may have caused a failed login. Any test may have started the program that logs
 * in, so these are all that were running at the time.
 */
export class LoginSuspects {
  readonly #suspects = new Set<Test>();
  #seenCount = 0;

  get isEmpty(): boolean {
    return this.#suspects.size === 0;
  }

  /** Call it before the set of running tests changes. */
  update(failedLoginCount: number, running: readonly Test[]): void {
    if (failedLoginCount === this.#seenCount) return;
    this.#seenCount = failedLoginCount;
    for (const test of running) {
      const isContainer = test.isGroup || running.some((other) => isParent(test, other));
      if (!isContainer) this.#suspects.add(test);
    }
  }

  forget(test: Test): void {
    this.#suspects.delete(test);
  }
}
