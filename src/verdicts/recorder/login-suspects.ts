import type { FailedLogin } from '../../cluster/sessions/failed-logins.js';
import { listChildren } from '../../core/processes/process-identity.js';
import type { Sender } from '../../core/processes/sender.js';
import { isSameWorker, type Worker } from '../../protocol/keyspan/test-actions.js';
import { listAncestry } from './ancestry.js';
import { findSocketOwner } from './socket-owner.js';

interface Test extends Worker {
  readonly name: string;
  readonly isGroup: boolean;
  /** if the worker is a thread, this has the system's id of that thread */
  readonly owner: { readonly pid: number };
}

interface Suspects {
  readonly tests: readonly Test[];
  readonly isWorkerKnown: boolean;
}

/** Decides how long a failed login counts: for as long as the test that caused it is running. */
export class LoginSuspects {
  readonly #suspects = new WeakMap<FailedLogin, Suspects>();
  readonly #ended = new WeakSet<Test>();

  /**
   * @param workers all tests, including groups and those that wait for their turn
   * @param running the tests that can have sent a request
   */
  noteFailure(
    failure: FailedLogin,
    { workers, running }: Readonly<Record<'workers' | 'running', readonly Test[]>>,
  ): void {
    if (running.length === 0) return;
    const own = findSendingWorker(failure.sender ?? {}, workers);
    const isSuspect = (test: Test): boolean =>
      !isContainer(test, running) && (own?.includes(test) ?? true);
    const tests = running.filter(isSuspect);
    this.#suspects.set(failure, { tests, isWorkerKnown: own !== undefined });
  }

  noteEnd(test: Test): void {
    this.#ended.add(test);
  }

  stillCounts(failure: FailedLogin): boolean {
    const { tests = [], isWorkerKnown } = this.#suspects.get(failure) ?? {};
    const isRunning = (test: Test): boolean => !this.#ended.has(test);
    // any test may have started the program that has logged in
    if (!isWorkerKnown) return tests.some(isRunning);
    // Parallel tests of one worker cannot be told apart. Waiting for all of them would let the
    // failures of short tests add up beside a long one.
    return tests.length > 0 && tests.every(isRunning);
  }
}

/** Go names a subtest after its parent, which waits for it. */
const isParent = (test: Test, other: Test): boolean =>
  isSameWorker(test, other) && other.name.startsWith(`${test.name}/`);

const isContainer = (test: Test, running: readonly Test[]): boolean =>
  test.isGroup || running.some((other) => isParent(test, other));

/**
 * Finds the worker that is the sender, or else its nearest ancestor.
 * @returns that worker's tests
 */
function findSendingWorker(sender: Sender, tests: readonly Test[]): Test[] | undefined {
  const sendingPid = sender.pid ?? (sender.socket && findSocketOwner(sender.socket)?.program);
  let child: number | undefined;
  const isSendingThread = ({ pid, thread, owner }: Test): boolean =>
    child === undefined ? thread === sender.thread : listChildren(pid, owner.pid).includes(child);
  for (const pid of listAncestry(sendingPid)) {
    const ofProcess = tests.filter((test) => test.pid === pid);
    const ofThread = ofProcess.filter(isSendingThread);
    if (ofProcess.length > 0) return ofThread.length > 0 ? ofThread : ofProcess;
    child = pid;
  }
  return undefined;
}
