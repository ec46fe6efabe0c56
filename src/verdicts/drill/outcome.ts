// Decides from its rows whether a drill has passed. Pure.
import type { DrillRow } from './rows.js';

export interface RowDemands {
  readonly strict?: boolean | undefined;
  /** whether the baseline has the same failure */
  readonly isAccepted: (row: DrillRow) => boolean;
}

interface Demands extends RowDemands {
  /** false if the drill was stopped or interrupted */
  readonly isComplete: boolean;
  /** whether it has reached its limit on runs with places left */
  readonly isPartial?: boolean;
}

/** @returns also the rows, marked as required or accepted */
export function judgeDrill(
  collected: readonly DrillRow[],
  demands: Demands,
): { rows: DrillRow[]; passed: boolean } {
  const { strict, isComplete, isPartial } = demands;
  const rows = collected.map((row) => markRow(row, demands));
  const hasPassingRows = !rows.some(isNewFailure) && !rows.every(showsNothing);
  return { rows, passed: isComplete && hasPassingRows && !(strict && isPartial) };
}

/** `--strict` fails a row that was not reached or is inconclusive. */
export function markRow(given: DrillRow, { strict, isAccepted }: RowDemands): DrillRow {
  const isRequired = strict && showsNothing(given) && !hasFailed(given);
  const row: DrillRow = isRequired ? { ...given, required: true } : given;
  return hasFailed(row) && isAccepted(row) ? { ...row, accepted: true } : row;
}

export function hasFailed({ run, result, required, probes }: DrillRow): boolean {
  if (required) return true;
  if (result !== 'not reached') return result === 'failed' || result === 'hung';
  // a command that fails before the failure is injected must not look good
  if (probes && probes.failed > 0) return true;
  return run !== undefined && run.code !== 0;
}

export const showsNothing = ({ result }: DrillRow): boolean =>
  result === 'not reached' || result === 'inconclusive';

/** Whether a row fails the drill. */
export const isNewFailure = (row: DrillRow): boolean => hasFailed(row) && !row.accepted;

/** Whether the report explains a row, even if it has passed. */
export const needsAttention = (row: DrillRow): boolean => hasFailed(row) || row.unfinished === true;

/** Whether a row's warning is why it needs attention, and not a remark of its own. */
export const explainsItself = ({ unfinished, places, result }: DrillRow): boolean =>
  unfinished === true || (places !== undefined && result === 'inconclusive');
