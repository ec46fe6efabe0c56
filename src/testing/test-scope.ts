import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import type { Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import type { OperatorResults } from '../protocol/keyspan/operator.js';
import type { TracedCall } from '../protocol/keyspan/pkcs11-trace.js';
import type { TestRequest, UndoStep, Worker } from '../protocol/keyspan/test-actions.js';
import { explainFailure, formatFailure, type FailedRequest } from '../terminal/failed-request.js';
import { callOperator } from '../installation/operator-client.js';
import { formatCall, formatCaller, formatOutcome } from '../terminal/trace-text.js';
import { warnOnce } from '../terminal/warn-once.js';
import { describeStray, requireOwnAccount } from './own-account.js';
import { readRealTime } from './real-time.js';
import { RequiredFaults } from './required-faults.js';
import { Turn, type Waiter } from './turn.js';
import { orderUndo, takeStep } from './undo-steps.js';

const CONCURRENT =
  'This call would disturb the tests that run concurrently with this one. Make the test ' +
  'sequential, and take it out of any concurrent suite.';

/** The worker whose tests these are. It may be another process than this one. */
export interface Runner extends Worker, Waiter {
  /** the system's id of the thread that will end the tests, unless that is the whole process */
  readonly owner?: number;
  /** the ids of the tests whose steps have already been taken, after the worker's death */
  readonly undone?: ReadonlySet<number>;
}

export interface TestKind {
  /** a class of tests, which keeps no other worker waiting until it disturbs them */
  readonly isGroup?: boolean | undefined;
  /** whether it runs beside other tests of its worker */
  readonly isConcurrent?: boolean | undefined;
  /** whether its runner may run other tests beside it, even if none is running now */
  readonly isParallel?: boolean | undefined;
  /** the hooks that run outside any test, which a runner cannot be asked to repeat */
  readonly isSetUp?: boolean | undefined;
  /** the name of the test's first attempt, if this is a retry with another name */
  readonly repeats?: string | undefined;
  /** whether it is the rest of the attempt that its worker has just ended */
  readonly continues?: boolean | undefined;
}

interface Outcome {
  readonly passed: boolean;
  /** the text of its errors, unless it has passed, was skipped, or has failed as expected */
  readonly failure?: string | undefined;
}

type NamedTest = TestKind & { readonly name: string };
type Refusals = OperatorResults['TestRefusals'];

interface Undo {
  readonly run: () => Promise<unknown>;
  /** the same as data, if it concerns other workers */
  readonly step?: UndoStep;
}

/** One test: what must be undone when it ends, and what was refused while it ran. */
export class TestScope {
  readonly id: number;
  readonly name: string;
  readonly requiredFaults: RequiredFaults;
  readonly #home: Home;
  readonly #runner: Runner;
  readonly #isConcurrent: boolean;
  readonly #began = readRealTime();
  readonly #undo: Undo[] = [];
  /** the first change to each subject has saved its state */
  readonly #saved = new Map<string, Promise<void>>();
  #claim: Promise<{ othersWait: boolean }> | undefined;
  /** the claim's wait, which runs on the test's own time */
  readonly #turn: Turn;
  #hasEnded = false;

  private constructor(home: Home, runner: Runner, id: number, test: NamedTest) {
    this.#home = home;
    this.#runner = runner;
    this.#turn = new Turn(home, runner);
    this.#isConcurrent = test.isConcurrent ?? false;
    this.id = id;
    this.name = test.name;
    this.requiredFaults = new RequiredFaults(home, { id, name: test.name });
  }

  /** Waits while a test of another worker has claimed the installation. */
  static async begin(home: Home, test: NamedTest, runner: Runner): Promise<TestScope> {
    const name = test.name.slice(0, LIMITS.test_name_max_chars);
    const { isGroup = false, isConcurrent, isParallel, isSetUp, continues } = test;
    const kind = { isGroup, isConcurrent, isParallel, isSetUp, continues };
    const repeats = test.repeats?.slice(0, LIMITS.test_name_max_chars);
    const { pid, thread, owner = process.pid } = runner;
    const params = { name, pid, thread, owner, repeats, ...kind };
    const turn = new Turn(home, runner);
    const { id } = await turn.await<{ id: number }>(() => callOperator(home, 'TestBegin', params));
    return new TestScope(home, runner, id, { ...test, name });
  }

  /**
   * Waits until no test of another worker runs. Call it before a change that all clients see.
   * @throws KeyspanError KeyspanUsage in a concurrent test, or if the test has ended
   */
  async claim(): Promise<{ othersWait: boolean }> {
    if (this.#isConcurrent) throw new KeyspanError('KeyspanUsage', CONCURRENT);
    this.requireRunning();
    const claim = await (this.#claim ??= this.#awaitClaim());
    // the runner may have ended the test meanwhile, at its time limit
    this.requireRunning();
    return claim;
  }

  /** @throws KeyspanError KeyspanUsage, because nothing would undo a later change */
  requireRunning(): void {
    if (this.#hasEnded) throw new KeyspanError('KeyspanUsage', 'The test has ended.');
  }

  /** Runs `undo` when the test ends, before those that were added earlier. */
  defer(undo: Undo['run']): void {
    this.#undo.push({ run: undo });
  }

  /** Like `defer`, but another worker takes the step if this one dies. */
  async deferStep(step: UndoStep): Promise<void> {
    const run = async (): Promise<void> => {
      if (this.#runner.undone?.has(this.id)) return;
      for (const warning of await takeStep(this.#home, this.id, step)) this.warn(warning);
    };
    this.#undo.push({ run, step });
    await this.#sendSteps();
  }

  /** Like `deferStep`, but only for the first change to a subject. Call it before that change. */
  async deferOnce(subject: string, prepare: () => Promise<UndoStep>): Promise<void> {
    const saving = this.#saved.get(subject) ?? prepare().then((step) => this.deferStep(step));
    this.#saved.set(subject, saving);
    try {
      await saving;
    } catch (error) {
      this.#saved.delete(subject);
      throw error;
    }
  }

  warn(warning: string | undefined): void {
    if (warning !== undefined) (this.#runner.warn ?? warnOnce)(warning);
  }

  async setDefaultAccount(account: string | undefined): Promise<void> {
    if (!this.#hasEnded)
      await callOperator(this.#home, 'TestDefaultAccount', { id: this.id, account });
  }

  async addAccount(account: string): Promise<void> {
    await callOperator(this.#home, 'TestAccount', { id: this.id, account });
  }

  async listRequests(): Promise<TestRequest[]> {
    return [...(await callOperator(this.#home, 'TestRequests', { id: this.id })).requests];
  }

  /**
   * The requests and calls that have failed since the test began, with reasons; or nothing.
   * @param subject what the heading calls the test
   */
  async describeRefusals(subject: string): Promise<string> {
    const [refusals, { calls }] = await Promise.all([
      callOperator(this.#home, 'TestRefusals', { id: this.id }),
      callOperator(this.#home, 'Pkcs11Refusals'),
    ]);
    const entries = this.#formatRefusals(refusals, calls);
    const heading = entries.length > 0 ? [line`Keyspan refused during ${subject}:`] : [];
    const stray = refusals.stray ? [describeStray(refusals.stray, this.name)] : [];
    return [...this.#blameOtherTests(refusals), ...stray, ...heading, ...entries].join('\n');
  }

  /**
   * A test that has passed so far must also have stayed in its account, and had its faults.
   * @throws the first error, after it has undone all that it can
   */
  async end({ passed, failure }: Outcome): Promise<void> {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const errors: unknown[] = [];
    if (passed) await this.#requireOwnAccount().catch((error: unknown) => errors.push(error));
    if (passed)
      await this.requiredFaults.requireFired().catch((error: unknown) => errors.push(error));
    const ending = { id: this.id, failure: failure?.slice(0, LIMITS.test_failure_max_chars) };
    const finish = (): Promise<unknown> => callOperator(this.#home, 'TestEnd', ending);
    const ordered = orderUndo(this.#undo, ({ step }) => step);
    for (const undo of [...ordered.map(({ run }) => run), finish]) {
      await undo().catch((error: unknown) => errors.push(error));
    }
    if (errors.length > 0) throw errors[0];
  }

  async #requireOwnAccount(): Promise<void> {
    const { stray } = await callOperator(this.#home, 'TestRefusals', { id: this.id });
    requireOwnAccount(stray, this);
  }

  async #awaitClaim(): Promise<{ othersWait: boolean }> {
    const claim = await this.#turn.await<{ othersWait: boolean }>(() =>
      callOperator(this.#home, 'TestClaim', { id: this.id }),
    );
    await this.#sendSteps();
    return claim;
  }

  async #sendSteps(): Promise<void> {
    const steps = this.#undo.flatMap(({ step }) => step ?? []).slice(0, LIMITS.test_undo_steps_max);
    await callOperator(this.#home, 'TestUndo', { id: this.id, steps });
  }

  #blameOtherTests({ abandoned }: Refusals): string[] {
    const remarks: string[] = [];
    const wait = this.#turn.describe();
    if (wait !== undefined) remarks.push(`This test must run alone. ${wait}`);
    if (abandoned !== undefined) {
      const remains = 'its kills, faults and changes of the clock were not undone';
      remarks.push(line`A worker has died during ${abandoned}, so ${remains}.`);
    }
    return remarks;
  }

  #formatRefusals(refusals: Refusals, calls: readonly TracedCall[]): string[] {
    const { records, omitted, otherPids, sharesProcess } = refusals;
    const remark = ` (may be from another ${this.#isConcurrent ? 'test' : 'worker'})`;
    const requests = records.map(({ record, isShared }) => {
      const request = JSON.parse(record) as FailedRequest;
      return [formatFailure(request) + (isShared ? remark : ''), ...explainFailure(request)];
    });
    const own = calls
      .filter(({ time, pid }) => time >= this.#began && !otherPids.includes(pid ?? -1))
      .map((call) => [
        `${formatCaller(call)} ${formatCall(call)}${sharesProcess ? remark : ''}`,
        formatOutcome(call),
      ]);
    const entries = [...requests, ...own].map((lines) => `  ${lines.join('\n    ')}`);
    const earlier = omitted > 0 ? [`  (${omitted} earlier requests are left out)`] : [];
    return [...earlier, ...new Set(entries)];
  }
}
