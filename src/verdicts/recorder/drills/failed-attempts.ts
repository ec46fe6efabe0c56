// Notes the tests that fail during a run, and whether the run's failure has hit them.
import { LIMITS } from '../../../core/limits.js';
import type { FailedAttempt } from '../../../protocol/keyspan/drill/drill-tests.js';
import type { Attempt } from '../attempts.js';

export class FailedAttempts {
  readonly #hit = new WeakSet<Attempt>();
  /** each test's first failure that the drill has hit, by the test's name */
  readonly #ofHits = new Map<string, FailedAttempt>();
  readonly #otherTests = new Set<string>();

  get all(): FailedAttempt[] {
    const others = [...this.#otherTests].map((test) => ({ test, isHit: false }));
    return [...this.#ofHits.values(), ...others];
  }

  get hasHitFailed(): boolean {
    return this.#ofHits.size > 0;
  }

  noteHit(attempts: readonly Attempt[]): void {
    for (const attempt of attempts) this.#hit.add(attempt);
  }

  noteFailure(attempt: Attempt, failure: string): void {
    const { test } = attempt;
    if (!this.#hit.has(attempt)) {
      if (this.#otherTests.size < LIMITS.tests_running_max) this.#otherTests.add(test);
    } else if (!this.#ofHits.has(test) && this.#ofHits.size < LIMITS.drill_failed_hits_max) {
      this.#ofHits.set(test, { test, isHit: true, failure: failure || undefined });
    }
  }
}
