// Tells a drill when no test's own function is running. The kit's hooks come before all of the
// project's, so this adds hooks that are the nearest to each test.
import type { RunnerTestCase, RunnerTestFile, RunnerTestSuite, TestContext } from 'vitest';
import type { Phase } from '../../protocol/keyspan/test-actions.js';
import type { SetUpMarker } from '../set-up-marker.js';
import { listSuites } from './tasks.js';

type Hook = (context: TestContext) => Promise<void>;

interface Hooks {
  push(hook: Hook): unknown;
  unshift(hook: Hook): unknown;
}

/** The part of vitest's `TestRunner` that this file uses. */
export interface SuiteHooks {
  getSuiteHooks(suite: RunnerTestSuite): Record<'beforeEach' | 'afterEach', Hooks> & {
    readonly beforeAll: { unshift(hook: () => Promise<void>): unknown };
  };
}

export class HookPhases {
  readonly #mark: SetUpMarker;
  readonly #running = new Set<RunnerTestCase>();
  #phase: Phase | undefined;
  /** concurrent tests begin and end at any time, so the marks take turns */
  #lastMark: Promise<unknown> = Promise.resolve();

  constructor(mark: SetUpMarker) {
    this.#mark = mark;
  }

  async begin(file: RunnerTestFile, runner: SuiteHooks): Promise<void> {
    const leave: Hook = async ({ task }) => {
      this.#running.delete(task);
      await this.#enterHooks('tear-down');
    };
    const prepare = (): Promise<void> => this.#enterHooks('set-up');
    runner.getSuiteHooks(file).beforeEach.unshift(prepare);
    for (const suite of listSuites(file)) {
      const { beforeAll, beforeEach, afterEach } = runner.getSuiteHooks(suite);
      // the file's own hooks are already running
      if (suite !== file) beforeAll.unshift(prepare);
      beforeEach.push(async ({ task }) => {
        // the hooks of an inner suite are still to come
        if (!suite.tasks.includes(task)) return;
        this.#running.add(task);
        await this.#send('test');
      });
      // the setting `sequence.hooks` decides which end comes first
      afterEach.unshift(leave);
      afterEach.push(leave);
    }
    await prepare();
  }

  async end(): Promise<void> {
    await this.#send('test');
  }

  #enterHooks(phase: Phase): Promise<void> {
    return this.#send(this.#running.size === 0 ? phase : 'test');
  }

  async #send(phase: Phase): Promise<void> {
    if (phase === this.#phase) return void (await this.#lastMark);
    this.#phase = phase;
    const sending = this.#lastMark.then(() => this.#mark(phase));
    this.#lastMark = sending.catch(() => undefined);
    await sending;
  }
}
