import { tryOr } from '../../../core/fallback.js';
import type { S3Context } from '../context.js';
import { readCustomerKey, SOURCE_KEY_HEADERS } from '../encryption/customer-key.js';
import { requireCustomerKey } from '../encryption/data-keys.js';
import { requireKmsTransport } from '../encryption/encryption-headers.js';
import { invalidArgument, invalidRequest, S3Error, unsupported } from '../errors.js';
import { checkReadConditions, failed } from '../formats/preconditions.js';
import { readCopyRange } from '../formats/ranges.js';
import type { ByteStream, ResponseHeaders, S3Request } from '../request.js';
import { openDataKey, type ReadableObject } from './get-object.js';
import { accessVersion, findBucket, parseVersionId, requireValidKey } from './lookup.js';
import { openData } from './object-data.js';

export const COPY_SOURCE = 'x-amz-copy-source';
const SOURCE_OWNER = 'x-amz-source-expected-bucket-owner';
const CONDITIONS = ['if-match', 'if-none-match', 'if-modified-since', 'if-unmodified-since'];
/** the headers that `accessSource` reads */
export const SOURCE_HEADERS = [
  COPY_SOURCE,
  SOURCE_OWNER,
  ...CONDITIONS.map((name) => `${COPY_SOURCE}-${name}`),
  ...SOURCE_KEY_HEADERS,
];

export interface CopySource extends ReadableObject {
  /** if the request names a version */
  readonly versionId: string | undefined;
}

/** Finds the object to copy, and checks the caller's access to it and the conditions on it. */
export async function accessSource(s3: S3Context, request: S3Request): Promise<CopySource> {
  const { name, key, versionId } = parseSource(request.headers.get(COPY_SOURCE) ?? '');
  const customerKey = readCustomerKey(request, { use: 'copy source', requiresTls: s3.requiresTls });
  const bucket = await findBucket(s3, request, { name, ownerHeader: SOURCE_OWNER });
  const named = { bucket, key, versionId };
  const found = await accessVersion(s3, request, named, { action: 'GetObject' }).catch(
    (error: unknown) => {
      if (!(error instanceof S3Error) || error.code !== 'MethodNotAllowed') throw error;
      throw invalidRequest(
        'The source of a copy request may not specifically refer to a delete marker by version id.',
      );
    },
  );
  const { content, version } = found;
  requireCustomerKey(content.encryption, customerKey, 'copy source');
  if (content.encryption.type === 'SSE-KMS') requireKmsTransport(request, s3);
  const options = { nowMs: s3.simulated(), prefix: `${COPY_SOURCE}-` };
  const unmodified = checkReadConditions(request, { ...content, ...version }, options);
  if (unmodified) throw failed(unmodified);
  return { ...found, customerKey, versionId };
}

/** `BUCKET/KEY?versionId=ID`, percent-encoded, with an optional slash in front. */
function parseSource(header: string): { name: string; key: string; versionId: string | undefined } {
  const text = Buffer.from(header, 'latin1').toString('utf8');
  const [, path = '', versionId] = /^(.*?)(?:\?versionId=([^?]*))?$/s.exec(text) ?? [];
  const decoded = tryOr(() => decodeURIComponent(path.replaceAll('+', ' ')), undefined);
  if (decoded === undefined) throw invalidArgument(COPY_SOURCE, 'Invalid copy source encoding');
  if (decoded.startsWith('arn:')) throw unsupported('access points as the source of a copy');
  const [, name, key] = /^\/?([^/]+)\/(.+)$/s.exec(decoded) ?? [];
  if (name && key) return { name, key: requireValidKey(key), versionId: parseVersionId(versionId) };
  const message = 'Copy Source must mention the source bucket and key: sourcebucket/sourcekey';
  throw invalidArgument(COPY_SOURCE, message);
}

/** Decrypts the source, or the range of it that the request names. */
export async function openSource(
  s3: S3Context,
  request: S3Request,
  source: CopySource,
): Promise<ByteStream> {
  const range = readCopyRange(request, source.content.size);
  using _held = s3.files.hold(source.content.id);
  using dataKey = await openDataKey(s3, request, source);
  return await openData(s3, source.content, dataKey, range);
}

export const sourceVersionHeader = ({ bucket, version }: CopySource): ResponseHeaders => ({
  'x-amz-copy-source-version-id': bucket.versioning && version.id,
});
