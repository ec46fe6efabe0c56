// Tells a drill when no test's own function is running. The kit's hooks come before all of the
// project's, so this adds hooks that are the nearest to each test.
import type { RunnerTestCase, RunnerTestFile, RunnerTestSuite, TestContext } from 'vitest';
import type { SetUpMarker } from '../set-up-marker.js';
import { listSuites } from './tasks.js';

type Hook = (context: TestContext) => Promise<void>;

interface Hooks {
  push(hook: Hook): unknown;
  unshift(hook: Hook): unknown;
}

/** The part of vitest's `TestRunner` that this file uses. It is new in vitest 4.1. */
export interface SuiteHooks {
  getSuiteHooks(suite: RunnerTestSuite): Record<'beforeEach' | 'afterEach', Hooks>;
}

export class HookPhases {
  readonly #mark: SetUpMarker;
  readonly #running = new Set<RunnerTestCase>();
  /** concurrent tests begin and end at any time, so the marks take turns */
  #lastMark: Promise<unknown> = Promise.resolve();

  constructor(mark: SetUpMarker) {
    this.#mark = mark;
  }

  async begin(file: RunnerTestFile, runner: SuiteHooks): Promise<void> {
    const leave: Hook = async ({ task }) => {
      if (this.#running.delete(task)) await this.#send({ isSetUp: this.#running.size === 0 });
    };
    for (const suite of listSuites(file)) {
      const { beforeEach, afterEach } = runner.getSuiteHooks(suite);
      beforeEach.push(async ({ task }) => {
        // the hooks of an inner suite are still to come
        if (!suite.tasks.includes(task)) return;
        this.#running.add(task);
        await this.#send({ isSetUp: false });
      });
      // the setting `sequence.hooks` decides which end comes first
      afterEach.unshift(leave);
      afterEach.push(leave);
    }
    await this.#send({ isSetUp: true });
  }

  async end(): Promise<void> {
    await this.#send({ isSetUp: false });
  }

  #send(phase: Parameters<SetUpMarker>[0]): Promise<void> {
    const sending = this.#lastMark.then(() => this.#mark(phase));
    this.#lastMark = sending.catch(() => undefined);
    return sending;
  }
}
