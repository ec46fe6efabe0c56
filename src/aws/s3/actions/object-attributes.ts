import { LIMITS } from '../../../core/limits.js';
import { action, VERSION, type S3Actions } from '../action.js';
import type { S3Context } from '../context.js';
import type { SecretKey } from '../encryption/secret-key.js';
import { invalidArgument } from '../errors.js';
import { formatResult, type XmlFields } from '../formats/xml-writer.js';
import type { Content } from '../records/schemas.js';
import { parseCount, type S3Request } from '../request.js';
import { accessReadable, openDataKey } from './get-object.js';
import { formatHttpDate, versionHeader } from './lookup.js';
import { checksumFields, openChecksum, openPartChecksums } from './object-checksums.js';
import { readManifest, retryIfReplaced } from './object-data.js';
import { CUSTOMER_KEY_HEADERS } from '../encryption/customer-key.js';

const ATTRIBUTES = 'x-amz-object-attributes';
const NAMES = ['ETag', 'Checksum', 'ObjectParts', 'StorageClass', 'ObjectSize'];
const ATTRIBUTE_HEADERS = [ATTRIBUTES, 'x-amz-max-parts', 'x-amz-part-number-marker'];

/** S3 lists the parts only of objects with a composite checksum. */
async function describeParts(
  s3: S3Context,
  { headers }: S3Request,
  content: Content,
  dataKey: SecretKey,
): Promise<XmlFields | undefined> {
  const { parts: PartsCount, checksum } = content;
  if (PartsCount === undefined) return undefined;
  if (checksum?.type !== 'COMPOSITE') return { PartsCount };
  const count = (name: string): number | undefined => parseCount(name, headers.get(name));
  const MaxParts = Math.min(count('x-amz-max-parts') ?? Infinity, LIMITS.s3_page_max);
  const PartNumberMarker = count('x-amz-part-number-marker') ?? 0;
  const manifest = await readManifest(s3, content);
  const checksums = openPartChecksums(content, manifest, dataKey);
  const page = manifest.segments.slice(PartNumberMarker, PartNumberMarker + MaxParts);
  const Part = page.map(({ size }, at) => {
    const index = PartNumberMarker + at;
    return { PartNumber: index + 1, Size: size, ...checksumFields(checksums[index]) };
  });
  const NextPartNumberMarker = PartNumberMarker + Part.length;
  const IsTruncated = NextPartNumberMarker < PartsCount;
  return { PartsCount, PartNumberMarker, NextPartNumberMarker, MaxParts, IsTruncated, Part };
}

export const OBJECT_ATTRIBUTE_ACTIONS: S3Actions = {
  GetObjectAttributes: action(
    'GET object?attributes',
    [VERSION, ...ATTRIBUTE_HEADERS, ...CUSTOMER_KEY_HEADERS],
    (s3, request) =>
      retryIfReplaced(async () => {
        const wanted = (request.headers.get(ATTRIBUTES) ?? '')
          .split(',')
          .map((name) => name.trim());
        if (!wanted.every((name) => NAMES.includes(name))) {
          throw invalidArgument(ATTRIBUTES, 'Invalid attribute name specified.');
        }
        const found = await accessReadable(s3, request);
        const { content, version } = found;
        using dataKey = await openDataKey(s3, request, found);
        const checksum = openChecksum(content, dataKey);
        const all: XmlFields = {
          ETag: content.etag,
          // here a composite checksum comes without the number of parts
          Checksum: checksum && checksumFields({ ...checksum, parts: undefined }),
          ObjectParts: await describeParts(s3, request, content, dataKey),
          StorageClass: content.storageClass,
          ObjectSize: content.size,
        };
        const result = Object.entries(all).filter(([name]) => wanted.includes(name));
        return {
          headers: { 'Last-Modified': formatHttpDate(version.modifiedAt), ...versionHeader(found) },
          body: formatResult('GetObjectAttributesResponse', Object.fromEntries(result)),
        };
      }),
  ),
};
