import { LIMITS } from '../../../core/limits.js';
import { keepWorst, type WasteNote, type WasteReport } from '../../../protocol/keyspan/waste.js';
import { WASTE_RULES, type WasteRuleId } from '../../../protocol/rules/waste-rules.js';

/** The process and the test within which a habit is counted. */
export interface Scope extends Pick<WasteNote, 'program' | 'pid' | 'test'> {
  readonly isJava?: boolean;
}

/** The running count of one habit. */
export interface Tally {
  readonly rule: WasteRuleId;
  readonly scope: Scope;
  /** replaces the rule's words in the subject */
  readonly habit?: string;
  count: number;
  /** words the note, given the formatted count. It must not keep the scope's counters alive */
  readonly describe: (count: string) => string;
}

/** Adds thousands separators. `toLocaleString` would first load its locale data. */
export const formatNumber = (number: number): string =>
  String(number).replaceAll(/\B(?=(?:\d{3})+$)/g, ',');

const isHabit = ({ count }: Tally): boolean => count >= LIMITS.waste_repetitions_min;

/** A baseline must not depend on whether a script was started by `python` or `python3.11`. */
const INTERPRETER_VERSION = /(?<=^(?:python|pypy|ruby|php|perl))[\d.]+$/;

function formatSubject({ rule, habit = WASTE_RULES[rule].habit, scope }: Tally): string {
  const { program = 'a program', test } = scope;
  const subject = `${program.replace(INTERPRETER_VERSION, '')} ${habit}`;
  return test === undefined ? subject : `${subject} in ${test}`;
}

/** A process can have these habits for several searches, ciphertexts or keys. */
const PER_VALUE: ReadonlySet<WasteRuleId> = new Set([
  'repeated-search',
  'repeated-decrypt',
  'repeated-key-lookup',
]);

/** @param group the tallies with its subject, including itself */
function describeTally(tally: Tally, group: readonly Tally[]): string {
  const seen = tally.describe(formatNumber(tally.count));
  const others = group.filter(({ scope }) => scope === tally.scope).length - 1;
  if (others === 0 || !PER_VALUE.has(tally.rule)) return seen;
  return `${seen} It did the same for at least ${others} more.`;
}

function toNote(tally: Tally, group: readonly Tally[]): WasteNote {
  const { rule, count } = tally;
  const { isJava, ...origin } = tally.scope;
  const { reason, advice, javaAdvice = advice } = WASTE_RULES[rule];
  return {
    rule,
    subject: formatSubject(tally),
    ...origin,
    count,
    seen: describeTally(tally, group),
    reason,
    advice: isJava ? javaAdvice : advice,
  };
}

/** Picks the lowest tally, but keeps the highest one of each process for as long as possible. */
function findLeastUseful(group: readonly Tally[]): Tally | undefined {
  const ranked = group.toSorted((a, b) => b.count - a.count);
  const isOutdone = (tally: Tally): boolean =>
    ranked.find(({ scope }) => scope.pid === tally.scope.pid) !== tally;
  return ranked.findLast(isOutdone) ?? ranked.at(-1);
}

/** The tallies of a check that have reached the threshold. */
export class WasteList {
  /** by subject. A subject has several, because the highest one may fall again */
  readonly #tallies = new Map<string, Tally[]>();
  /** a tally that is evicted leaves this set, so that it returns when it grows again */
  readonly #offered = new WeakSet<Tally>();
  #isIncomplete = false;

  get report(): WasteReport {
    const notes = [...this.#tallies.values()].flatMap((group) =>
      group.filter(isHabit).map((tally) => toNote(tally, group)),
    );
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
    const isFull = others.length >= LIMITS.waste_tallies_max;
    const evicted = isFull ? findLeastUseful(others) : undefined;
    if (evicted) this.#offered.delete(evicted);
    this.#tallies.set(subject, [...others.filter((other) => other !== evicted), tally]);
  }
}
