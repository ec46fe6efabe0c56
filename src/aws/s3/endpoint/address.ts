import { isIP } from 'node:net';
import { tryOr } from '../../../core/fallback.js';
import { percentDecode, type HeaderValues } from '../../../protocol/aws/canonical-request.js';
import { invalidArgument, s3Error, unsupported } from '../errors.js';
import { HEADER_VALUE } from '../formats/metadata.js';
import type { RequestHead } from '../../endpoint/request-head.js';
import { isControlRequest } from '../../endpoint/s3-requests.js';

/** What a request's URL and headers say, before its signature is verified. */
export interface Address {
  readonly bucket: string;
  readonly key: string;
  readonly isControl: boolean;
  /** whether the bucket is named by the host */
  readonly isVirtualHost: boolean;
  /** as received */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: ReadonlyMap<string, string>;
}

const CONTROL_TAGS = /^\/v20180820\/tags\/arn:aws[a-z-]*:s3:::([^/]+)$/;

/**
 * @param names this endpoint's own host names, in lower case
 * @throws InvalidURI, InvalidArgument, NotImplemented
 */
export function readAddress(head: RequestHead, names: readonly string[]): Address {
  const [, path = '', search = ''] = /^([^?]*)\??(.*)$/s.exec(head.target) ?? [];
  const decoded = tryOr(() => decodeURIComponent(toUtf8(path)), undefined);
  if (!decoded?.startsWith('/')) throw s3Error('InvalidURI');
  const rest = { path, ...splitQuery(search, head.headers) };
  if (isControlRequest(head)) {
    const [, bucket] = CONTROL_TAGS.exec(decoded) ?? [];
    if (bucket === undefined) throw unsupported('S3 Control, except for the tags of buckets');
    return { ...rest, bucket, key: '', isControl: true, isVirtualHost: false };
  }
  const inHost = findHostBucket(head.headers.get('host')?.[0] ?? '', names);
  const [, bucket = '', key = ''] = /^\/([^/]*)\/?(.*)$/s.exec(decoded) ?? [];
  if (inHost === undefined && bucket === '' && decoded !== '/') throw s3Error('InvalidURI');
  const named = inHost === undefined ? { bucket, key } : { bucket: inHost, key: decoded.slice(1) };
  return { ...rest, ...named, isControl: false, isVirtualHost: inHost !== undefined };
}

const toUtf8 = (latin1: string): string => Buffer.from(latin1, 'latin1').toString('utf8');

/** `BUCKET.s3.ANYTHING` and `BUCKET.NAME` name a bucket; `s3.ANYTHING` and `NAME` do not. */
function findHostBucket(header: string, names: readonly string[]): string | undefined {
  const host = header.toLowerCase().replace(/:\d*$/, '');
  if (host.startsWith('[') || isIP(host) !== 0 || names.includes(host)) return undefined;
  const [, beforeS3] = /^(.+)\.s3(?:\.|-[a-z]{2}-[a-z]+-\d\.|$)/.exec(host) ?? [];
  if (beforeS3 !== undefined || host.startsWith('s3.')) return beforeS3;
  const [base] = names
    .filter((name) => host.endsWith(`.${name}`))
    .sort((a, b) => b.length - a.length);
  return base === undefined ? undefined : host.slice(0, -base.length - 1);
}

const SIGNATURE_PARAMETERS: ReadonlySet<string> = new Set([
  ...['Algorithm', 'Credential', 'Date', 'Expires', 'Signature', 'SignedHeaders'].map(
    (name) => `X-Amz-${name}`,
  ),
  'AWSAccessKeyId',
  'Expires',
  'Signature',
  // boto3 notes in a URL of version 2 which values of these headers it has signed
  'content-md5',
  'content-type',
]);
/** The signers of presigned URLs move these headers into the query. */
const MOVED_HEADER = /^x-amz-[\w.-]+$/i;

function splitQuery(search: string, given: HeaderValues): Pick<Address, 'query' | 'headers'> {
  const headers = new Map([...given].map(([name, values]) => [name, values.join(',')]));
  const query = new URLSearchParams();
  for (const piece of search.split('&').filter((one) => one !== '')) {
    const [, rawName = '', rawValue = ''] = /^([^=]*)=?(.*)$/s.exec(piece) ?? [];
    const name = percentDecode(rawName);
    const value = percentDecode(rawValue.replaceAll('+', ' '));
    if (SIGNATURE_PARAMETERS.has(name)) continue;
    if (!MOVED_HEADER.test(name)) query.append(name, toUtf8(value));
    else if (HEADER_VALUE.test(value)) headers.set(name.toLowerCase(), value);
    else throw invalidArgument(name, 'The value contains a control character.');
  }
  dropPlaceholderChecksum(search, headers);
  return { query, headers };
}

/**
 * The JavaScript SDK puts the checksum of an empty body into every presigned PutObject. AWS accepts
 * any body for such a URL.
 */
function dropPlaceholderChecksum(search: string, headers: Map<string, string>): void {
  if (!search.includes('x-amz-checksum-crc32=AAAAAA%3D%3D')) return;
  headers.delete('x-amz-checksum-crc32');
  headers.delete('x-amz-sdk-checksum-algorithm');
}
