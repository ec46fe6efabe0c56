import type { ApplicationFaults } from '../../core/faults/application-faults.js';
import type { CallCounter, Tally } from '../../core/faults/counting-drill.js';
import { findCallById, P11_CALLS, type P11CallName } from '../../protocol/p11/calls.js';
import { isExempt } from '../server/injected-errors.js';
import { TALLIES_PER_CALL, type ControlFile } from './control-file.js';
import { nameForFaults } from './question.js';

/** Connects a drill to the counters that programs keep in the control file. */
export class Tallies implements CallCounter {
  readonly #control: ControlFile;
  #drill: ApplicationFaults['drill'];
  #collected: Uint32Array;

  constructor(control: ControlFile) {
    this.#control = control;
    this.#collected = control.readTallies();
  }

  /** Begins or ends a run. */
  follow(drill: ApplicationFaults['drill']): void {
    if (drill === this.#drill) return;
    this.collect();
    if (this.#drill) this.#drill.counter = undefined;
    this.#drill = drill;
    if (drill) drill.counter = this;
    this.#announce((drill?.due?.nth ?? 1) - 1);
  }

  collect(): void {
    const before = this.#collected;
    this.#collected = this.#control.readTallies();
    this.#collected.forEach((count, at) => {
      if (count === before[at]) return;
      const name = findCallById(Math.floor(at / TALLIES_PER_CALL))?.name;
      if (name === undefined || isExempt(name)) return;
      const times = (count - (before[at] ?? 0)) >>> 0;
      this.#drill?.noteCounted(nameForFaults(name), (at % TALLIES_PER_CALL) as Tally, times);
    });
  }

  recall(): void {
    this.#announce(0);
  }

  #announce(allowance: number): void {
    const name = this.#drill?.due?.call ?? '';
    const id = Object.hasOwn(P11_CALLS, name) ? P11_CALLS[name as P11CallName].id : 0;
    this.#control.setDue(id, allowance);
    this.#control.advanceEpoch();
  }
}
