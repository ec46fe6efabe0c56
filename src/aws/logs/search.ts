// Searching one log for a page of events, without holding up the daemon's other requests.
import { setImmediate } from 'node:timers/promises';
import type { Direction, LogFiles, LogLine, LogPosition } from '../../core/logs/log-files.js';
import { deadlineIn, hasPassed } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';

/** How much a search may return, and how long it may take. */
export interface Budget {
  readonly events: number;
  readonly bytes: number;
  readonly ms: number;
}

export interface Search {
  readonly direction: Direction;
  /** absent for the first page */
  readonly from?: LogPosition | undefined;
  readonly budget: Budget;
}

export interface Match<T> {
  readonly event: T;
  /** in milliseconds since 1970 */
  readonly time: number;
  /** its share of a page */
  readonly bytes: number;
}

/** What a search has found. Its positions are undefined if the log is empty. */
export interface Found<T> {
  /** each with the position from which a search finds it first */
  readonly matches: readonly (Match<T> & { readonly from: LogPosition | undefined })[];
  readonly start: LogPosition | undefined;
  readonly next: LogPosition | undefined;
  readonly isComplete: boolean;
  /** the time that an incomplete search has reached, if it is known */
  readonly reached?: number | undefined;
}

/** Says that no line from here on can match. */
export const END = Symbol('end');

export interface LineFormat<T> {
  /** returns undefined for a line that is unwanted or damaged */
  readonly match: (line: Buffer) => Match<T> | typeof END | undefined;
  readonly readTime: (line: Buffer) => number | undefined;
}

/**
 * Reads a log until its end or that of the budget. It always makes progress, however small the
 * budget is.
 * @param first the offset for the first page
 */
export async function searchLog<T>(
  log: LogFiles,
  { direction, from, budget }: Search,
  { match, readTime, first }: LineFormat<T> & { readonly first: () => Promise<number> | number },
): Promise<Found<T>> {
  const start = from === undefined ? await first() : log.toOffset(from);
  const deadline = deadlineIn(budget.ms);
  const matches: Found<T>['matches'][number][] = [];
  const result = (at: number, rest: Pick<Found<T>, 'isComplete' | 'reached'>): Found<T> => ({
    matches,
    start: log.toPosition(start),
    next: log.toPosition(at),
    ...rest,
  });
  const before = (line: LogLine): number => (direction === 'forward' ? line.start : line.end);
  const last = direction === 'forward' ? log.size : 0;
  let bytes = 0;
  for await (const { lines, next } of log.read(start, direction)) {
    let turn = deadlineIn(LIMITS.log_search_turn_ms);
    for (const line of lines) {
      if (hasPassed(turn)) turn = await setImmediate().then(nextTurn);
      const found = match(line.bytes);
      if (found === undefined) continue;
      if (found === END) return result(before(line), { isComplete: true });
      bytes += found.bytes;
      if (matches.length >= budget.events || (matches.length > 0 && bytes > budget.bytes)) {
        return result(before(line), { isComplete: false, reached: found.time });
      }
      matches.push({ ...found, from: log.toPosition(before(line)) });
    }
    if (next !== last && hasPassed(deadline)) {
      const line = lines.findLast((one) => readTime(one.bytes) !== undefined);
      return result(next, { isComplete: false, reached: line && readTime(line.bytes) });
    }
  }
  return result(last, { isComplete: true });
}

const nextTurn = (): number => deadlineIn(LIMITS.log_search_turn_ms);
