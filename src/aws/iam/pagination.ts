import { KeyspanError } from '../../core/errors.js';
import { findFirstAfter } from '../../core/text/sorted-list.js';
import { firstPage, readToken } from '../codecs/pagination.js';
import { describeTags } from './entities.js';
import type { QueryResult } from './query-service.js';

export interface PageParams {
  readonly Marker?: string;
  readonly MaxItems?: number;
}

export type PathPage = PageParams & { readonly PathPrefix?: string };

const DEFAULT_ITEMS = 100;

/**
 * Returns one page of a list that is sorted by name. The marker contains the last item's name, so
 * it stays valid when the list changes.
 * @throws ValidationException for an invalid marker
 */
export function getPage<T>(
  all: readonly T[],
  { Marker, MaxItems = DEFAULT_ITEMS }: PageParams,
  getName: (item: T) => string,
  isWanted: (item: T) => boolean = () => true,
): { readonly items: readonly T[]; readonly fields: QueryResult } {
  const after = Marker === undefined ? undefined : readToken(Marker);
  if (Marker !== undefined && after === undefined) {
    throw new KeyspanError('ValidationException', 'Invalid Marker.');
  }
  const rest: T[] = [];
  let at = findFirstAfter(all, (item) => sortKey(getName(item)) > sortKey(after ?? ''));
  for (; at < all.length && rest.length <= MaxItems; at += 1) {
    if (isWanted(all[at] as T)) rest.push(all[at] as T);
  }
  const { items, next } = firstPage(rest, MaxItems, getName);
  const isLast = next === undefined;
  return { items, fields: isLast ? { IsTruncated: false } : { IsTruncated: true, Marker: next } };
}

/** One page of the users, groups, roles or instance profiles under `PathPrefix`. */
export const pageUnderPath = <T extends { readonly name: string; readonly path: string }>(
  all: readonly T[],
  { PathPrefix = '/', ...page }: PathPage,
): ReturnType<typeof getPage<T>> =>
  getPage(
    all,
    page,
    ({ name }) => name,
    ({ path }) => path.startsWith(PathPrefix),
  );

/** Names sort case-insensitively. Their case decides only between namesakes. */
const sortKey = (name: string): string => `${name.toLowerCase()}\0${name}`;

/** Sorts a list for `getPage`. */
export const sortedByName = <T>(all: readonly T[], getName: (item: T) => string): T[] =>
  all
    .map((item) => ({ item, key: sortKey(getName(item)) }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ item }) => item);

/** One page of tags, sorted by key. */
export function tagPage(
  tags: readonly { readonly key: string; readonly value: string }[],
  params: PageParams,
): QueryResult {
  const sorted = sortedByName(tags, ({ key }) => key);
  const { items, fields } = getPage(sorted, params, ({ key }) => key);
  return { Tags: describeTags(items), ...fields };
}
