// A runner may repeat a test that has failed, so each execution of a test is an attempt
// (src/verdicts/DESIGN.md, "Attempts").
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { toWorkerId, type Worker } from '../../protocol/keyspan/test-actions.js';

/** Only its identity tells it from another attempt of the same test. */
export interface Attempt {
  readonly test: string;
}

export interface AttemptStart extends Worker {
  readonly name: string;
  readonly repeats?: string | undefined;
  readonly continues?: boolean | undefined;
}

/** @param failure the text of the test's errors, which is empty if its kit cannot see them */
type FailureListener = (attempt: Attempt, failure: string) => void;

export class Attempts {
  /** by worker */
  readonly #latest = new BoundedMap<Attempt>(LIMITS.tests_running_max);
  readonly #listeners = new Set<FailureListener>();

  begin(start: AttemptStart): Attempt {
    const worker = toWorkerId(start);
    const continued = start.continues ? this.#latest.get(worker) : undefined;
    const attempt = continued ?? { test: start.repeats ?? start.name };
    this.#latest.set(worker, attempt);
    return attempt;
  }

  noteFailure(attempt: Attempt, failure: string): void {
    for (const listener of this.#listeners) listener(attempt, failure);
  }

  /** @returns a function that removes the listener */
  listen(listener: FailureListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }
}
