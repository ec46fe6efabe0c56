import { KeyspanError } from '../../../core/errors.js';
import { firstPage, readToken } from '../../codecs/pagination.js';
import type { KmsResponse } from '../requests/request.js';

/** @param awsMessage most of AWS's lists send none */
export const invalidMarker = (awsMessage = ''): KeyspanError =>
  new KeyspanError('InvalidMarkerException', undefined, { awsMessage });

/**
 * The name of the previous page's last item.
 * @param awsMessage see `invalidMarker`
 * @throws InvalidMarkerException
 */
export function readMarker(marker: string | undefined, awsMessage?: string): string | undefined {
  const last = marker === undefined ? undefined : readToken(marker);
  if (marker !== undefined && last === undefined) throw invalidMarker(awsMessage);
  return last;
}

/** As on AWS, ListAliases takes any other text as the name after which the page begins. */
export const readAliasMarker = (marker: string | undefined): string | undefined =>
  marker && (readToken(marker) ?? marker);

/** Takes one page of a list, and builds the paging fields of the response. */
export function paginate<T>(
  found: readonly T[],
  limit: number,
  getName: (item: T) => string,
): { readonly items: readonly T[]; readonly fields: KmsResponse } {
  const { items, next } = firstPage(found, limit, getName);
  const isLast = next === undefined;
  return { items, fields: isLast ? { Truncated: false } : { NextMarker: next, Truncated: true } };
}

/**
 * The requested page of a sorted list.
 * @param awsMessage see `invalidMarker`
 */
export function pageByName<T>(
  sorted: readonly T[],
  { Limit, Marker }: { readonly Limit: number; readonly Marker?: string | undefined },
  getName: (item: T) => string,
  awsMessage?: string,
): ReturnType<typeof paginate<T>> {
  const after = readMarker(Marker, awsMessage);
  const found = sorted.filter((item) => after === undefined || getName(item) > after);
  return paginate(found, Limit, getName);
}
