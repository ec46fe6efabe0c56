// Says which calls a program made after the injected failure.
import type { LaterCalls } from '../../../protocol/keyspan/drill/drill.js';
import { table } from '../../../terminal/output.js';
import { indent } from '../../finding-text.js';
import { nameForJava } from '../../runner/java-names.js';
import { formatCall } from '../row-text.js';
import { nameCall } from '../call-names.js';
import type { DrillRow } from '../rows.js';

const ROWS_SHOWN_MAX = 8;

export function formatLaterCalls(row: DrillRow): string[] {
  const later = row.java ? translateForJava(row.later) : row.later;
  const [first] = later;
  if (!first) return ['The application then made no further call from this process.'];
  if (later.length === 1) return [`The application then ${describeCalls(first, row)}.`];

  const shown = selectCalls(later);
  const lines = table(['call', 'times', 'result'], shown.map(toCells)).split('\n');
  const hidden = later.length - shown.length;
  if (hidden > 0) lines.push(`… and ${hidden} more, which --report lists`);
  return ['The application then made these calls:', ...indent(lines)];
}

/** Prefers the calls that failed, and keeps the order. */
function selectCalls(later: readonly LaterCalls[]): LaterCalls[] {
  const failed = later.filter(({ error }) => error !== undefined);
  const succeeded = later.filter(({ error }) => error === undefined);
  const chosen = new Set([...failed, ...succeeded].slice(0, ROWS_SHOWN_MAX));
  return later.filter((calls) => chosen.has(calls));
}

function toCells({ call, count, error = 'succeeded', sameSession }: LaterCalls): string[] {
  return [nameCall(call), String(count), sameSession ? `${error}, with the same session` : error];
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
