import { LIMITS } from '../../core/limits.js';
import type { AnyFinding } from '../../protocol/keyspan/request-check.js';

/** The findings of a check, each counted under its subject. */
export class FindingList<F extends AnyFinding> {
  readonly #findings = new Map<string, F>();
  readonly #notes = new Map<string, F>();
  #omitted = 0;
  omittedNotes = 0;

  get content(): { findings: F[]; notes: F[]; omitted: number } {
    const [findings, notes] = [[...this.#findings.values()], [...this.#notes.values()]];
    return { findings, notes, omitted: this.#omitted };
  }

  /** grows with each new finding, and with the first one that is omitted */
  get size(): number {
    return (
      this.#findings.size +
      this.#notes.size +
      Math.sign(this.#omitted) +
      Math.sign(this.omittedNotes)
    );
  }

  /** @param describe called only the first time */
  add({ subject, outcome }: Pick<F, 'subject' | 'outcome'>, describe: () => F): void {
    const isNote = outcome === 'uncertain' || outcome === 'tolerated';
    const list = isNote ? this.#notes : this.#findings;
    const known = list.get(subject);
    if (known) list.set(subject, { ...known, count: known.count + 1 });
    else if (list.size < LIMITS.p11_check_findings_max) list.set(subject, describe());
    else if (isNote) this.omittedNotes += 1;
    else this.#omitted += 1;
  }

  clear(): void {
    this.#findings.clear();
    this.#notes.clear();
    this.#omitted = this.omittedNotes = 0;
  }
}
