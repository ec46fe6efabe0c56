// Says which calls a program made after the injected failure.
import type { LaterCalls } from '../../../protocol/keyspan/drill/drill.js';
import { nameForJava } from '../../runner/java-names.js';
import { formatCall } from '../row-text.js';
import { nameCall } from '../call-names.js';
import type { DrillRow } from '../rows.js';

const CALLS_SHOWN_MAX = 4;

/** Prefers the calls that failed, and keeps the order. */
export function formatLaterCalls(row: DrillRow): string {
  const later = row.java ? translateForJava(row.later) : row.later;
  if (later.length === 0) return 'The application then made no further call from this process.';
  const failedFirst = later.toSorted((a, b) => Number(!a.error) - Number(!b.error));
  const chosen = new Set(failedFirst.slice(0, CALLS_SHOWN_MAX));
  const shown = later
    .filter((calls) => chosen.has(calls))
    .map((calls) => describeCalls(calls, row));
  const hidden = later.length - shown.length;
  const more = hidden > 0 ? ` --report lists ${hidden} more.` : '';
  return `The application then ${shown.join(', ')}.${more}`;
}

function describeCalls({ call, error, sameSession, count }: LaterCalls, row: DrillRow): string {
  const name = nameCall(call);
  const javaVerb = name === formatCall(row) ? 'repeated' : 'went on to';
  const words = [row.java ? javaVerb : 'called', name];
  if (sameSession) words.push('with the same session');
  if (count > 1) words.push(`${count} times`);
  if (error !== undefined) words.push(`(${error})`);
  return words.join(' ');
}

/** Merges the calls of each operation, and leaves out those that the provider makes by itself. */
function translateForJava(later: readonly LaterCalls[]): LaterCalls[] {
  const merged = new Map<string, LaterCalls>();
  for (const { call: own, error, count } of later) {
    const call = own.startsWith('C_') ? nameForJava(own) : own;
    const id = `${call} ${error}`;
    if (call === undefined || count <= (merged.get(id)?.count ?? 0)) continue;
    merged.set(id, { call, error, count, sameSession: false });
  }
  return [...merged.values()];
}
