// `--program`, which limits a check or a drill to the programs under test.
import { LIMITS } from '../../core/limits.js';
import { line } from '../../core/text/printable-text.js';
import { list, text } from '../schema.js';

export const programNames = list(text({ max: 255 }), { max: LIMITS.p11_check_names_max });

export interface ProgramSelection {
  /** the names that were given, but made no call */
  readonly silent: readonly string[];
  /** the other programs that made calls */
  readonly ignored: readonly string[];
}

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
  admits(name = 'unknown'): boolean {
    // servers give their workers titles such as "nginx: worker process"
    const match = this.#wanted.find((one) => name === one || name.startsWith(`${one}:`));
    if (match !== undefined) this.#silent.delete(match);
    else if (this.#ignored.size < LIMITS.p11_check_names_max) this.#ignored.add(name);
    return match !== undefined;
  }
}

export const describeIgnored = (selection: ProgramSelection | undefined): string | undefined =>
  selection?.ignored.length ? line`--program left out ${selection.ignored.join(', ')}.` : undefined;

/** A misspelled name must not look like a program without faults. */
export function describeSilent(selection: ProgramSelection | undefined): string | undefined {
  if (!selection?.silent.length) return undefined;
  const silent = line`No program named ${selection.silent.join(' or ')} made a call.`;
  return [silent, describeIgnored(selection)].filter(Boolean).join(' ');
}
