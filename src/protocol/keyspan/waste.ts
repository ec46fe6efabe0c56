// What a check says about habits that pass tests and hurt in production (docs/guides/waste.md).
import type { WasteRuleId } from '../../rule-books/waste-rules.js';

/** One habit of one program, in one test if that is known. */
export interface WasteNote {
  readonly rule: WasteRuleId;
  /** the text by which a baseline recognizes it */
  readonly subject: string;
  readonly program?: string | undefined;
  readonly pid?: number | undefined;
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

/** Keeps the highest count for each subject. Different processes are never added up. */
export function keepWorst(notes: readonly WasteNote[]): WasteNote[] {
  const worst = new Map<string, WasteNote>();
  for (const note of notes) {
    if (note.count > (worst.get(note.subject)?.count ?? 0)) worst.set(note.subject, note);
  }
  return [...worst.values()];
}
