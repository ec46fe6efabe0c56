import { useRef, useState } from 'preact/hooks';
import { call, type ApiError } from '../state/api.js';
import { useRepeated, useSettled } from '../state/query.js';
import { toRow, type AuditRow } from './audit-rows.js';

const ROWS_MAX = 100;
const UPDATE_MS = 1_000;

export interface FeedRow extends AuditRow {
  /** the number of records just before this one that were not searched */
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
export function useAuditFeed(search: object, isPaused: boolean): Feed {
  const filter = useSettled(JSON.stringify(search));
  const [feed, setFeed] = useState<Feed>({});
  const latest = useRef(feed);
  latest.current = feed;
  useRepeated(UPDATE_MS, [filter, isPaused], async (isCurrent) => {
    const before = latest.current.filter === filter ? latest.current : {};
    if (isPaused && before.rows) return;
    try {
      const page = await call('AuditSearch', {
        ...(JSON.parse(filter) as object),
        after: before.newest,
      });
      const gap = before.rows ? page.unsearched : 0;
      const added = page.records.map((record, at) => ({
        ...toRow(record),
        gap: at === page.records.length - 1 ? gap : 0,
      }));
      const all = [...added, ...(before.rows ?? [])];
      const hasOlder = (before.hasOlder ?? page.unsearched > 0) || all.length > ROWS_MAX;
      if (isCurrent())
        setFeed({
          filter,
          newest: page.newest,
          rows: all.slice(0, ROWS_MAX),
          hasOlder,
          isSampling: gap > 0,
        });
    } catch (error) {
      const isLost = (error as ApiError).code === 'KeyspanConnection';
      if (isCurrent() && !isLost) setFeed({ ...before, error: error as ApiError });
    }
  });
  return feed;
}
