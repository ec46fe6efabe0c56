// Explains the rows of a drill with one block for each cause.
import { printable } from '../../../core/text/printable-text.js';
import type { CommonCause } from '../advice.js';
import { showsNothing } from '../outcome.js';
import { formatNames } from '../places/coverage-text.js';
import { formatPlace } from '../row-text.js';
import type { DrillRow } from '../rows.js';
import { formatCommonCause, type Rows } from './common-cause.js';
import { formatDetails, type Layout } from './row-finding.js';

/** All other causes are more particular, and come before these. */
const ORDER: readonly (CommonCause | undefined)[] = [
  undefined,
  'other error',
  'failover',
  'temporary error',
];

/** A row with a reason of its own needs a block that shows it. */
function getCommonCause(row: DrillRow): CommonCause | undefined {
  const hasOwnReason = row.reason !== undefined && row.symptom !== 'server exits';
  return showsNothing(row) || hasOwnReason ? undefined : row.commonCause;
}

function identifyCause(row: DrillRow): string {
  const { result, violation, reason, advice, failure, run } = row;
  if (!run) return failure;
  if (row.places) return JSON.stringify([failure, row.places]);
  if (showsNothing(row)) return JSON.stringify([result, reason, run.code]);
  if (violation) return JSON.stringify([violation, reason]);
  return getCommonCause(row) ?? JSON.stringify([result, advice]);
}

/** Rows that show nothing about the program come last. */
const rank = ([first]: Rows): number =>
  showsNothing(first) ? ORDER.length : ORDER.indexOf(getCommonCause(first));

export function formatCauses(rows: readonly DrillRow[], layout: Layout = 'full'): string[] {
  const groups = [...Map.groupBy(rows, identifyCause).values()] as [DrillRow, ...DrillRow[]][];
  return groups.toSorted((a, b) => rank(a) - rank(b)).map((group) => formatGroup(group, layout));
}

function formatGroup(rows: Rows, layout: Layout): string {
  const [first, ...others] = rows;
  const cause = getCommonCause(first);
  const differs = ({ failure, advice }: DrillRow): boolean =>
    failure !== first.failure || advice !== first.advice;
  if (cause && others.some(differs)) return formatCommonCause(cause, rows, layout);
  const byFailure = Map.groupBy(others, ({ description }) => description);
  const same = [...byFailure].map(([description, alike]) => {
    const when = description === first.description ? '' : `when ${description}, `;
    return `${when}at ${formatNames(alike.map(formatPlace))}`;
  });
  const details = formatDetails(first, layout);
  return same.length > 0
    ? `${details}\n  The same happens ${printable(same.join('; '))}.`
    : details;
}
