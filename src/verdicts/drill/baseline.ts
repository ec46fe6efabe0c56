import { LIMITS } from '../../core/limits.js';
import {
  anything,
  flag,
  int,
  list,
  oneOf,
  open,
  optional,
  text,
  type Infer,
} from '../../protocol/schema.js';
import { readReport } from '../runner/report-file.js';
import type { DrillPlan } from './plan.js';
import type { DrillRow } from './rows.js';
import { warnOfMoreUnreadPages } from './unread-pages.js';
import { hasNotRecovered, SERVER_EXITED } from './verdict.js';

const name = text({ max: 128 });
const pages = optional(int({ min: 0 }));
const reportRow = open({
  failure: name,
  result: name,
  required: optional(flag),
  reason: optional(anything),
  place: optional(text({ max: 4_096 })),
  hitAt: optional(text({ max: 4_096 })),
  injected: optional(open({ call: name, nth: optional(anything) })),
  recovery: optional(open({ recovered: flag })),
  run: optional(open({ code: int({ min: 0, max: 512 }) })),
  unreadPages: optional(open({ first: pages, firstOfOne: pages, second: pages, later: pages })),
});
type SavedRow = Infer<typeof reportRow>;

const reportFile = open({
  version: oneOf(1),
  rows: list(reportRow, { max: 16 * LIMITS.drill_sites_max }),
});

export interface DrillBaseline {
  /** Whether the same failure at the same call had failed in the same way. */
  readonly accepts: (row: DrillRow) => boolean;
  /** Adds a warning to an accepted row that has become worse. */
  readonly addWarning: (row: DrillRow) => DrillRow;
}

/**
 * Reads an earlier report.
 * @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read
 */
export function readDrillBaseline(
  path: string | undefined,
  { mustRecover, probe }: DrillPlan = {},
): DrillBaseline {
  if (path === undefined) return { accepts: () => false, addWarning: (row) => row };
  const { rows } = readReport(path, reportFile, 'drill');
  const demandsRecovery = Boolean(mustRecover ?? probe);
  const accepts = (row: DrillRow): boolean =>
    rows.some((saved) => {
      if (!isSameSite(saved, row)) return false;
      if (demandsRecovery && hasStoppedRecovering(saved, row)) return false;
      return hasFailedAlike(saved, row);
    });
  return { accepts, addWarning: (row) => compareUnreadPages(row, rows) };
}

function compareUnreadPages(row: DrillRow, savedRows: readonly SavedRow[]): DrillRow {
  const { injected, unreadPages: unread } = row;
  const saved = savedRows.find((candidate) => isSameSite(candidate, row))?.unreadPages;
  if (!row.accepted || !injected || !unread || !saved) return row;
  const { first = 0, firstOfOne = 0, second = 0, later = 0 } = saved;
  const accepted = { first, firstOfOne, second, later };
  const warning = warnOfMoreUnreadPages(injected.call, { unread, accepted });
  return warning === undefined ? row : { ...row, warning };
}

const isSameSite = (saved: SavedRow, row: DrillRow): boolean =>
  saved.failure === row.failure &&
  saved.injected?.call === row.injected?.call &&
  isSamePlace(saved, row);

function isSamePlace(saved: SavedRow, { place, hitPlace }: DrillRow): boolean {
  if (!hitPlace) return true;
  // a plain drill may not have seen the key and process, and then names only the call
  if (saved.place !== undefined) return saved.place === hitPlace.name || hitPlace.isWholeCall;
  if (place === undefined || hitPlace.isWholeCall) return true;
  if (saved.hitAt !== undefined) return saved.hitAt === place;
  // a report of 0.14.0 or earlier has only the number of the call
  const nth = saved.injected?.nth;
  return typeof nth === 'number' && hitPlace.isOnlyPlaceAt(nth);
}

const hasStoppedRecovering = (saved: SavedRow, row: DrillRow): boolean =>
  Boolean(saved.recovery?.recovered) && hasNotRecovered(row.recovery);

function hasFailedAlike(saved: SavedRow, row: DrillRow): boolean {
  if (!saved.required && !['failed', 'hung'].includes(saved.result)) return false;
  if (saved.result !== row.result) return false;
  if (saved.run?.code !== row.run?.code) return false;
  return hasServerExited(saved) === (row.symptom === 'server exits');
}

/** A saved row has no other sign than these words, so they must not change. */
const hasServerExited = ({ reason }: SavedRow): boolean => reason === SERVER_EXITED;
