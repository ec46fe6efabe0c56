// The changes that a test runner's set-up and tear-down make. No failure hits them.
import type { Counts } from '../../../core/counts.js';
import type { ApplicationCall } from '../../../core/faults/application-faults.js';
import { isPlainChange } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { RunningTests } from '../running-tests.js';
import type { Caller } from './process-order.js';

export class SetUpChanges {
  readonly #tests: Pick<RunningTests, 'isInSetUp'>;
  readonly #calls = new WeakSet<ApplicationCall>();
  readonly #counts = new Map<string, number>();

  constructor(tests: Pick<RunningTests, 'isInSetUp'>) {
    this.#tests = tests;
  }

  get counts(): Counts {
    return Object.fromEntries(this.#counts);
  }

  /** Is told of each call when it arrives, because its phase may be over when it ends. */
  begin(call: ApplicationCall, { program }: Caller): void {
    const pid = typeof program === 'number' ? program : undefined;
    if (!isPlainChange(call.name) || !this.#tests.isInSetUp(pid)) return;
    this.#calls.add(call);
    this.#counts.set(call.name, (this.#counts.get(call.name) ?? 0) + 1);
  }

  has(call: ApplicationCall): boolean {
    return this.#calls.has(call);
  }
}
