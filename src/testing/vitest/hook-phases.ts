// Tells a drill when the `beforeEach` and `afterEach` hooks of a test run. No hook of vitest comes
// between those and the test, so this wraps the test's function.
import type { RunnerTestCase } from 'vitest';
import type { SetUpMarker } from '../set-up-marker.js';
import { isConcurrent } from './tasks.js';
import { NO_TIMEOUT, type HookContext } from './test-file.js';

type TestFunction = () => unknown;

/** The part of vitest's `TestRunner` that this file uses. It is new in vitest 4.1. */
export interface TestFunctions {
  readonly getTestFn?: (task: RunnerTestCase) => TestFunction | undefined;
  readonly setTestFn?: (task: RunnerTestCase, run: TestFunction) => unknown;
}

/** a test that is retried keeps its function */
const wrappers = new WeakSet<TestFunction>();

/** Call it before the project's hooks. Those of a concurrent test count as part of the test. */
export async function markHooks(
  { task, onTestFinished }: HookContext,
  { getTestFn, setTestFn }: TestFunctions,
  mark: SetUpMarker,
): Promise<void> {
  const run = getTestFn?.(task);
  if (!run || !setTestFn || isConcurrent(task)) return;
  const wrapper = async (): Promise<unknown> => {
    await mark({ isSetUp: false });
    try {
      return await run();
    } finally {
      await mark({ isSetUp: true });
    }
  };
  wrappers.add(wrapper);
  if (!wrappers.has(run)) setTestFn(task, wrapper);
  onTestFinished(() => mark({ isSetUp: false }), NO_TIMEOUT);
  await mark({ isSetUp: true });
}
