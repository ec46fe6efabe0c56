// Tells the calls of a runner's set-up and tear-down from those of its tests
// (src/verdicts/DESIGN.md, "Set-up").
import { LIMITS } from '../../core/limits.js';
import { isSameWorker, type Worker } from '../../protocol/keyspan/test-actions.js';
import { listAncestry } from './ancestry.js';

interface Test extends Worker {
  /** whether it only stands for hooks that run outside the tests */
  readonly isSetUp?: boolean | undefined;
}

const toId = ({ pid, thread }: Worker): string => `${pid} ${thread}`;

export class SetUpPhases {
  /** the workers that have said that they are running a fixture or a hook */
  readonly #marked = new Map<string, Worker>();

  mark(worker: Worker, { isSetUp }: { readonly isSetUp: boolean }): void {
    if (!isSetUp) this.#marked.delete(toId(worker));
    else if (this.#marked.size < LIMITS.tests_running_max) this.#marked.set(toId(worker), worker);
  }

  /**
   * Whether a process is certain to be working for set-up or tear-down, and not for a test.
   * @param ancestry as `listAncestry` has returned it, if the process may have exited since
   */
  includes(
    pid: number | undefined,
    running: readonly Test[],
    ancestry?: readonly number[],
  ): boolean {
    const workers = [...this.#marked.values(), ...running];
    const isWorker = (candidate: number | undefined): boolean =>
      workers.some((worker) => worker.pid === candidate);
    const tests = running.filter(({ isSetUp }) => !isSetUp);
    // of two tests that run at once in a worker, only one may be in its hooks
    const isInHooks = (test: Test): boolean =>
      this.#marked.has(toId(test)) &&
      tests.every((other) => other === test || !isSameWorker(other, test));
    if (isWorker(pid)) return tests.filter((test) => test.pid === pid).every(isInHooks);
    // a worker's child may be a server that the tests of all workers use
    if (workers.length === 0 || !tests.every(isInHooks)) return false;
    return (ancestry ?? listAncestry(pid)).some(isWorker);
  }
}
