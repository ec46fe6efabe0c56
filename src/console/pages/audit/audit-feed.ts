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
  readonly filter?: string;
  readonly newest?: number;
  readonly rows?: readonly FeedRow[];
  /** whether the log has older records than those that were searched */
  readonly hasOlder?: boolean;
  /** whether the latest update skipped records */
  readonly isSampling?: boolean;
  readonly error?: ApiError | undefined;
}

/** Keeps the newest matching records, and asks only for later ones until the filter changes. */
export function useAuditFeed(search: ConsoleRequest<'AuditSearch'>, isPaused: boolean): Feed {
  const filter = useSettled(JSON.stringify(search));
  const [feed, setFeed] = useState<Feed>({});
  const latest = useRef(feed);
  latest.current = feed;
  useRepeated(UPDATE_MS, [filter, isPaused], async (isCurrent) => {
    const before = latest.current.filter === filter ? latest.current : {};
    if (isPaused && before.rows) return;
    try {
      const page = await call('AuditSearch', {
        ...(JSON.parse(filter) as typeof search),
        after: before.newest,
      });
      if (isCurrent()) setFeed({ ...addPage(before, page), filter });
    } catch (error) {
      const isLost = (error as ApiError).code === 'KeyspanConnection';
      if (isCurrent() && !isLost) setFeed({ ...before, error: error as ApiError });
    }
  });
  return feed;
}

function addPage(before: Feed, { records, aliases, newest, unsearched }: AuditPage): Feed {
  const isSampling = before.rows !== undefined && unsearched > 0;
  const added: FeedRow[] = records
    .slice(0, isSampling ? SAMPLE_ROWS : ROWS_MAX)
    .map((record) => toRow(record, aliases));
  const oldest = isSampling ? added.pop() : undefined;
  if (oldest) added.push({ ...oldest, gap: oldest.sequence - (before.newest ?? 0) - 1 });
  const rows = [...added, ...(before.rows ?? [])];
  const hasOlder = (before.hasOlder ?? unsearched > 0) || rows.length > ROWS_MAX;
  return { newest, rows: rows.slice(0, ROWS_MAX), hasOlder, isSampling };
}
