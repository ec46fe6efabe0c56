import { checkNewContext, INVALID_CONTEXT } from '../../../auth/rules/encryption-contexts.js';
import type { Conditions } from '../../../auth/policies/action-conditions.js';
import {
  action,
  CHECKSUM_ALGORITHM,
  BODY_PARTS,
  CONDITIONAL,
  NEW_OBJECT,
  type S3Actions,
} from '../action.js';
import { authorize, blocked } from '../access/authorize.js';
import {
  describeRequestTags,
  describeWriteEncryption,
  toConditions,
} from '../access/conditions.js';
import type { S3Context } from '../context.js';
import { S3Error } from '../errors.js';
import { describeContext } from '../encryption/data-keys.js';
import {
  chooseEncryption,
  describeEncryption,
  type EncryptionChoice,
} from '../encryption/encryption-headers.js';
import { findKeyInUse } from '../encryption/key-in-use.js';
import { DEFAULT_ALGORITHM, type Algorithm } from '../formats/checksums.js';
import { readMetadata, readStorageClass, requirePrivateAcl } from '../formats/metadata.js';
import { quote, readWriteCondition, type WriteCondition } from '../formats/preconditions.js';
import { readTagHeader } from '../formats/tags.js';
import { objectArn } from '../records/buckets.js';
import { newContentId } from '../records/manifest.js';
import type { Attributes, Encryption, Version } from '../records/schemas.js';
import { NULL_VERSION } from '../records/version-changes.js';
import type { Target } from '../records/versions.js';
import type { ResponseHeaders, S3Request } from '../request.js';
import { currentSecond, openTarget } from './lookup.js';
import { checksumHeaders, sealDigest, type Checksum } from './object-checksums.js';
import { discardUnused, readBodySource, storeData, type Source } from './object-data.js';

/** An authorized request to write an object. */
export interface Write {
  readonly target: Target;
  readonly choice: EncryptionChoice;
  readonly attributes: Attributes;
  readonly condition: WriteCondition | undefined;
}

export const readAttributes = (request: S3Request): Attributes => ({
  metadata: readMetadata(request),
  tags: readTagHeader(request),
  storageClass: readStorageClass(request),
});

/**
 * Validates and authorizes what PutObject, CopyObject and CreateMultipartUpload have in common.
 * @param creates whether this request itself creates the object
 */
export async function beginWrite(
  s3: S3Context,
  request: S3Request,
  { attributes, creates }: { readonly attributes: Attributes; readonly creates: boolean },
): Promise<Write> {
  const target = await openTarget(s3, request);
  requirePrivateAcl(request);
  const choice = chooseEncryption(request, target.bucket, s3);
  const place = { account: request.caller.principal.account, region: target.bucket.region };
  const keyArn = choice.type === 'SSE-KMS' ? findKeyInUse(s3, choice.keyId, place) : undefined;
  const conditions = [
    ...toConditions(describeWriteEncryption(request, keyArn)),
    ...describeRequestTags(attributes.tags),
  ];
  const condition = authorizeWrite(s3, request, target, { conditions, creates });
  const also = (action: string): void => authorize(s3, request, { action, ...target, conditions });
  if (attributes.tags.length > 0) also('PutObjectTagging');
  if (request.headers.has('x-amz-acl')) also('PutObjectAcl');
  if (choice.type === 'SSE-C') requireCustomerKeysAllowed(request, target);
  if (choice.type === 'SSE-KMS')
    checkNewContext(s3.identities, request, choice.context, refuseContext);
  // checked again when the object is committed, but this spares the client the upload
  if (condition) condition((await s3.versions.find(target))?.content);
  return { target, choice, attributes, condition };
}

const refuseContext = (reason: string): S3Error =>
  new S3Error('KMS.ValidationException', INVALID_CONTEXT, { reason });

/** @returns the request's condition on the object that it replaces */
export function authorizeWrite(
  s3: S3Context,
  request: S3Request,
  target: Target,
  { conditions, creates }: { readonly conditions: Conditions; readonly creates: boolean },
): WriteCondition | undefined {
  const all = [...conditions, ...toConditions([['s3:objectcreationoperation', String(creates)]])];
  authorize(s3, request, { action: 'PutObject', ...target, conditions: all });
  // the answer to If-Match tells the caller something about the present object
  if (request.headers.has('if-match')) authorize(s3, request, { action: 'GetObject', ...target });
  return readWriteCondition(request);
}

export function requireCustomerKeysAllowed(request: S3Request, { bucket, key }: Target): void {
  if (!bucket.encryption.blocksCustomerKeys) return;
  const why =
    'this bucket has blocked upload requests that specify Server Side Encryption with Customer ' +
    'provided keys (SSE-C). Please specify a different server-side encryption type.';
  throw blocked(request, 'PutObject', objectArn(bucket.name, key), why);
}

export const describeChoice = (
  target: Target,
  choice: EncryptionChoice,
  encryption: Encryption,
): ResponseHeaders => ({
  ...describeEncryption(encryption, choice.type === 'SSE-C' ? choice.key : undefined),
  ...describeContext(target, encryption),
});

export const newVersionHeader = (version: Version | undefined): ResponseHeaders => ({
  'x-amz-version-id': version?.id === NULL_VERSION ? undefined : version?.id,
});

interface WrittenObject {
  readonly version: Version;
  readonly etag: string;
  readonly modifiedAt: number;
  readonly checksum: Checksum;
  /** about the version and the encryption */
  readonly headers: ResponseHeaders;
}

/** Writes an object as one file under a new data key. */
export async function writeObject(
  s3: S3Context,
  request: S3Request,
  { target, choice, attributes, condition }: Write,
  { source, algorithm }: { readonly source: Source; readonly algorithm: Algorithm },
): Promise<WrittenObject> {
  const created = await s3.dataKeys.create({ ...target, caller: request.caller }, choice);
  using dataKey = created.dataKey;
  const { encryption } = created;
  const id = newContentId();
  const file = { file: id, dataKey, encryption, source, algorithms: [algorithm] };
  const { version, unused, ...written } = await storeData(
    s3,
    file,
    async ({ digests, ...data }) => {
      const digest = digests.get(algorithm) as Buffer;
      const kind = { algorithm, type: 'FULL_OBJECT' } as const;
      const checksum = { ...kind, sealed: sealDigest(dataKey, digest) };
      const content = { id, ...data, encryption, checksum, ...attributes };
      const modifiedAt = currentSecond(s3);
      const changed = await s3.versions.add(target, content, { modifiedAt, condition });
      return { ...changed, etag: quote(data.etag), modifiedAt, checksum: { ...kind, digest } };
    },
  );
  await discardUnused(s3, unused);
  const headers = { ...newVersionHeader(version), ...describeChoice(target, choice, encryption) };
  return { ...written, version: version as Version, headers };
}

export const PUT_OBJECT_ACTIONS: S3Actions = {
  PutObject: action(
    'PUT object',
    [CHECKSUM_ALGORITHM, ...NEW_OBJECT, ...CONDITIONAL, ...BODY_PARTS],
    async (s3, request) => {
      const source = readBodySource(request);
      const write = await beginWrite(s3, request, {
        attributes: readAttributes(request),
        creates: true,
      });
      const algorithm = source.stated.algorithm ?? DEFAULT_ALGORITHM;
      const { etag, checksum, headers } = await writeObject(s3, request, write, {
        source,
        algorithm,
      });
      return { headers: { ETag: etag, ...checksumHeaders(checksum), ...headers } };
    },
  ),
};
