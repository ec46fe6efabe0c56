// One page of events from several logs, and the token for the next.
import { createHash } from 'node:crypto';
import { LOG_POSITION, type Direction, type LogPosition } from '../../core/logs/log-files.js';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { formatToken, readToken } from '../codecs/pagination.js';
import { accept, mapOf, text } from '../../protocol/schema.js';
import type { Found, Search } from './search.js';

/** Where the next page begins in each log, by the log's name. */
export type Positions = Readonly<Record<string, LogPosition>>;

export interface LogSource<T> {
  readonly name: string;
  readonly search: (search: Search) => Promise<Found<T>>;
}

interface PageRequest {
  readonly direction: Direction;
  readonly from: Positions;
  readonly limit: number;
}

interface Cursor<T> {
  readonly name: string;
  readonly found: Found<T>;
  taken: number;
}

/**
 * Searches the logs one after another, each with its share of a page's size and time, and merges
 * their events by time.
 * @returns no `next` on the last page
 */
export async function readPage<T>(
  sources: readonly LogSource<T>[],
  { direction, from, limit }: PageRequest,
): Promise<{ events: T[]; next?: Positions }> {
  const bytes = LIMITS.log_page_max_bytes / sources.length;
  const budget = { events: limit, bytes, ms: LIMITS.log_search_ms / sources.length };
  const cursors: Cursor<T>[] = [];
  for (const { name, search } of sources) {
    cursors.push({ name, found: await search({ direction, from: from[name], budget }), taken: 0 });
  }
  const events = merge(cursors, direction, limit);
  if (cursors.every(({ found, taken }) => found.isComplete && taken === found.matches.length)) {
    return { events };
  }
  const positions = cursors.flatMap(({ name, found, taken }) => {
    const position = found.matches[taken]?.from ?? found.next;
    return position === undefined ? [] : [[name, position] as const];
  });
  return { events, next: Object.fromEntries(positions) };
}

/** Stops where the next event may be in a part of some log that has not been searched yet. */
function merge<T>(cursors: readonly Cursor<T>[], direction: Direction, limit: number): T[] {
  const sign = direction === 'forward' ? 1 : -1;
  const rank = ({ found, taken }: Cursor<T>): number => {
    const time = found.matches[taken]?.time;
    if (time !== undefined) return sign * time;
    if (found.isComplete) return Infinity;
    // an event of the same millisecond in another log may go first
    return found.reached === undefined ? -Infinity : sign * found.reached + 0.5;
  };
  const events: T[] = [];
  while (events.length < limit && cursors.length > 0) {
    const first = cursors.reduce((a, b) => (rank(b) < rank(a) ? b : a));
    const match = first.found.matches[first.taken];
    if (!match) break;
    events.push(match.event);
    first.taken += 1;
  }
  return events;
}

const positions = mapOf(text({ max: 32, pattern: LOG_POSITION }));

const digest = (request: unknown): string =>
  createHash('sha256').update(JSON.stringify(request)).digest('hex').slice(0, 8);

/** @param request what must be the same in the request that brings the token back */
export const formatPageToken = (next: Positions, request: unknown): string =>
  formatToken(digest(request) + JSON.stringify(next));

/** @returns undefined if the token is invalid, or belongs to another request */
export function readPageToken(token: string, request: unknown): Positions | undefined {
  const [content, prefix] = [readToken(token), digest(request)];
  if (!content?.startsWith(prefix)) return undefined;
  return tryOr(() => accept(positions, JSON.parse(content.slice(prefix.length))), undefined);
}
