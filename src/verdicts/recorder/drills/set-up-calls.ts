// The calls of a test runner's set-up and tear-down, and which of them no failure hits.
import type { Counts } from '../../../core/counts.js';
import { isPkcs11Call, type ApplicationCall } from '../../../core/faults/application-faults.js';
import { LIMITS } from '../../../core/limits.js';
import { BoundedMap } from '../../../core/memo.js';
import { canFail, isPlainChange, isSearch } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { HookPhase } from '../../../protocol/keyspan/test-actions.js';
import { listAncestry } from '../ancestry.js';
import type { RunningTests } from '../running-tests.js';
import type { Caller } from './process-order.js';
import { isPagedList } from './short-pages.js';

export interface SetUpParts {
  readonly tests: Pick<RunningTests, 'findHookPhase'>;
  /** whether no call is spared */
  readonly includesSetUp?: boolean;
}

export class SetUpCalls {
  readonly #parts: SetUpParts;
  readonly #spared = new WeakSet<ApplicationCall>();
  readonly #counts = new Map<string, number>();
  /** of the watched programs, by their process ids */
  readonly #ancestries = new BoundedMap<number[]>(LIMITS.drill_sites_max);

  constructor(parts: SetUpParts) {
    this.#parts = parts;
  }

  /** of the spared calls that a failure could otherwise aim at */
  get counts(): Counts {
    return Object.fromEntries(this.#counts);
  }

  /** A watched program may have exited by the time that its later calls are read. */
  noteProgram({ program }: Caller): void {
    if (typeof program === 'number') this.#ancestries.set(`${program}`, listAncestry(program));
  }

  /** Is told of each call when it arrives, because its phase may be over when it ends. */
  begin(call: ApplicationCall, caller: Caller): void {
    const { name } = call;
    if (this.#parts.includesSetUp || !this.#isToBeSpared(call, caller)) return;
    this.#spared.add(call);
    if (canFail(name)) this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
  }

  spares(call: ApplicationCall): boolean {
    return this.#spared.has(call);
  }

  /** @returns undefined if the call may be a test's own */
  findPhase({ name }: ApplicationCall, { program }: Caller): HookPhase | undefined {
    const pid = typeof program === 'number' ? program : undefined;
    const ancestry = isPkcs11Call(name) ? this.#ancestries.get(`${pid}`) : undefined;
    return this.#parts.tests.findHookPhase(pid, ancestry);
  }

  #isToBeSpared(call: ApplicationCall, caller: Caller): boolean {
    if (isPlainChange(call.name)) return this.findPhase(call, caller) !== undefined;
    if (!isSearch(call.name) && !isPagedList(call.name)) return false;
    return this.findPhase(call, caller) === 'tear-down';
  }
}
