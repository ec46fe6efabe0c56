// Pagination, and its tokens: AWS's NextToken, Marker and NextMarker.

/** the version of the token format */
const VERSION = '1:';
const TOKEN = /^[A-Za-z0-9_-]+$/;

/** The token for the page after `last`. */
export const formatToken = (last: string): string =>
  Buffer.from(VERSION + last, 'utf8').toString('base64url');

/** Reads the last item of the previous page from a token. Undefined if the token is invalid. */
export function readToken(token: string): string | undefined {
  const text = TOKEN.test(token) ? Buffer.from(token, 'base64url').toString('utf8') : '';
  const isOurs = text.startsWith(VERSION) && text.length > VERSION.length;
  return isOurs ? text.slice(VERSION.length) : undefined;
}

export interface Page<T> {
  readonly items: readonly T[];
  /** the token of the next page; undefined on the last one */
  readonly next: string | undefined;
}

/**
 * Takes the first page of the remaining items.
 * @param getPosition returns what the token stores about the page's last item
 */
export function firstPage<T>(
  rest: readonly T[],
  limit: number,
  getPosition: (last: T) => string,
): Page<T> {
  if (rest.length <= limit) return { items: rest, next: undefined };
  const items = rest.slice(0, limit);
  const last = items.at(-1);
  return { items, next: last === undefined ? undefined : formatToken(getPosition(last)) };
}
