import { LIMITS } from '../../../core/limits.js';
import { TaskQueue } from '../../../core/tasks/queue.js';
import { action, BODY_PARTS, BYPASS, VERSION, type S3Actions } from '../action.js';
import { authorize } from '../access/authorize.js';
import { toConditions } from '../access/conditions.js';
import type { S3Context } from '../context.js';
import { invalidRequest, S3Error, unsupported } from '../errors.js';
import { requireMatch } from '../formats/preconditions.js';
import { BODY_HEADERS, readXmlBody } from '../formats/stated-checksums.js';
import { malformedXml, type XmlElement } from '../formats/xml-reader.js';
import { formatResult, type XmlFields } from '../formats/xml-writer.js';
import type { Bucket } from '../records/buckets.js';
import type { S3Request } from '../request.js';
import {
  currentSecond,
  forVersion,
  openBucket,
  parseVersionId,
  requireValidKey,
} from './lookup.js';
import { discardUnused } from './object-data.js';

interface Deletion {
  readonly key: string;
  readonly versionId: string | undefined;
  /** deletes only an object with this ETag, or with `*` any that exists */
  readonly etag: string | undefined;
}

/** @returns the id of the delete marker that was added or deleted, if there is one */
async function deleteOne(
  s3: S3Context,
  request: S3Request,
  bucket: Bucket,
  { key, versionId, etag }: Deletion,
): Promise<string | undefined> {
  const target = { bucket, key: requireValidKey(key) };
  const id = parseVersionId(versionId);
  const conditions = toConditions([
    ['s3:versionid', id],
    ['s3:if-match', etag],
  ]);
  authorize(s3, request, { action: forVersion('DeleteObject', id), ...target, conditions });
  if (etag !== undefined && etag !== '*')
    authorize(s3, request, { action: 'GetObject', ...target });
  const condition = etag === undefined ? undefined : requireMatch(key, etag);
  const modifiedAt = currentSecond(s3);
  const { version, unused } = await s3.versions.delete(target, { id, condition, modifiedAt });
  await discardUnused(s3, unused);
  return version?.content ? undefined : version?.id;
}

function readDeletion(object: XmlElement): Deletion {
  for (const name of ['LastModifiedTime', 'Size']) {
    if (object.find(name)) throw unsupported(`${name} in DeleteObjects`);
  }
  const key = object.only('Key', 'VersionId', 'ETag').require('Key').text;
  if (key === '') throw malformedXml('Key must not be empty');
  return { key, versionId: object.find('VersionId')?.text, etag: object.find('ETag')?.text };
}

async function report(
  { key: Key, versionId: VersionId }: Deletion,
  deleted: Promise<string | undefined>,
): Promise<XmlFields> {
  try {
    const marker = await deleted;
    return { Key, VersionId, DeleteMarker: marker && true, DeleteMarkerVersionId: marker };
  } catch (error) {
    if (!(error instanceof S3Error)) throw error;
    const Code = error.code === 'InvalidArgument' ? 'NoSuchVersion' : error.code;
    return { Key, VersionId, Code, Message: error.message };
  }
}

export const DELETE_OBJECT_ACTIONS: S3Actions = {
  DeleteObject: action('DELETE object', [VERSION, BYPASS, 'if-match'], async (s3, request) => {
    const { key, query, headers: given } = request;
    const versionId = query.get('versionId') ?? undefined;
    const bucket = await openBucket(s3, request);
    const marker = await deleteOne(s3, request, bucket, {
      key,
      versionId,
      etag: given.get('if-match'),
    });
    const headers = {
      'x-amz-delete-marker': marker && 'true',
      'x-amz-version-id': bucket.versioning && (marker ?? versionId),
    };
    return { status: 204, headers };
  }),
  /** Each object is authorized and deleted by itself, in a commit of its own. */
  DeleteObjects: action('POST bucket?delete', [BYPASS, ...BODY_PARTS], async (s3, request) => {
    const bucket = await openBucket(s3, request);
    if (!BODY_HEADERS.some((name) => request.headers.has(name))) {
      throw invalidRequest('Missing required header for this request: Content-MD5');
    }
    const root = (await readXmlBody(request, 'Delete')).only('Object', 'Quiet');
    const isQuiet = root.find('Quiet')?.flag ?? false;
    const deletions = root.all('Object').map(readDeletion);
    if (deletions.length === 0 || deletions.length > LIMITS.s3_page_max) {
      throw malformedXml(`Delete must contain 1 to ${LIMITS.s3_page_max} objects`);
    }
    const concurrent = LIMITS.s3_deletes_concurrent_max;
    const queue = new TaskQueue({ concurrent, waiting: Infinity, refusal: 'ThrottlingException' });
    const outcomes = await Promise.all(
      deletions.map((one) => queue.run(() => report(one, deleteOne(s3, request, bucket, one)))),
    );
    const Deleted = isQuiet ? [] : outcomes.filter((outcome) => !('Code' in outcome));
    const Error = outcomes.filter((outcome) => 'Code' in outcome);
    return { body: formatResult('DeleteResult', { Deleted, Error }) };
  }),
};
