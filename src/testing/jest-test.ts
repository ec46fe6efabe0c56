// Jest tells its hooks nothing about a test's result, so this file looks at its runner's state.
// If a later Jest keeps that state elsewhere, tests still work, but their failures get no reasons.
import { KeyspanError } from '../core/errors.js';
import { readChosenTests } from '../home/run-state/chosen-tests.js';
import type { Phase } from '../protocol/keyspan/test-actions.js';
import type { SetUpMarker } from './set-up-marker.js';
import type { Waiter } from './turn.js';

/** The part of jest-circus's description of a test that this file uses. */
interface TestEntry {
  readonly errors: unknown[];
  readonly concurrent?: boolean;
  /** `test.failing`, whose expected error does not appear in `errors` */
  readonly failing?: boolean;
}

interface Stoppable {
  stop(): Promise<void>;
}

/** A test, or a `describe` block if it has children. */
interface Entry {
  readonly name: string;
  readonly children?: readonly Entry[];
  mode?: string;
}

interface JestState {
  readonly currentlyRunningTest?: TestEntry;
  readonly rootDescribeBlock?: Entry;
}

function findState(): JestState | undefined {
  const symbols = Object.getOwnPropertySymbols(globalThis);
  const key = symbols.find(({ description }) => description === 'JEST_STATE_SYMBOL');
  return key && (Reflect.get(globalThis, key) as JestState);
}

/** The test that Jest is running, unless this is another runner or the test is concurrent. */
export function findJestTest(): JestTest | undefined {
  const test = findState()?.currentlyRunningTest;
  return test && Array.isArray(test.errors) && !test.concurrent ? new JestTest(test) : undefined;
}

/** Skips the tests of Jest's current file that a run of `keyspan drill` does not need. */
export function leaveOutJestTests(): void {
  const chosen = readChosenTests();
  if (!chosen) return;
  const skipOthers = (entry: Entry, name: string): void => {
    for (const child of entry.children ?? []) skipOthers(child, `${name} ${child.name}`);
    if (!entry.children && !chosen.includes(name)) entry.mode ??= 'skip';
  };
  for (const entry of findState()?.rootDescribeBlock?.children ?? []) skipOthers(entry, entry.name);
}

interface JestEvent {
  readonly name: string;
  readonly test?: TestEntry;
  readonly hook?: { readonly type: string };
}

/** The hooks of concurrent tests count as part of those tests. */
const TEST_STARTS = new Set(['test_fn_start', 'concurrent_tests_start']);
const TEST_ENDS = new Set([
  'test_fn_success',
  'test_fn_failure',
  // a test whose `beforeEach` has failed has neither of those
  'test_done',
  'concurrent_tests_end',
]);

function findNextPhase({ name, test, hook }: JestEvent, current: Phase): Phase {
  if (TEST_STARTS.has(name) || name === 'run_finish') return 'test';
  if (TEST_ENDS.has(name) && !test?.concurrent) return 'tear-down';
  if (name !== 'hook_start' || current === 'test') return current;
  return hook?.type.startsWith('after') ? 'tear-down' : 'set-up';
}

/** Tells a drill when Jest's current file is in set-up or in tear-down. */
export async function markJestHooks(mark: SetUpMarker): Promise<void> {
  // Jest 30 awaits each of these handlers
  const handlers: unknown = Reflect.get(globalThis, Symbol.for('EVENT_HANDLERS'));
  const state = findState();
  if (!Array.isArray(handlers) || !state || state.currentlyRunningTest) return;
  let phase: Phase = 'set-up';
  handlers.push(async (event: JestEvent) => {
    const previous = phase;
    phase = findNextPhase(event, previous);
    if (phase !== previous) await mark(phase);
  });
  await mark(phase);
}

/** Adds Keyspan's reasons to the errors of one test. */
export class JestTest {
  /** a retry gets a new list, so this one stays that of the attempt that has begun */
  readonly #errors: unknown[];
  readonly #mustFail: boolean;
  #isExplained = false;

  constructor({ errors, failing = false }: TestEntry) {
    this.#errors = errors;
    this.#mustFail = failing;
  }

  /** whether the test's code has failed, even if that is expected */
  get hasFailed(): boolean {
    return this.#mustFail || this.#errors.length > 0;
  }

  /** the errors of this attempt, unless it has none that Jest did not expect */
  get failure(): readonly unknown[] | undefined {
    return this.#errors.length > 0 ? this.#errors : undefined;
  }

  /**
   * Jest reports a hook's time-out at once, so the reason is an error during the whole wait.
   * @throws KeyspanError KeyspanDeadlineExceeded if Jest has given up meanwhile
   */
  async begin<T extends Stoppable>(start: (waiter: Waiter) => Promise<T>): Promise<T> {
    const errors = this.#errors;
    const reason = toReason('');
    const earlier = errors.length;
    const hasTimedOut = (): boolean => errors.slice(earlier).some((error) => error !== reason);
    const timedOut = (): Error =>
      new KeyspanError('KeyspanDeadlineExceeded', 'Jest has given up before the test could begin.');
    let hasBegun = false;
    const onWait = (description: string): void => {
      if (hasBegun) return;
      if (hasTimedOut()) throw timedOut();
      Object.assign(reason, toReason(`This test could not begin. ${description}`));
      if (!errors.includes(reason)) errors.push(reason);
    };
    const test = await start({ onWait });
    hasBegun = true;
    if (hasTimedOut()) {
      await test.stop();
      throw timedOut();
    }
    errors.splice(earlier);
    return test;
  }

  /** Does nothing if the test has passed so far, or if this has been called before. */
  async explainFailure(describe: () => Promise<string>): Promise<void> {
    if (this.#isExplained) return;
    this.#isExplained = true;
    const text = this.#errors.length > 0 && (await describe().catch(() => ''));
    if (text) this.#errors.push(toReason(text));
  }
}

/** Jest prints an error's stack, and frames would only hide the text. */
const toReason = (text: string): object => ({ message: text, stack: text });
