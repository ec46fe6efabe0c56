import { deadlineIn, hasPassed, pause } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import type { Waiting } from '../protocol/keyspan/test-actions.js';
import { explainFailure, formatFailure, type FailedRequest } from '../terminal/failed-request.js';
import { callOperator } from '../installation/operator-client.js';
import { formatCall, formatCaller, formatOutcome } from '../terminal/trace-text.js';
import { warnOnce } from '../terminal/warn-once.js';
import { listIdleFaults } from './test-warnings.js';

const POLL_MS = 20;

/** The process whose tests these are, if it is not this one. */
export interface Runner {
  readonly pid: number;
  /** aborted when it is gone */
  readonly gone?: AbortSignal;
  /** takes the warnings that would otherwise be printed at once */
  readonly warn?: (warning: string) => void;
}

type Undo = () => Promise<unknown>;

/** One test: what must be undone when it ends, and what was refused while it ran. */
export class TestScope {
  readonly id: number;
  readonly name: string;
  readonly #home: Home;
  readonly #runner: Runner;
  readonly #began = new Date().toISOString();
  readonly #undo = new Map<unknown, Undo>();
  #claim: Promise<{ othersWait: boolean }> | undefined;
  #hasEnded = false;

  private constructor(home: Home, runner: Runner, id: number, name: string) {
    this.#home = home;
    this.#runner = runner;
    this.id = id;
    this.name = name;
  }

  /** Waits while a test of another process has claimed the installation. */
  static async begin(
    home: Home,
    test: { name: string; isGroup: boolean },
    runner: Runner,
  ): Promise<TestScope> {
    const name = test.name.slice(0, LIMITS.test_name_max_chars);
    const params = { ...test, name, pid: runner.pid, owner: process.pid };
    const { id } = await awaitTurn<{ id: number }>(
      () => callOperator(home, 'TestBegin', params),
      runner,
    );
    return new TestScope(home, runner, id, name);
  }

  /** Waits until no test of another process runs. Call it before a change that all clients see. */
  async claim(): Promise<{ othersWait: boolean }> {
    this.requireRunning();
    return await (this.#claim ??= awaitTurn<{ othersWait: boolean }>(
      () => callOperator(this.#home, 'TestClaim', { id: this.id }),
      this.#runner,
    ));
  }

  /** @throws KeyspanError KeyspanUsage, because nothing would undo a later change */
  requireRunning(): void {
    if (this.#hasEnded) throw new KeyspanError('KeyspanUsage', 'The test has ended.');
  }

  /** Runs `undo` when the test ends, before those that were added earlier. */
  defer(undo: Undo): void {
    this.#undo.set(undo, undo);
  }

  /** Like `defer`, but only for the first change to a subject. */
  async deferOnce(subject: string, prepare: () => Undo | Promise<Undo>): Promise<void> {
    if (!this.#undo.has(subject)) this.#undo.set(subject, await prepare());
  }

  warn(warning: string | undefined): void {
    if (warning !== undefined) (this.#runner.warn ?? warnOnce)(warning);
  }

  /** Call it before the test's faults are removed. */
  async warnOfIdleFaults(): Promise<void> {
    for (const warning of await listIdleFaults(this.#home, this)) this.warn(warning);
  }

  async addAccount(account: string): Promise<void> {
    await callOperator(this.#home, 'TestAccount', { id: this.id, account });
  }

  /** The requests and calls that have failed since the test began, with reasons; or nothing. */
  async describeRefusals(): Promise<string> {
    const [{ records, omitted, otherPids }, { calls }] = await Promise.all([
      callOperator(this.#home, 'TestRefusals', { id: this.id }),
      callOperator(this.#home, 'Pkcs11Refusals'),
    ]);
    const requests = records.map(({ record, isShared }) => {
      const request = JSON.parse(record) as FailedRequest;
      const remark = isShared ? ' (may be from another worker)' : '';
      return [formatFailure(request) + remark, ...explainFailure(request)];
    });
    const own = calls
      .filter(({ time, pid }) => time >= this.#began && !otherPids.includes(pid ?? -1))
      .map((call) => [`${formatCaller(call)} ${formatCall(call)}`, formatOutcome(call)]);
    const entries = [...requests, ...own].map((lines) => `  ${lines.join('\n    ')}`);
    if (entries.length === 0) return '';
    const earlier = omitted > 0 ? [`  (${omitted} earlier requests are left out)`] : [];
    return ['Keyspan refused during this test:', ...earlier, ...new Set(entries)].join('\n');
  }

  /** @throws the first error, after it has undone all that it can */
  async end(): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const errors: unknown[] = [];
    const finish = (): Promise<unknown> => callOperator(this.#home, 'TestEnd', { id: this.id });
    // a fault, or an HSM that is down, would make the other steps fail
    const steps = [...this.#undo].reverse().sort(([a], [b]) => rank(a) - rank(b));
    for (const undo of [...steps.map(([, step]) => step), finish]) {
      await undo().catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }
}

export const FAULTS = 'faults';
export const HSMS = 'hsms';
const rank = (subject: unknown): number => (subject === FAULTS ? 0 : subject === HSMS ? 1 : 2);

async function awaitTurn<T extends object>(
  ask: () => Promise<T | Waiting>,
  { gone }: Runner,
): Promise<T> {
  const deadline = deadlineIn(LIMITS.work_timeout_ms);
  for (;;) {
    const answer = await ask();
    if (!('waitsFor' in answer)) return answer;
    if (hasPassed(deadline) || gone?.aborted) {
      const message =
        line`Gave up waiting for ${answer.waitsFor}, a test of another process, to end. ` +
        'With --separate, each process gets an installation of its own.';
      throw new KeyspanError('KeyspanDeadlineExceeded', message);
    }
    await pause(POLL_MS);
  }
}
