// Tells the calls of a runner's set-up and tear-down from those of its tests
// (src/verdicts/DESIGN.md, "Set-up").
import { LIMITS } from '../../core/limits.js';
import {
  isSameWorker,
  toWorkerId,
  type HookPhase,
  type Phase,
  type Worker,
} from '../../protocol/keyspan/test-actions.js';
import { listAncestry } from './ancestry.js';

interface Test extends Worker {
  /** whether it only stands for hooks that run outside the tests */
  readonly isSetUp?: boolean | undefined;
}

export class SetUpPhases {
  /** the workers that have said that they are running a fixture or a hook */
  readonly #marked = new Map<string, Worker & { readonly phase: HookPhase }>();

  mark(worker: Worker, phase: Phase): void {
    const id = toWorkerId(worker);
    this.#marked.delete(id);
    if (phase !== 'test' && this.#marked.size < LIMITS.tests_running_max)
      this.#marked.set(id, { ...worker, phase });
  }

  /**
   * Says whether a process is certain to be working for set-up or tear-down, and not for a test.
   * @param ancestry as `listAncestry` has returned it, if the process may have exited since
   */
  find(
    pid: number | undefined,
    running: readonly Test[],
    ancestry?: readonly number[],
  ): HookPhase | undefined {
    const workers = [...this.#marked.values(), ...running];
    const tests = running.filter(({ isSetUp }) => !isSetUp);
    // of two tests that run at once in a worker, only one may be in its hooks
    const isInHooks = (test: Test): boolean =>
      this.#marked.has(toWorkerId(test)) &&
      tests.every((other) => other === test || !isSameWorker(other, test));
    const own = workers.filter((worker) => worker.pid === pid);
    if (own.length > 0) {
      const isCertain = tests.filter((test) => test.pid === pid).every(isInHooks);
      return isCertain ? this.#choosePhase(own) : undefined;
    }

    // a worker's child may be a server that the tests of all workers use
    if (workers.length === 0 || !tests.every(isInHooks)) return undefined;
    const ancestors = ancestry ?? listAncestry(pid);
    const parents = workers.filter((worker) => ancestors.includes(worker.pid));
    return parents.length > 0 ? this.#choosePhase([...parents, ...running]) : undefined;
  }

  /** A drill spares more in tear-down, so all of these workers must be there. */
  #choosePhase(workers: readonly Worker[]): HookPhase {
    const tearsDown = (worker: Worker): boolean =>
      this.#marked.get(toWorkerId(worker))?.phase === 'tear-down';
    return workers.every(tearsDown) ? 'tear-down' : 'set-up';
  }
}
