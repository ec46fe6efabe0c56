// What a check says about habits that pass tests and hurt in production (docs/guides/check.md).
import { LIMITS } from '../../core/limits.js';
import type { WasteRuleId } from '../rules/waste-rules.js';

/** One habit of one program, in one test if that is known. */
export interface WasteNote {
  readonly rule: WasteRuleId;
  /** the text by which a baseline recognizes it */
  readonly subject: string;
  readonly program?: string | undefined;
  readonly pid?: number | undefined;
  /** some of the other processes that have this habit, and no higher count */
  readonly otherPids?: readonly number[] | undefined;
  readonly test?: string | undefined;
  /** the repetitions, or the peak of sessions or keys */
  readonly count: number;
  /** the same in words */
  readonly seen: string;
  readonly reason: string;
  readonly advice: string;
}

export interface WasteReport {
  readonly notes: readonly WasteNote[];
  /** whether notes may be missing, because the list was full or an installation did not count */
  readonly isIncomplete: boolean;
}

const listPids = ({ pid, otherPids = [] }: WasteNote): readonly number[] =>
  pid === undefined ? otherPids : [pid, ...otherPids];

function mergeNotes(first: WasteNote, second: WasteNote): WasteNote {
  const worst = second.count > first.count ? second : first;
  const pids = new Set([...listPids(first), ...listPids(second)]);
  const otherPids = [...pids].filter((pid) => pid !== worst.pid).slice(0, LIMITS.waste_tallies_max);
  return otherPids.length === 0 ? worst : { ...worst, otherPids };
}

/** Keeps the highest count for each subject. Different processes are never added up. */
export function keepWorst(notes: readonly WasteNote[]): WasteNote[] {
  const worst = new Map<string, WasteNote>();
  for (const note of notes) {
    const known = worst.get(note.subject);
    worst.set(note.subject, known ? mergeNotes(known, note) : note);
  }
  return [...worst.values()];
}

/** What the worst process did, and whether it was the only one. */
export function describeSighting({ seen, otherPids = [] }: WasteNote): string {
  if (otherPids.length === 0) return seen;
  const others = otherPids.length === 1 ? 'other process has' : 'other processes have';
  return `${seen} At least ${otherPids.length} ${others} this habit too.`;
}
