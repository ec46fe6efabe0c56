// The attempts of tests that use nothing of their kit. They are no running tests: a drill must
// neither spare their fixtures nor leave any of them out (kits/DESIGN.md).
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { OperatorHandlers } from '../server.js';

interface Attempt {
  readonly test: string;
}

interface FailureListener {
  noteFailure(attempt: Attempt, failure: string): void;
}

export class PlainAttempts {
  /** by the id of the process that runs it */
  readonly #running = new BoundedMap<Attempt>(LIMITS.tests_running_max);
  readonly #listener: FailureListener;

  constructor(listener: FailureListener) {
    this.#listener = listener;
  }

  /** The attempts that a process may be working for. Any test may use a process without tests. */
  list(pid: number | undefined): Attempt[] {
    const own = this.#running.get(`${pid}`);
    return own ? [own] : [...this.#running.values()];
  }

  handlers(): Pick<OperatorHandlers, 'TestAttempt'> {
    return {
      TestAttempt: async ({ pid, name, failure }) => {
        const ended = this.#running.get(`${pid}`);
        if (ended && failure !== undefined) this.#listener.noteFailure(ended, failure);
        this.#running.delete(`${pid}`);
        if (name !== undefined) this.#running.set(`${pid}`, { test: name });
        return {};
      },
    };
  }
}
