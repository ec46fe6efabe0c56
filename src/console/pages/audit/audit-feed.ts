import { useRef, useState } from 'preact/hooks';
import type { AuditPage, ConsoleRequest } from '../../../protocol/console/api.js';
import { call, type ApiError } from '../state/api.js';
import { useRepeated, useSettled } from '../state/query.js';
import { toRow, type AuditRow } from './audit-rows.js';

const ROWS_MAX = 100;
/** Once records are being skipped anyway, drawing more of them would only slow the page down. */
const SAMPLE_ROWS = 10;
const UPDATE_MS = 1_000;

export interface FeedRow extends AuditRow {
  /** the number of records just before this one that were skipped */
  readonly gap?: number;
}

interface Feed {
  /** tells the results of one search from those of the next */
  readonly id?: string;
  /** the keys that the filter's alias stood for. For others, the log is searched afresh */
  readonly targets?: string;
  readonly newest?: number;
  readonly rows?: readonly FeedRow[];
  /** the number of records that were skipped after the newest row */
  readonly gap?: number;
  /** whether the log has older records than those that were searched */
  readonly hasOlder?: boolean;
  /** whether the latest update skipped records */
  readonly isSampling?: boolean;
  readonly error?: ApiError | undefined;
}

/**
 * Keeps the newest matching records, and asks only for later ones until the filter changes.
 * @returns the feed, and a function that searches afresh, which reads far more than an update
 */
export function useAuditFeed(
  search: ConsoleRequest<'AuditSearch'>,
  isPaused: boolean,
): [Feed, () => void] {
  const filter = useSettled(JSON.stringify(search));
  const [restarts, setRestarts] = useState(0);
  const id = `${restarts} ${filter}`;
  const [feed, setFeed] = useState<Feed>({});
  const latest = useRef(feed);
  latest.current = feed;
  useRepeated(UPDATE_MS, [id, isPaused], async (isCurrent) => {
    const before = latest.current.id === id ? latest.current : {};
    if (isPaused && before.rows) return;
    try {
      const page = await call('AuditSearch', {
        ...(JSON.parse(filter) as typeof search),
        after: before.newest,
      });
      if (!isCurrent()) return;
      const targets = String(page.aliasTargets);
      if (before.rows && targets !== before.targets) setRestarts(restarts + 1);
      else setFeed({ ...addPage(before, page), id, targets });
    } catch (error) {
      const isLost = (error as ApiError).code === 'KeyspanConnection';
      if (isCurrent() && !isLost) setFeed({ ...before, error: error as ApiError });
    }
  });
  return [feed, () => setRestarts(restarts + 1)];
}

function addPage(before: Feed, { records, newest, unsearched }: AuditPage): Feed {
  const isSampling = before.rows !== undefined && unsearched > 0;
  const added: FeedRow[] = records.slice(0, isSampling ? SAMPLE_ROWS : ROWS_MAX).map(toRow);
  const oldest = added.at(-1);
  let skipped = isSampling ? unsearched : 0;
  if (oldest && added.length < records.length) skipped = oldest.sequence - (before.newest ?? 0) - 1;
  // a gap waits for the next row, if this update has none
  const gap = (before.gap ?? 0) + skipped;
  if (oldest) added[added.length - 1] = { ...oldest, gap };
  const rows = [...added, ...(before.rows ?? [])];
  const hasOlder = (before.hasOlder ?? unsearched > 0) || rows.length > ROWS_MAX;
  return { newest, rows: rows.slice(0, ROWS_MAX), gap: oldest ? 0 : gap, hasOlder, isSampling };
}

/** Counts the records that were skipped among the rows, and after them. */
export const countSkipped = ({ rows = [], gap = 0 }: Feed): number =>
  rows.reduce((total, row) => total + (row.gap ?? 0), gap);
