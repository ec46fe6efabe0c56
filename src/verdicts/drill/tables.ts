// The table at the top of a drill's report.
import { printable } from '../../core/text/printable-text.js';
import { table } from '../../terminal/output.js';
import { isNewFailure } from './outcome.js';
import { formatPlace, formatVerdict, listDetails, VERDICTS } from './row-text.js';
import type { DrillReport, DrillRow } from './rows.js';

const worstFirst = (first: DrillRow, second: DrillRow): number =>
  Number(isNewFailure(second)) - Number(isNewFailure(first)) ||
  VERDICTS.indexOf(formatVerdict(first)) - VERDICTS.indexOf(formatVerdict(second));

/** One line for each failure, with its worst run. */
export function formatFailureTable({ rows, tallies }: DrillReport): string {
  const cells = [...Map.groupBy(rows, ({ failure }) => failure)].map(([failure, ofFailure]) => {
    const worst = ofFailure.reduce((found, row) => (worstFirst(row, found) < 0 ? row : found));
    const verdict = formatVerdict(worst);
    const { passed = 0, total = 0 } = tallies?.get(failure) ?? {};
    const place = verdict === 'passed' ? '-' : formatPlace(worst);
    return [worst.description, verdict, `${passed} of ${total}`, place];
  });
  return table(['failure', 'result', 'places passed', 'injected at'], cells);
}

/** One line for each run. */
export function formatRunTable(rows: readonly DrillRow[]): string {
  const hasTests = rows.some(({ place, injected }) => place && injected?.test !== undefined);
  const cells = rows.map((row) => [
    row.description,
    row.injected?.program ?? '-',
    formatPlace(row),
    ...(hasTests ? [printable((row.place && row.injected?.test) || '-')] : []),
    formatVerdict(row),
    listDetails(row).join(', '),
  ]);
  const columns = ['failure', 'program', 'injected at', ...(hasTests ? ['test'] : []), 'result'];
  return table([...columns, 'details'], cells);
}
