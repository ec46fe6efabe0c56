// The changes that a test runner's set-up and tear-down make. No failure hits them.
import type { Counts } from '../../../core/counts.js';
import { isPkcs11Call, type ApplicationCall } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { isPlainChange } from '../../../protocol/keyspan/drill/call-kinds.js';
import { listAncestry } from '../ancestry.js';
import type { RunningTests } from '../running-tests.js';
import type { Caller } from './process-order.js';

export class SetUpChanges {
  readonly #tests: Pick<RunningTests, 'isInSetUp'>;
  readonly #calls = new WeakSet<ApplicationCall>();
  readonly #counts = new Map<string, number>();
  /** of the watched programs, by their process ids */
  readonly #ancestries = new BoundedMap<number[]>(LIMITS.drill_sites_max);

  constructor(tests: Pick<RunningTests, 'isInSetUp'>) {
    this.#tests = tests;
  }

  get counts(): Counts {
    return Object.fromEntries(this.#counts);
  }

  /** A watched program may have exited by the time that its later calls are read. */
  noteProgram({ program }: Caller): void {
    if (typeof program === 'number') this.#ancestries.set(`${program}`, listAncestry(program));
  }

  /** Is told of each call when it arrives, because its phase may be over when it ends. */
  begin(call: ApplicationCall, { program }: Caller): void {
    const pid = typeof program === 'number' ? program : undefined;
    if (!isPlainChange(call.name)) return;
    const ancestry = isPkcs11Call(call.name) ? this.#ancestries.get(`${pid}`) : undefined;
    if (!this.#tests.isInSetUp(pid, ancestry)) return;
    this.#calls.add(call);
    this.#counts.set(call.name, (this.#counts.get(call.name) ?? 0) + 1);
  }

  has(call: ApplicationCall): boolean {
    return this.#calls.has(call);
  }
}
