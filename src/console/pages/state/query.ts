import { signal } from '@preact/signals';
import { useEffect, useState } from 'preact/hooks';
import type {
  ConsoleAction,
  ConsoleRequest,
  ConsoleResults,
} from '../../../protocol/console/api.js';
import type { Exact } from '../../../protocol/schema.js';
import { call, type ApiError } from './api.js';
import { connection } from './live.js';

/** Queries are repeated at this interval, to show what other clients change. */
const REFRESH_MS = 2_000;
const TYPING_MS = 150;

const revision = signal(0);

/** Repeats all queries now, because something has changed. */
export const refreshQueries = (): void => void (revision.value += 1);

/** Someone who returns from a terminal should see at once what the command did. */
export const refreshOnFocus = (): void => addEventListener('focus', refreshQueries);

export interface Query<T> {
  /** while new parameters are loading, this is still the previous result */
  readonly data?: T;
  readonly error?: ApiError;
  /** whether the result is that of earlier parameters, or of an earlier basis */
  readonly isOutdated?: boolean;
}

/**
 * Keeps the result of a reading action up to date.
 * @param params undefined to ask nothing
 * @param basis stored data that the result depends on, and that the page shows beside it
 */
export function useQuery<A extends ConsoleAction, P extends ConsoleRequest<A>>(
  action: A,
  params: Exact<P, ConsoleRequest<A>> | undefined,
  basis?: string,
): Query<ConsoleResults[A]> {
  const [query, setQuery] = useState<Query<ConsoleResults[A]> & { body?: string }>({});
  const wanted = params === undefined ? undefined : JSON.stringify([params, basis]);
  const body = useSettled(wanted);
  useRepeated(REFRESH_MS, [action, body], async (isCurrent) => {
    if (body === undefined) return setQuery({});
    const [sent] = JSON.parse(body) as [NonNullable<typeof params>];
    const next: typeof query = await call<A, P>(action, sent).then(
      (data) => ({ data }),
      (error: ApiError) => ({ error }),
    );
    // the shell reports a lost connection, and the last result stays on the page
    if (isCurrent() && next.error?.code !== 'KeyspanConnection') setQuery({ ...next, body });
  });
  return params === undefined ? {} : { ...query, isOutdated: query.body !== wanted };
}

/**
 * Runs `load` now, at an interval while the tab is visible, and after each action or reconnection.
 * Its argument tells whether its result is still wanted.
 */
export function useRepeated(
  intervalMs: number,
  inputs: readonly unknown[],
  load: (isCurrent: () => boolean) => Promise<void>,
): void {
  const isOpen = connection.value === 'open';
  useEffect(() => {
    if (!isOpen) return undefined;
    let isCurrent = true;
    let timer: ReturnType<typeof setTimeout>;
    const repeat = async (isFirst: boolean): Promise<void> => {
      if (isFirst || !document.hidden) await load(() => isCurrent);
      if (isCurrent) timer = setTimeout(() => void repeat(false), intervalMs);
    };
    void repeat(true);
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [...inputs, isOpen, revision.value]);
}

/** Follows a value once it has stopped changing, so that typing does not send a request per key. */
export function useSettled<T>(value: T): T {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), settled === undefined ? 0 : TYPING_MS);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}
