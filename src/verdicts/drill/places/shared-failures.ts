// Remembers the failed runs with several places that no smaller run has explained. Pure.
import { count } from '../../analysis/record-text.js';
import { formatResult } from '../row-text.js';
import type { DrillRow } from '../rows.js';
import type { KnownSite } from './sites.js';
import type { Batch, Trial } from './trial.js';

const SEVERAL_FAILURES =
  "Several failures in one run can use up a correct program's retries. If the output shows " +
  'another cause, look for a recovery that works only once, such as a flag that is never reset.';

const NO_RUNS_LEFT =
  'The drill had no runs left, so one of these places may fail alone. Raise --max-runs.';

export interface SharedFailure {
  readonly trial: Trial;
  readonly row: DrillRow;
  /** the places among which the drill looks for the cause */
  readonly suspects: readonly KnownSite[];
  /** for the file with its output */
  readonly name: string;
}

export class SharedFailures {
  #unexplained: SharedFailure[] = [];

  get unexplained(): readonly SharedFailure[] {
    return this.#unexplained;
  }

  add(shared: SharedFailure): void {
    this.#unexplained.push(shared);
  }

  /** Forgets the runs whose failure has occurred again with only some of their places. */
  noteFailedRun({ failure, places }: Batch): void {
    const isExplained = ({ trial, suspects }: SharedFailure): boolean =>
      trial.batch.failure === failure && places.every((place) => suspects.includes(place));
    this.#unexplained = this.#unexplained.filter((shared) => !isExplained(shared));
  }
}

/** Turns the failed row of several places into one that only warns. */
export function toInconclusive(row: DrillRow, { isPartial }: { isPartial: boolean }): DrillRow {
  const smaller = isPartial
    ? 'the drill ended before it had found the cause'
    : 'no run with fewer of them has failed';
  const summary =
    `A run with ${row.failure} at ${count(row.places?.length ?? 0, 'place')} ended as ` +
    `"${formatResult(row)}", but ${smaller}.`;
  return {
    ...row,
    result: 'inconclusive',
    reason: isPartial ? NO_RUNS_LEFT : SEVERAL_FAILURES,
    warning: [summary, row.reason, row.warning].filter(Boolean).join(' '),
    violation: undefined,
    unfinished: undefined,
    unreadPages: undefined,
  };
}
