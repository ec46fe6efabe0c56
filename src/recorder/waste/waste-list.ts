import { LIMITS } from '../../core/limits.js';
import { keepWorst, type WasteNote, type WasteReport } from '../../protocol/keyspan/waste.js';
import { WASTE_RULES, type WasteRuleId } from '../../rule-books/waste-rules.js';

/** The process and the test within which a habit is counted. */
export interface Scope extends Pick<WasteNote, 'program' | 'pid' | 'test'> {
  readonly isJava?: boolean;
}

/** The running count of one habit. */
export interface Tally {
  readonly rule: WasteRuleId;
  readonly scope: Scope;
  count: number;
  /** words the note, given the formatted count */
  readonly describe: (count: string) => string;
}

/** Adds thousands separators. `toLocaleString` would first load its locale data. */
export const formatNumber = (number: number): string =>
  String(number).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');

const isHabit = ({ count }: Tally): boolean => count >= LIMITS.waste_repetitions_min;

function formatSubject({ rule, scope: { program = 'a program', test } }: Tally): string {
  const subject = `${program} ${WASTE_RULES[rule].habit}`;
  return test === undefined ? subject : `${subject} in ${test}`;
}

function toNote(tally: Tally): WasteNote {
  const { rule, count } = tally;
  const { isJava, ...origin } = tally.scope;
  const { reason, advice, javaAdvice = advice } = WASTE_RULES[rule];
  return {
    rule,
    subject: formatSubject(tally),
    ...origin,
    count,
    seen: tally.describe(formatNumber(count)),
    reason,
    advice: isJava ? javaAdvice : advice,
  };
}

/** The tallies of a check that have reached the threshold. */
export class WasteList {
  /** by subject. A subject has several, because the highest one may fall again */
  readonly #tallies = new Map<string, Tally[]>();
  readonly #offered = new WeakSet<Tally>();
  #isIncomplete = false;

  get report(): WasteReport {
    const notes = [...this.#tallies.values()].flat().filter(isHabit).map(toNote);
    return { notes: keepWorst(notes), isIncomplete: this.#isIncomplete };
  }

  /** grows whenever the report gains more than a count */
  get size(): number {
    return this.#tallies.size + Number(this.#isIncomplete);
  }

  /** Must be called whenever a tally has grown. */
  offer(tally: Tally): void {
    if (!isHabit(tally) || this.#offered.has(tally)) return;
    this.#offered.add(tally);
    const subject = formatSubject(tally);
    const others = this.#tallies.get(subject) ?? [];
    if (others.length === 0 && this.#tallies.size >= LIMITS.p11_check_findings_max) {
      this.#isIncomplete = true;
      return;
    }
    others.sort((a, b) => b.count - a.count);
    this.#tallies.set(subject, [...others.slice(0, LIMITS.waste_tallies_max - 1), tally]);
  }
}
