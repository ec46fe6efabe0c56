import { action, CONDITIONAL, query, type S3Actions } from '../action.js';
import { isAllowed } from '../access/authorize.js';
import { describeExistingTags } from '../access/conditions.js';
import type { Operation, S3Context } from '../context.js';
import {
  CUSTOMER_KEY_HEADERS,
  readCustomerKey,
  type CustomerKey,
} from '../encryption/customer-key.js';
import { describeContext, requireCustomerKey } from '../encryption/data-keys.js';
import { describeEncryption, requireKmsTransport } from '../encryption/encryption-headers.js';
import type { SecretKey } from '../encryption/secret-key.js';
import { invalidRequest, S3Error, s3Error } from '../errors.js';
import { OVERRIDES, readOverrides } from '../formats/metadata.js';
import { checkReadConditions, isRangeCurrent, quote } from '../formats/preconditions.js';
import { parsePartNumber, parseRange, type ByteRange } from '../formats/ranges.js';
import type { Manifest } from '../records/manifest.js';
import { readChoice, type ResponseHeaders, type S3Request, type S3Response } from '../request.js';
import {
  accessObject,
  formatHttpDate,
  forVersion,
  versionHeader,
  type FoundObject,
} from './lookup.js';
import {
  checksumHeaders,
  openChecksum,
  openPartChecksums,
  type Checksum,
} from './object-checksums.js';
import { readData, readManifest, retryIfReplaced } from './object-data.js';

/** An object that the caller may read, with its SSE-C key if it has one. */
export interface ReadableObject extends FoundObject {
  readonly customerKey: CustomerKey | undefined;
}

export async function accessReadable(s3: S3Context, request: S3Request): Promise<ReadableObject> {
  const customerKey = readCustomerKey(request, { use: 'read', requiresTls: s3.requiresTls });
  const found = await accessObject(s3, request, { action: 'GetObject' });
  const { encryption } = found.content;
  requireCustomerKey(encryption, customerKey, 'object');
  if (encryption.type === 'SSE-KMS') requireKmsTransport(request, s3);
  return { ...found, customerKey };
}

/** For SSE-KMS this calls Decrypt as the caller. The caller disposes of the key. */
export const openDataKey = (
  s3: S3Context,
  { caller }: S3Request,
  { bucket, key, content, customerKey }: ReadableObject,
): Promise<SecretKey> => s3.dataKeys.open({ bucket, key, caller }, content.encryption, customerKey);

/** @returns undefined if KMS refuses to decrypt. A failure that a retry may overcome is thrown. */
const tryOpenDataKey = (s3: S3Context, request: S3Request, found: ReadableObject) =>
  openDataKey(s3, request, found).catch((error: unknown) => {
    if (error instanceof S3Error && error.status < 500) return undefined;
    throw error;
  });

/** The bytes that a request asks for. */
interface Selection extends ByteRange {
  readonly isPartial: boolean;
  /** if it is one part of a multipart object */
  readonly part?: { readonly index: number; readonly manifest: Manifest };
}

/** GetObject and HeadObject. Without the data key, HeadObject only lacks the checksum. */
const readObject: Operation = (s3, request) =>
  retryIfReplaced(async () => {
    const overrides = readOverrides(request);
    const wantsChecksum = readChoice(request, 'x-amz-checksum-mode', ['ENABLED']) !== undefined;
    const found = await accessReadable(s3, request);
    const { content, version } = found;
    using _held = s3.files.hold(content.id);
    const nowMs = s3.simulated();
    if (checkReadConditions(request, { ...content, ...version }, { nowMs }))
      return notModified(found);
    const selected = await select(s3, request, found);
    const isGet = request.method === 'GET';
    const needsKey = isGet || (wantsChecksum && content.checksum);
    const open = isGet ? openDataKey : tryOpenDataKey;
    using dataKey = needsKey ? await open(s3, request, found) : undefined;
    const checksum = wantsChecksum && dataKey ? findChecksum(found, selected, dataKey) : undefined;
    const headers = {
      ...describeObject(s3, request, found),
      ...overrides,
      ...checksumHeaders(checksum),
      ...describeSelection(found, selected),
    };
    const body = isGet && dataKey ? await readData(s3, content, dataKey, selected) : undefined;
    return { status: selected.isPartial ? 206 : 200, headers, body };
  });

async function select(s3: S3Context, request: S3Request, found: FoundObject): Promise<Selection> {
  const { content, version } = found;
  const [header, number] = [request.headers.get('range'), request.query.get('partNumber')];
  if (number === null) {
    const isCurrent = isRangeCurrent(request, { ...content, ...version });
    const range = isCurrent ? parseRange(header, content.size) : undefined;
    return { start: 0, end: content.size, ...range, isPartial: range !== undefined };
  }
  if (header !== undefined) {
    throw invalidRequest('Cannot specify both Range header and partNumber query parameter');
  }
  const index = parsePartNumber(number) - 1;
  const manifest = await readManifest(s3, content);
  const { segments } = manifest;
  const size = segments[index]?.size;
  if (size === undefined) {
    const details = { PartNumberRequested: number, ActualPartCount: segments.length };
    throw s3Error('InvalidPartNumber', details);
  }
  const start = segments.slice(0, index).reduce((sum, segment) => sum + segment.size, 0);
  return { start, end: start + size, isPartial: size > 0, part: { index, manifest } };
}

/** A checksum is returned only if it covers exactly the bytes of the response. */
function findChecksum(
  { content }: FoundObject,
  { start, end, part }: Selection,
  dataKey: SecretKey,
): Checksum | undefined {
  const ofPart = part && openPartChecksums(content, part.manifest, dataKey)[part.index];
  if (ofPart) return { ...ofPart, type: 'COMPOSITE' };
  return end - start === content.size ? openChecksum(content, dataKey) : undefined;
}

const validatorHeaders = (found: FoundObject): ResponseHeaders => ({
  ETag: quote(found.content.etag),
  'Last-Modified': formatHttpDate(found.version.modifiedAt),
  ...versionHeader(found),
});

function notModified(found: FoundObject): S3Response {
  const caching = found.content.metadata.filter(([name]) =>
    /^(?:cache-control|expires)$/.test(name),
  );
  return { status: 304, headers: { ...validatorHeaders(found), ...Object.fromEntries(caching) } };
}

function describeObject(s3: S3Context, request: S3Request, found: ReadableObject): ResponseHeaders {
  const { bucket, key, content, customerKey } = found;
  const { tags, storageClass } = content;
  const action = forVersion('GetObjectTagging', request.query.get('versionId') ?? undefined);
  const conditions = describeExistingTags(tags);
  const showsTags = tags.length > 0 && isAllowed(s3, request, { action, bucket, key, conditions });
  return {
    'content-type': 'binary/octet-stream',
    ...Object.fromEntries(content.metadata),
    ...validatorHeaders(found),
    ...describeEncryption(content.encryption, customerKey),
    ...describeContext(found, content.encryption),
    'Accept-Ranges': 'bytes',
    'x-amz-storage-class': storageClass === 'STANDARD' ? undefined : storageClass,
    'x-amz-tagging-count': showsTags ? tags.length : undefined,
  };
}

const describeSelection = (
  { content }: FoundObject,
  { start, end, isPartial, part }: Selection,
): ResponseHeaders => ({
  'x-amz-mp-parts-count': part && content.parts,
  'Content-Range': isPartial ? `bytes ${start}-${end - 1}/${content.size}` : undefined,
  'Content-Length': end - start,
});

const READ = [
  ...query('versionId', 'partNumber', ...OVERRIDES),
  ...CONDITIONAL,
  ...CUSTOMER_KEY_HEADERS,
  'if-modified-since',
  'if-range',
  'if-unmodified-since',
  'range',
  'x-amz-checksum-mode',
];

export const GET_OBJECT_ACTIONS: S3Actions = {
  GetObject: action('GET object', READ, readObject),
  HeadObject: action('HEAD object', READ, readObject),
};
