import { s3Error, unsupported } from '../errors.js';
import type { S3Request } from '../request.js';

/** What conditions compare with (RFC 9110, section 13). */
export interface Validators {
  /** without quotes */
  readonly etag: string;
  /** in milliseconds since 1970, a whole number of seconds */
  readonly modifiedAt: number;
}

export const quote = (etag: string): string => `"${etag}"`;
/** S3 accepts entity tags with and without quotes. */
export const unquote = (text: string): string => text.trim().replace(/^"(.*)"$/, '$1');

const matches = (list: string, etag: string): boolean =>
  list.trim() === '*' || list.split(',').some((one) => unquote(one) === etag);

/**
 * Evaluates the conditions of a read. As in HTTP, a condition on the entity tag overrides the one
 * on the date, and an invalid date is no condition.
 * Nor is an If-Modified-Since in the future.
 * @param options.prefix of the headers' names
 * @returns the header that says that the client has this version already, if there is one
 * @throws PreconditionFailed
 */
export function checkReadConditions(
  { headers }: S3Request,
  { etag, modifiedAt }: Validators,
  { nowMs, prefix = '' }: { readonly nowMs: number; readonly prefix?: string },
): string | undefined {
  const read = (name: string): string | undefined => headers.get((prefix + name).toLowerCase());
  const date = (name: string): number => Date.parse(read(name) ?? '');
  const [match, noneMatch] = [read('If-Match'), read('If-None-Match')];
  if (match !== undefined && !matches(match, etag)) throw failed(`${prefix}If-Match`);
  if (match === undefined && modifiedAt > date('If-Unmodified-Since')) {
    throw failed(`${prefix}If-Unmodified-Since`);
  }
  if (noneMatch === undefined) {
    const since = date('If-Modified-Since');
    return modifiedAt <= since && since <= nowMs ? `${prefix}If-Modified-Since` : undefined;
  }
  return matches(noneMatch.replaceAll('W/', ''), etag) ? `${prefix}If-None-Match` : undefined;
}

export const failed = (Condition: string): Error => s3Error('PreconditionFailed', { Condition });

/** Whether `If-Range`, if present, still names this version. */
export function isRangeCurrent({ headers }: S3Request, { etag, modifiedAt }: Validators): boolean {
  const given = headers.get('if-range');
  return given === undefined || given === quote(etag) || Date.parse(given) === modifiedAt;
}

/**
 * Checks the object that a change would replace or delete; undefined if there is none.
 * @throws PreconditionFailed, NoSuchKey
 */
export type WriteCondition = (
  current: { readonly id: string; readonly etag: string } | undefined,
) => void;

export function readWriteCondition({ headers, key }: S3Request): WriteCondition | undefined {
  const [match, noneMatch] = [headers.get('if-match'), headers.get('if-none-match')];
  if (noneMatch === undefined) return match === undefined ? undefined : requireMatch(key, match);
  if (noneMatch !== '*') throw unsupported('If-None-Match with another value than * in a write');
  if (match !== undefined) throw unsupported('If-Match together with If-None-Match in a write');
  return (current) => {
    if (current) throw failed('If-None-Match');
  };
}

export const requireMatch =
  (Key: string, etags: string): WriteCondition =>
  (current) => {
    if (!current) throw s3Error('NoSuchKey', { Key });
    if (!matches(etags, current.etag)) throw failed('If-Match');
  };
