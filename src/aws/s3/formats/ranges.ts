import { LIMITS } from '../../../core/limits.js';
import { invalidArgument, invalidRequest, s3Error } from '../errors.js';
import type { S3Request } from '../request.js';

export interface ByteRange {
  readonly start: number;
  /** the first byte after the range */
  readonly end: number;
}

/**
 * Reads a `Range` header. Like S3, it takes an invalid range, or several, for the whole object.
 * @throws InvalidRange
 */
export function parseRange(header: string | undefined, size: number): ByteRange | undefined {
  const [, first = '', last = ''] = /^bytes=(\d*)-(\d*)$/.exec(header ?? '') ?? [];
  const isSuffix = first === '';
  if (isSuffix ? last === '' || size === 0 : last !== '' && +last < +first) return undefined;
  const start = isSuffix ? Math.max(0, size - +last) : +first;
  const end = isSuffix || last === '' ? size : Math.min(size, +last + 1);
  if (start < size) return { start, end };
  throw s3Error('InvalidRange', { RangeRequested: header, ActualObjectSize: size });
}

export const COPY_RANGE = 'x-amz-copy-source-range';

/** @throws InvalidArgument, InvalidRequest */
export function readCopyRange({ headers }: S3Request, size: number): ByteRange {
  const header = headers.get(COPY_RANGE);
  const range = header === undefined ? { start: 0, end: size } : parseCopyRange(header);
  if (range.end > size) {
    const message = `Range specified is not valid for source object of size: ${size}`;
    throw invalidArgument(COPY_RANGE, message);
  }
  if (range.end - range.start <= LIMITS.s3_body_max_bytes) return range;
  throw invalidRequest(
    'The specified copy source is larger than the maximum allowable size for a copy source: ' +
      LIMITS.s3_body_max_bytes,
  );
}

function parseCopyRange(header: string): ByteRange {
  const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(header) ?? [];
  if (Number(first) <= Number(last)) return { start: Number(first), end: Number(last) + 1 };
  throw invalidArgument(
    COPY_RANGE,
    `The ${COPY_RANGE} value must be of the form bytes=first-last where first and last are the ` +
      'zero-based offsets of the first and last bytes to copy',
  );
}

/** @throws InvalidArgument */
export function parsePartNumber(text: string | null): number {
  const max = LIMITS.s3_parts_max;
  if (/^\d{1,5}$/.test(text ?? '') && Number(text) >= 1 && Number(text) <= max) return Number(text);
  const message = `Part number must be an integer between 1 and ${max}, inclusive`;
  throw invalidArgument('partNumber', message);
}
