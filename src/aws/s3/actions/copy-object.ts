import { action, CHECKSUM_ALGORITHM, CONDITIONAL, NEW_OBJECT, type S3Actions } from '../action.js';
import { authorize } from '../access/authorize.js';
import { describeExistingTags } from '../access/conditions.js';
import type { S3Context } from '../context.js';
import { ENCRYPTION_HEADERS } from '../encryption/encryption-headers.js';
import { invalidRequest } from '../errors.js';
import { ALGORITHMS, DEFAULT_ALGORITHM } from '../formats/checksums.js';
import { formatResult } from '../formats/xml-writer.js';
import type { Attributes } from '../records/schemas.js';
import { readChoice, type S3Request } from '../request.js';
import {
  SOURCE_HEADERS,
  accessSource,
  openSource,
  sourceVersionHeader,
  type CopySource,
} from './copy-source.js';
import { forVersion, versionHeader } from './lookup.js';
import { checksumFields } from './object-checksums.js';
import { retryIfReplaced } from './object-data.js';
import { beginWrite, readAttributes, writeObject, type Write } from './put-object.js';

const DIRECTIVES = ['x-amz-metadata-directive', 'x-amz-tagging-directive'] as const;

const replaces = (request: S3Request, directive: string): boolean =>
  readChoice(request, directive, ['COPY', 'REPLACE']) === 'REPLACE';

function chooseAttributes(s3: S3Context, request: S3Request, source: CopySource): Attributes {
  const { bucket, key, content, versionId } = source;
  const given = readAttributes(request);
  const [hasOwnMetadata, hasOwnTags] = DIRECTIVES.map((name) => replaces(request, name));
  if (!hasOwnTags && content.tags.length > 0) {
    const action = forVersion('GetObjectTagging', versionId);
    authorize(s3, request, { action, bucket, key, conditions: describeExistingTags(content.tags) });
  }
  const { metadata } = hasOwnMetadata ? given : content;
  return { ...given, metadata, tags: (hasOwnTags ? given : content).tags };
}

/** A copy onto itself must change something. A default encryption that was set counts. */
function requireChange(request: S3Request, source: CopySource, { target, choice }: Write): void {
  const isSelf = source.bucket.name === target.bucket.name && source.key === target.key;
  const changing = [...ENCRYPTION_HEADERS, 'x-amz-storage-class', CHECKSUM_ALGORITHM];
  const isChange =
    source.versionId !== undefined ||
    replaces(request, DIRECTIVES[0]) ||
    changing.some((name) => request.headers.has(name)) ||
    target.bucket.isEncryptionSet ||
    choice.type !== 'SSE-S3' ||
    source.content.encryption.type !== 'SSE-S3';
  if (!isSelf || isChange) return;
  throw invalidRequest(
    'This copy request is illegal because it is trying to copy an object to itself without ' +
      "changing the object's metadata, storage class, website redirect location or encryption " +
      'attributes.',
  );
}

export const COPY_OBJECT_ACTIONS: S3Actions = {
  /** The copy has a new data key. It inherits neither the encryption nor the storage class. */
  CopyObject: action(
    'PUT object copy',
    [
      CHECKSUM_ALGORITHM,
      ...NEW_OBJECT,
      ...CONDITIONAL,
      ...SOURCE_HEADERS,
      ...DIRECTIVES,
      'x-amz-object-annotation-directive',
    ],
    (s3, request) =>
      retryIfReplaced(async () => {
        const chosen = readChoice(request, CHECKSUM_ALGORITHM, ALGORITHMS);
        const source = await accessSource(s3, request);
        const attributes = chooseAttributes(s3, request, source);
        const write = await beginWrite(s3, request, { attributes, creates: true });
        requireChange(request, source, write);
        await using chunks = await openSource(s3, request, source);
        const algorithm = chosen ?? source.content.checksum?.algorithm ?? DEFAULT_ALGORITHM;
        const written = await writeObject(s3, request, write, { source: { chunks }, algorithm });
        const result = {
          LastModified: new Date(written.modifiedAt),
          ETag: written.etag,
          ...checksumFields(written.checksum),
        };
        // unlike PutObject, a copy also names the version `null`
        const version = versionHeader({ ...write.target, version: written.version });
        return {
          headers: { ...written.headers, ...version, ...sourceVersionHeader(source) },
          body: formatResult('CopyObjectResult', result),
        };
      }),
  ),
};
