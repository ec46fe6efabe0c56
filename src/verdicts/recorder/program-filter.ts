import { LIMITS } from '../../core/limits.js';
import type { ProgramSelection } from '../../protocol/keyspan/record.js';
import { findPlace } from './caller-counts.js';

const UNKNOWN = 'unknown';

/** Servers give their workers titles such as "nginx: worker process". */
const selects = (wanted: string, name: string): boolean =>
  (name || UNKNOWN) === wanted || name.startsWith(`${wanted}:`);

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

  /**
   * Notes that a program has made a call, and says whether that call counts.
   * @param otherNames those of a process that has set a title
   */
  admits(given: string | undefined, otherNames: readonly string[] = []): boolean {
    // only Linux tells who is behind an AWS request, so elsewhere it may be the program under test
    if (given === undefined && process.platform !== 'linux') return true;
    const name = given ?? UNKNOWN;
    const matches = this.#wanted.filter(
      (wanted) => selects(wanted, name) || otherNames.some((other) => selects(wanted, other)),
    );
    for (const match of matches) this.#silent.delete(match);
    if (matches.length > 0) return true;
    this.#ignored.add(findPlace(this.#ignored, name, LIMITS.p11_check_names_max));
    return false;
  }
}
