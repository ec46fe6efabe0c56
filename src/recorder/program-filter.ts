import { LIMITS } from '../core/limits.js';
import type { ProgramSelection } from '../protocol/keyspan/record.js';
import { findPlace } from './caller-counts.js';

/** `--program`, which limits a record to the programs under test. */
export class ProgramFilter {
  readonly #wanted: readonly string[];
  readonly #silent: Set<string>;
  readonly #ignored = new Set<string>();

  constructor(wanted: readonly string[]) {
    this.#wanted = wanted;
    this.#silent = new Set(wanted);
  }

  get selection(): ProgramSelection {
    return { silent: [...this.#silent], ignored: [...this.#ignored] };
  }

  /** Notes that a program has made a call, and says whether that call counts. */
  admits(given: string | undefined): boolean {
    // only Linux tells who is behind an AWS request, so elsewhere it may be the program under test
    if (given === undefined && process.platform !== 'linux') return true;
    const name = given ?? 'unknown';
    // servers give their workers titles such as "nginx: worker process"
    const match = this.#wanted.find((one) => name === one || name.startsWith(`${one}:`));
    if (match !== undefined) this.#silent.delete(match);
    else this.#ignored.add(findPlace(this.#ignored, name, LIMITS.p11_check_names_max));
    return match !== undefined;
  }
}
