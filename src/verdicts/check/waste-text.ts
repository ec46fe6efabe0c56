// The words for the notes about wasteful habits.
import { capitalize } from '../../core/text/capitalize.js';
import { describeSighting, type WasteNote } from '../../protocol/keyspan/waste.js';
import { WASTE_RULES } from '../../protocol/rules/waste-rules.js';
import type { FindingText } from '../finding-text.js';
import { splitAdvice } from './group-text.js';

const distinct = <T>(items: readonly T[]): T[] => [...new Set(items)];

function formatSighting(note: WasteNote): string {
  const { program, pid, test } = note;
  const seen = describeSighting(note);
  const process = program === undefined ? 'An unknown program' : `${program}[${pid}]`;
  return test === undefined ? `${process}: ${seen}` : `${process}, in the test ${test}: ${seen}`;
}

/** Returns one text for each rule. */
export function describeWaste(notes: readonly WasteNote[]): FindingText[] {
  return distinct(notes.map(({ rule }) => rule)).map((rule) => {
    const group = notes.filter((note) => note.rule === rule).sort((a, b) => b.count - a.count);
    return {
      severity: 'Wasteful',
      id: rule,
      // a record from a newer version may have a rule that this version lacks
      title: rule in WASTE_RULES ? WASTE_RULES[rule].problem : rule,
      seen: group.map(formatSighting),
      why: distinct(group.map(({ reason }) => `${capitalize(reason)}.`)),
      fix: distinct(group.map(({ advice }) => advice)).flatMap(splitAdvice),
    };
  });
}

/** A note with its advice, in one line. */
export const formatWasteLine = (note: WasteNote): string =>
  `[${note.rule}] ${formatSighting(note)} ${note.advice}`;
