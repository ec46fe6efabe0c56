import { LIMITS } from '../../../core/limits.js';
import { invalidArgument, S3Error, s3Error, unsupported } from '../errors.js';
import type { ResponseHeaders, S3Request } from '../request.js';

/** The headers that are stored with an object and returned with it. */
export type Metadata = readonly [name: string, value: string][];

export const USER_METADATA = 'x-amz-meta-';
const CONTENT_HEADERS = [
  'cache-control',
  'content-disposition',
  'content-encoding',
  'content-language',
  'content-type',
  'expires',
];
/** the query parameters that override them in a response */
export const OVERRIDES = CONTENT_HEADERS.map((name) => `response-${name}`);

/** @throws MetadataTooLarge */
export function readMetadata({ headers }: S3Request): Metadata {
  const own = [...headers].filter(([name]) => name.startsWith(USER_METADATA));
  const Size = own.flat().join('').length - own.length * USER_METADATA.length;
  const MaxSizeAllowed = LIMITS.s3_metadata_max_bytes;
  if (Size > MaxSizeAllowed) throw s3Error('MetadataTooLarge', { Size, MaxSizeAllowed });
  const standard = CONTENT_HEADERS.map((name): [string, string] => {
    const value = headers.get(name) ?? '';
    return [name, name === 'content-encoding' ? withoutAwsChunked(value) : value];
  });
  return [...standard.filter(([, value]) => value !== ''), ...own];
}

/** aws-chunked describes the request, not the object. */
const withoutAwsChunked = (codings: string): string =>
  codings
    .split(',')
    .filter((coding) => coding.trim() !== 'aws-chunked')
    .join(',')
    .trim();

/** The characters of a header's value, with one character per byte. */
export const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;

/** @throws InvalidArgument, InvalidRequest */
export function readOverrides({ query, caller }: S3Request): ResponseHeaders {
  const given = [...query].filter(([name]) => OVERRIDES.includes(name));
  if (given.length > 0 && !caller.signature) {
    const message = 'Request specific response headers cannot be used for anonymous GET requests.';
    throw new S3Error('InvalidRequest', message);
  }
  for (const [name, value] of given) {
    if (HEADER_VALUE.test(value)) continue;
    throw invalidArgument(name, 'Header value cannot be represented using ISO-8859-1.');
  }
  return Object.fromEntries(given.map(([name, value]) => [name.slice('response-'.length), value]));
}

/** Classes whose objects can be read at once. Here they are only labels. */
const STORAGE_CLASSES =
  /^(?:STANDARD|STANDARD_IA|ONEZONE_IA|INTELLIGENT_TIERING|GLACIER_IR|REDUCED_REDUNDANCY)$/;

export function readStorageClass({ headers }: S3Request): string {
  const name = headers.get('x-amz-storage-class') ?? 'STANDARD';
  if (STORAGE_CLASSES.test(name)) return name;
  if (name === 'GLACIER' || name === 'DEEP_ARCHIVE') throw unsupported(`the storage class ${name}`);
  throw s3Error('InvalidStorageClass', { StorageClassRequested: name });
}

/** As in AWS's new buckets, ACLs are disabled, and the bucket's owner owns every object. */
export function requirePrivateAcl({ headers }: S3Request): void {
  const acl = headers.get('x-amz-acl') ?? 'private';
  if (acl === 'private' || acl === 'bucket-owner-full-control') return;
  const message = `The bucket does not allow ACLs: Keyspan does not support the ACL ${acl}.`;
  throw new S3Error('AccessControlListNotSupported', message);
}
