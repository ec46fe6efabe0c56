import { useEffect, useRef, useState } from 'preact/hooks';
import type { TraceUpdate } from '../../../protocol/console/application-views.js';
import type {
  CheckReport,
  CheckTarget,
  TracedCall,
  TracePage,
} from '../../../protocol/keyspan/pkcs11-trace.js';
import { call, type ApiError } from '../state/api.js';
import { connection } from '../state/live.js';

const ROWS_MAX = 1_000;
const RETRY_MS = 1_000;

export interface CallRow extends TracedCall {
  /** unique on this page */
  readonly row: number;
  /** the number of calls just before this one that were skipped */
  readonly gap: number;
}

/** The lists are newest first. */
export interface TraceFeed {
  readonly calls: readonly CallRow[];
  readonly refusals: readonly CallRow[];
  /** absent until the trace has begun */
  readonly report?: CheckReport | undefined;
  /** whether the latest update skipped calls */
  readonly isSampling?: boolean;
  readonly error?: ApiError | undefined;
}

let lastRow = 0;

/**
 * Keeps the daemon tracing for as long as the component is shown. Unlike a query, it goes on in a
 * hidden tab, because that is where the page is while its user runs a program.
 * @returns the feed, and a function that empties its lists
 */
export function useTraceFeed(target: CheckTarget): [TraceFeed, () => void] {
  const [feed, setFeed] = useState<TraceFeed>({ calls: [], refusals: [] });
  const from = useRef<{ calls: number; refusals: number } | undefined>(undefined);
  const isOpen = connection.value === 'open';
  useEffect(() => {
    // the next daemon counts from zero
    if (!isOpen) return void (from.current = undefined);
    const left = new AbortController();
    const follow = async (): Promise<void> => {
      const isFirst = from.current === undefined;
      const answer: unknown = await call('TraceWatch', { from: from.current, target });
      // a traced value is recursive, which the type of `call` cannot follow
      const update = answer as TraceUpdate;
      if (left.signal.aborted) return;
      from.current = { calls: update.calls.next, refusals: update.refusals.next };
      // the first update repeats the last refusals
      setFeed((before) => addUpdate(isFirst ? { ...before, refusals: [] } : before, update));
    };
    const report = async (error: ApiError): Promise<void> => {
      if (error.code !== 'KeyspanConnection') setFeed((before) => ({ ...before, error }));
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    };
    void (async () => {
      while (!left.signal.aborted) await follow().catch(report);
    })();
    return () => left.abort();
  }, [target, isOpen]);
  return [feed, () => setFeed((before) => ({ ...before, calls: [], refusals: [] }))];
}

const addUpdate = (before: TraceFeed, { calls, refusals, report }: TraceUpdate): TraceFeed => ({
  calls: addPage(before.calls, calls),
  refusals: addPage(before.refusals, refusals),
  report,
  isSampling: calls.dropped > 0,
});

function addPage(rows: readonly CallRow[], { calls, dropped }: TracePage): readonly CallRow[] {
  const added = calls.map((one, at) => ({ ...one, row: ++lastRow, gap: at === 0 ? dropped : 0 }));
  return [...added.reverse(), ...rows].slice(0, ROWS_MAX);
}
