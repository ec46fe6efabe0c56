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
import { keepNotes, readReport } from '../runner/report-file.js';
import type { DrillPlan } from './plan.js';
import type { DrillRow } from './rows.js';
import { hasMoreUnreadPages } from './judge/unread-pages.js';
import { hasNotRecovered, SERVER_EXITED } from './verdict.js';

const name = text({ max: 128 });
const pages = optional(int({ min: 0 }));
const reportRow = open({
  failure: name,
  result: name,
  required: optional(flag),
  failedAttempt: optional(flag),
  reason: optional(anything),
  violation: optional(name),
  place: optional(text({ max: 4_096 })),
  hitAt: optional(text({ max: 4_096 })),
  injected: optional(open({ call: name, nth: optional(anything) })),
  recovery: optional(open({ recovered: flag })),
  run: optional(open({ code: int({ min: 0, max: 512 }) })),
  note: optional(anything),
  unreadPages: optional(open({ first: pages, firstOfOne: pages, second: pages, later: pages })),
});
type SavedRow = Infer<typeof reportRow>;

const reportFile = open({
  version: oneOf(1),
  rows: list(reportRow, { max: 16 * LIMITS.drill_sites_max }),
});

interface DrillBaseline {
  /** Whether the same failure at the same place had failed in the same way. */
  readonly isAccepted: (row: DrillRow) => boolean;
  /** A note stays with its place, whatever the result there is now. */
  readonly addNotes: (rows: readonly DrillRow[]) => DrillRow[];
}

/**
 * Reads an earlier report.
 * @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read
 */
export function readDrillBaseline(
  path: string | undefined,
  { mustRecover, probe }: DrillPlan = {},
): DrillBaseline {
  const rows = path === undefined ? [] : readReport(path, reportFile, 'drill').rows;
  const demandsRecovery = Boolean(mustRecover ?? probe);
  return {
    isAccepted: (row) =>
      rows.some((saved) => {
        if (!isSameSite(saved, row)) return false;
        if (demandsRecovery && hasStoppedRecovering(saved, row)) return false;
        return hasFailedAlike(saved, row) && !hasNewUnreadList(saved, row);
      }),
    addNotes: (fresh) => keepNotes(fresh, rows, [isSameRun, isSameRow]),
  };
}

const isSameRow = (saved: SavedRow, row: DrillRow): boolean =>
  isSameSite(saved, row) && (row.hitPlace !== undefined || saved.place === row.place);

const isSameRun = (saved: SavedRow, row: DrillRow): boolean =>
  isSameRow(saved, row) && saved.injected?.nth === row.injected?.nth;

function hasNewUnreadList({ unreadPages: saved }: SavedRow, { unreadPages }: DrillRow): boolean {
  if (!saved || !unreadPages) return false;
  const { first = 0, firstOfOne = 0, second = 0, later = 0 } = saved;
  return hasMoreUnreadPages(unreadPages, { first, firstOfOne, second, later });
}

const isSameSite = (saved: SavedRow, row: DrillRow): boolean =>
  saved.failure === row.failure &&
  saved.injected?.call === row.injected?.call &&
  isSamePlace(saved, row);

function isSamePlace(saved: SavedRow, { hitPlace }: DrillRow): boolean {
  if (!hitPlace) return true;
  if (saved.place !== undefined) return saved.place === hitPlace.name;
  // a plain drill of 0.15.0 wrote the place here, or only its call; earlier ones wrote neither
  if (saved.hitAt === hitPlace.name) return true;
  if (saved.hitAt?.includes(' in ')) return false;
  const nth = saved.injected?.nth;
  return typeof nth === 'number' && hitPlace.isOnlyPlaceAt(nth);
}

const hasStoppedRecovering = (saved: SavedRow, row: DrillRow): boolean =>
  Boolean(saved.recovery?.recovered) && hasNotRecovered(row.recovery);

function hasFailedAlike(saved: SavedRow, row: DrillRow): boolean {
  if (!saved.required && !['failed', 'hung'].includes(saved.result)) return false;
  if (saved.result !== row.result || saved.violation !== row.violation) return false;
  if (saved.run?.code !== row.run?.code || saved.failedAttempt !== row.failedAttempt) return false;
  return hasServerExited(saved) === (row.symptom === 'server exits');
}

/** A saved row has no other sign than these words, so they must not change. */
const hasServerExited = ({ reason }: SavedRow): boolean => reason === SERVER_EXITED;
