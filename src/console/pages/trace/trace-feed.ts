import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { TraceUpdate } from '../../../protocol/console/application-views.js';
import type {
  CheckReport,
  CheckTarget,
  TracedCall,
  TracePage,
} from '../../../protocol/keyspan/pkcs11-trace.js';
import { call, type ApiError } from '../state/api.js';
import { connection } from '../state/live.js';
import { currentPage } from '../state/route.js';

const ROWS_MAX = 1_000;
const RETRY_MS = 1_000;
/** The trace sends its user to the Connect page for a command, whose calls it must not miss. */
const TRACING_PAGES = ['trace', 'connect'];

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

interface Position {
  readonly calls: number;
  readonly refusals: number;
}

const EMPTY: TraceFeed = { calls: [], refusals: [] };
const feed = signal(EMPTY);
let target: CheckTarget = 'cloudhsm';
let isFollowing = false;
let lastRow = 0;

/**
 * Starts the trace, unless it is running. Unlike a query, it goes on in a hidden tab, because that
 * is where the page is while its user runs a program.
 */
export function useTraceFeed(wanted: CheckTarget): TraceFeed {
  useEffect(() => {
    target = wanted;
    if (!isFollowing) void follow();
  }, [wanted]);
  return feed.value;
}

/**
 * The daemon waits for a program's next call to tell a refused value from a mere listing. A program
 * that gives up makes no such call, so its last one is added here.
 */
export function listRefusals({ calls, refusals }: TraceFeed): CallRow[] {
  const lastCalls = new Map(calls.toReversed().map((one) => [one.application, one]));
  const isListed = ({ application, time }: CallRow): boolean =>
    refusals.some((one) => one.application === application && one.time === time);
  const undecided = [...lastCalls.values()].filter(
    (one) => one.rv === 'CKR_ATTRIBUTE_SENSITIVE' && !isListed(one),
  );
  return [...undecided, ...refusals].sort((a, b) => b.row - a.row);
}

export function clearTrace(): void {
  feed.value = { ...feed.value, ...EMPTY };
  call('TraceClear', {}).catch(noteError);
}

async function follow(): Promise<void> {
  isFollowing = true;
  let from: Position | undefined;
  while (TRACING_PAGES.includes(currentPage.value)) {
    try {
      if (connection.value === 'open') from = await readUpdate(from);
      else await waitToRetry();
    } catch (error) {
      noteError(error as ApiError);
      // the next daemon counts from zero
      if (isLost(error as ApiError)) from = undefined;
      await waitToRetry();
    }
  }
  feed.value = EMPTY;
  isFollowing = false;
}

async function readUpdate(from: Position | undefined): Promise<Position> {
  const answer: unknown = await call('TraceWatch', { from, target });
  // a traced value is recursive, which the type of `call` cannot follow
  const update = answer as TraceUpdate;
  // the first update repeats the last refusals
  feed.value = addUpdate(from ? feed.value : { ...feed.value, refusals: [] }, update);
  return { calls: update.calls.next, refusals: update.refusals.next };
}

const waitToRetry = () => new Promise((resolve) => setTimeout(resolve, RETRY_MS));

const isLost = ({ code }: ApiError): boolean => code === 'KeyspanConnection';

/** The shell reports a lost connection. */
function noteError(error: ApiError): void {
  if (!isLost(error)) feed.value = { ...feed.value, error };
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
