import { isAccount } from '../../../core/arn.js';
import { LIMITS } from '../../../core/limits.js';
import type { Conditions } from '../../../auth/policies/action-conditions.js';
import { toCanonicalId } from '../../../auth/principal.js';
import { authorize } from '../access/authorize.js';
import { describeExistingTags, toConditions } from '../access/conditions.js';
import type { S3Context } from '../context.js';
import { invalidArgument, S3Error, s3Error } from '../errors.js';
import type { XmlFields } from '../formats/xml-writer.js';
import type { Bucket } from '../records/buckets.js';
import type { Content, Version } from '../records/schemas.js';
import { isOrderedId, NULL_VERSION } from '../records/version-changes.js';
import type { Target } from '../records/versions.js';
import type { ResponseHeaders, S3Request } from '../request.js';

export const EXPECTED_OWNER = 'x-amz-expected-bucket-owner';

/**
 * Finds a bucket in any region.
 * @param ownerHeader the header that may name its expected owner
 * @throws NoSuchBucket, AccessDenied
 */
export async function findBucket(
  s3: S3Context,
  request: S3Request,
  { name = request.bucket, ownerHeader = EXPECTED_OWNER } = {},
): Promise<Bucket> {
  const bucket = await s3.buckets.find(name);
  if (!bucket) throw s3Error('NoSuchBucket', { BucketName: name });
  const owner = request.headers.get(ownerHeader) ?? bucket.account;
  if (owner === bucket.account) return bucket;
  if (isAccount(owner)) throw new S3Error('AccessDenied');
  throw invalidArgument(ownerHeader, 'The expected bucket owner must be an AWS account id.');
}

/** Like `findBucket`, but redirects a request that was signed for another region. */
export async function openBucket(s3: S3Context, request: S3Request): Promise<Bucket> {
  const bucket = await findBucket(s3, request);
  const { region = bucket.region } = request.caller;
  if (region === bucket.region) return bucket;
  const { message } = s3Error('PermanentRedirect');
  throw new S3Error('PermanentRedirect', `${message} Its region is ${bucket.region}.`, {
    details: { Bucket: bucket.name },
    headers: { 'x-amz-bucket-region': bucket.region },
  });
}

/** Finds the request's bucket, and authorizes an action on it. */
export async function accessBucket(
  s3: S3Context,
  request: S3Request,
  action: string,
  conditions?: Conditions,
): Promise<Bucket> {
  const bucket = await openBucket(s3, request);
  authorize(s3, request, { action, bucket, conditions });
  return bucket;
}

/** @throws KeyTooLongError */
export function requireValidKey(key: string): string {
  const [Size, MaxSizeAllowed] = [Buffer.byteLength(key), LIMITS.s3_key_max_bytes];
  if (Size > MaxSizeAllowed) throw s3Error('KeyTooLongError', { Size, MaxSizeAllowed });
  return key;
}

export async function openTarget(s3: S3Context, request: S3Request): Promise<Target> {
  return { key: requireValidKey(request.key), bucket: await openBucket(s3, request) };
}

/** @throws InvalidArgument */
export function parseVersionId(id: string | null | undefined): string | undefined {
  if (id === null || id === undefined) return undefined;
  if (id === NULL_VERSION || isOrderedId(id)) return id;
  const message = id === '' ? 'Version id cannot be the empty string' : INVALID_VERSION;
  throw invalidArgument('versionId', message);
}
const INVALID_VERSION = 'Invalid version id specified';

/** A version that is not a delete marker. */
export interface FoundObject extends Target {
  readonly version: Version;
  readonly content: Content;
}

interface ObjectAccess {
  /** for the latest version; a named version needs the action with `ObjectVersion` in its name */
  readonly action: string;
  readonly conditions?: Conditions;
}

export const forVersion = (action: string, versionId: string | undefined): string =>
  versionId === undefined ? action : action.replace(/^(Get|Put|Delete)Object/, '$&Version');

/** Finds the object that a request names, and authorizes an action on it. */
export async function accessObject(
  s3: S3Context,
  request: S3Request,
  access: ObjectAccess,
): Promise<FoundObject> {
  const versionId = parseVersionId(request.query.get('versionId'));
  return await accessVersion(
    s3,
    request,
    { ...(await openTarget(s3, request)), versionId },
    access,
  );
}

/** @throws AccessDenied, NoSuchKey, NoSuchVersion; MethodNotAllowed for a delete marker's id */
export async function accessVersion(
  s3: S3Context,
  request: S3Request,
  { versionId, ...target }: Target & { readonly versionId: string | undefined },
  access: ObjectAccess,
): Promise<FoundObject> {
  const { bucket, key } = target;
  const version = await s3.versions.find(target, versionId);
  const conditions = [
    ...toConditions([['s3:versionid', versionId]]),
    ...describeExistingTags(version?.content?.tags),
    ...(access.conditions ?? []),
  ];
  authorize(s3, request, { action: forVersion(access.action, versionId), ...target, conditions });
  if (version?.content) return { ...target, version, content: version.content };
  // only a caller who may list the bucket learns that a key does not exist
  authorize(s3, request, { action: 'ListBucket', bucket, conditions: [['s3:prefix', [key]]] });
  const headers = version && { 'x-amz-delete-marker': 'true', 'x-amz-version-id': version.id };
  if (versionId === undefined) {
    throw new S3Error('NoSuchKey', undefined, { details: { Key: key }, headers });
  }
  if (!version) throw s3Error('NoSuchVersion', { Key: key, VersionId: versionId });
  throw new S3Error('MethodNotAllowed', undefined, {
    details: { Method: request.method, ResourceType: 'DeleteMarker' },
    headers: { ...headers, allow: 'DELETE', 'Last-Modified': formatHttpDate(version.modifiedAt) },
  });
}

/** Only buckets that have ever had versioning name versions. */
export const versionHeader = ({
  bucket,
  version,
}: Omit<FoundObject, 'content'>): ResponseHeaders => ({
  'x-amz-version-id': bucket.versioning && version.id,
});

export const formatHttpDate = (ms: number): string => new Date(ms).toUTCString();

/** S3's times are whole seconds. */
export const currentSecond = (s3: S3Context): number => Math.floor(s3.simulated() / 1_000) * 1_000;

/** An account's canonical user id. */
export const formatOwner = (account: string): XmlFields => ({ ID: toCanonicalId(account) });
