import type { RunnerTestCase, RunnerTestFile, RunnerTestSuite, TestContext } from 'vitest';
import { explainEndedDaemon } from '../ended-daemon.js';
import { describeFailure } from '../failure-text.js';
import type { Keyspan } from '../keyspan.js';
import { pauseInRealTime } from '../real-time.js';
import type { Runner, TestKind } from '../test-scope.js';
import {
  appendToError,
  canPass,
  formatName,
  isConcurrent,
  isFollowedByTest,
  listSuites,
} from './tasks.js';

/** The kit's hooks wait for other workers, and have deadlines of their own. */
export const NO_TIMEOUT = 0;
const END_POLL_MS = 200;

export type HookContext = Pick<TestContext, 'task' | 'onTestFinished'>;

/**
 * Tells the daemon what one file of tests is running. Whenever none of its tests runs, its
 * `beforeAll` and `afterAll` hooks count as a test, so that no other worker disturbs them either.
 */
export class TestFile {
  readonly #file: RunnerTestFile;
  readonly #installation: Keyspan;
  readonly #runner: Runner;
  /** what all its tests have in common */
  readonly #kind: TestKind;
  readonly #tests = new Map<RunnerTestCase, Promise<Keyspan>>();
  /** the suites whose hooks have not failed so far */
  readonly #soundSuites: Set<RunnerTestSuite>;
  readonly #reasonsOfHooks: string[] = [];
  /** how many tests have had each name */
  readonly #nameCounts = new Map<string, number>();
  /** the name of each test's first attempt */
  readonly #firstNames = new WeakMap<RunnerTestCase, string>();
  #hooksName: string;
  #hooks: Keyspan | undefined;
  /** concurrent tests begin and end at any time, so the changes take turns */
  #lastChange: Promise<unknown> = Promise.resolve();
  #hasEnded = false;

  constructor(file: RunnerTestFile, installation: Keyspan, runner: Runner, kind: TestKind) {
    this.#file = file;
    this.#installation = installation;
    this.#runner = runner;
    this.#kind = kind;
    this.#hooksName = formatName(file);
    this.#soundSuites = new Set(listSuites(file));
  }

  async begin(): Promise<void> {
    void this.#endEventually();
    await this.#change(() => this.#beginHooks());
  }

  /** Begins a test, unless a fixture or the kit's hook has done so. It ends after its last hook. */
  beginTest({ task, onTestFinished }: HookContext): Promise<Keyspan> {
    const known = this.#tests.get(task);
    if (known) return known;
    const beginning = this.#change(async () => {
      await this.#endHooks();
      const name = this.#chooseName(task);
      const kind = { isConcurrent: isConcurrent(task), repeats: this.#firstNames.get(task) };
      if (!kind.repeats) this.#firstNames.set(task, name);
      this.#hooksName = `the hooks after ${name}`;
      return await this.#installation.beginTestOf(this.#runner, name, { ...this.#kind, ...kind });
    });
    this.#tests.set(task, beginning);
    // a test that is retried keeps the errors of its earlier attempts
    const earlierErrors = task.result?.errors?.length ?? 0;
    onTestFinished(() => this.#endTest(task, earlierErrors), NO_TIMEOUT);
    return beginning;
  }

  async end(): Promise<void> {
    this.#hasEnded = true;
    await this.#change(() => this.#endHooks());
    // vitest has already reported the suites, so the file's result takes their reasons
    const { result } = this.#file;
    for (const message of this.#reasonsOfHooks.splice(0)) {
      if (result) (result.errors ??= []).push({ name: 'Reasons', message });
    }
  }

  /** A check adds up the repetitions of tests with one name, and would call them wasteful. */
  #chooseName(task: RunnerTestCase): string {
    const name = formatName(task);
    const count = (this.#nameCounts.get(name) ?? 0) + 1;
    this.#nameCounts.set(name, count);
    return count === 1 ? name : `${name} (${count})`;
  }

  async #endTest(task: RunnerTestCase, earlierErrors: number): Promise<void> {
    // if it could not begin, that is already its error
    const test = await this.#tests.get(task)?.catch(() => undefined);
    const errors = task.result?.errors?.slice(earlierErrors) ?? [];
    const [error] = errors;
    // this must not contain the reasons, which are Keyspan's words and not the program's
    const failure = error && canPass(task) ? describeFailure(errors) : undefined;
    const reasons = error && (await test?.refusals().catch(() => ''));
    if (error && reasons) appendToError(error, reasons);
    this.#tests.delete(task);
    if (!test) return;
    await this.#change(async () => {
      try {
        await test.stop({ passed: !error && canPass(task), failure });
      } finally {
        // this saves half of the kit's time for most tests
        if (!isFollowedByTest(task)) await this.#beginHooks();
      }
    });
  }

  async #beginHooks(): Promise<void> {
    if (this.#hooks || this.#tests.size > 0 || this.#hasEnded) return;
    const kind = { isSetUp: true };
    this.#hooks = await this.#installation.beginTestOf(this.#runner, this.#hooksName, kind);
  }

  async #endHooks(): Promise<void> {
    const hooks = this.#hooks;
    this.#hooks = undefined;
    if (!hooks) return;
    const failed = [...this.#soundSuites].filter(({ result }) => result?.errors?.length);
    for (const suite of failed) this.#soundSuites.delete(suite);
    const subject = `the hooks of ${failed.map(formatName).join(' and ')}`;
    const reasons = failed.length > 0 && (await hooks.refusalsDuring(subject).catch(() => ''));
    if (reasons) this.#reasonsOfHooks.push(reasons);
    await hooks.stop();
  }

  /** Vitest skips the kit's `afterAll` if another one throws, and may keep the worker idle. */
  async #endEventually(): Promise<void> {
    while (!this.#hasEnded && this.#file.result?.state === 'run') {
      await pauseInRealTime(END_POLL_MS, { keepsAlive: false });
    }
    if (!this.#hasEnded) await this.end().catch(() => undefined);
  }

  #change<T>(work: () => Promise<T>): Promise<T> {
    const change = this.#lastChange.then(work).catch((error: unknown) => {
      throw explainEndedDaemon(error);
    });
    this.#lastChange = change.catch(() => undefined);
    return change;
  }
}
