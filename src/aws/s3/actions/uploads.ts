import { LIMITS } from '../../../core/limits.js';
import type { Conditions } from '../../../auth/policies/action-conditions.js';
import { readPrincipal, type Principal } from '../../../auth/principal.js';
import { action, CHECKSUM_ALGORITHM, NEW_OBJECT, query, type S3Actions } from '../action.js';
import { authorize, lacksOnlyAllow } from '../access/authorize.js';
import { describeUploadEncryption, describeWriteEncryption } from '../access/conditions.js';
import type { S3Context } from '../context.js';
import { CUSTOMER_KEY_HEADERS, readCustomerKey } from '../encryption/customer-key.js';
import { requireCustomerKey } from '../encryption/data-keys.js';
import { describeEncryption } from '../encryption/encryption-headers.js';
import type { SecretKey } from '../encryption/secret-key.js';
import { invalidRequest, S3Error, s3Error } from '../errors.js';
import { ALGORITHMS, CHECKSUM_TYPES, getPolynomial } from '../formats/checksums.js';
import { quote } from '../formats/preconditions.js';
import { formatResult, type XmlFields } from '../formats/xml-writer.js';
import type { Bucket } from '../records/buckets.js';
import type { Manifest } from '../records/manifest.js';
import type { UploadRecord } from '../records/schemas.js';
import type { Part, Upload } from '../records/uploads.js';
import type { Target } from '../records/versions.js';
import { NO_CONTENT, parseCount, readChoice, type S3Request } from '../request.js';
import { LIST_PARAMETERS, Listing } from './list-objects.js';
import { accessBucket, currentSecond, formatOwner, openTarget } from './lookup.js';
import { checksumFields, openDigest } from './object-checksums.js';
import { beginWrite, describeChoice, readAttributes } from './put-object.js';

export const CHECKSUM_TYPE = 'x-amz-checksum-type';

/** Only CRCs can be combined into a checksum of the whole, and CRC64NVME always is. */
function readChecksumKind(request: S3Request): UploadRecord['checksum'] {
  const algorithm = readChoice(request, CHECKSUM_ALGORITHM, ALGORITHMS);
  const given = readChoice(request, CHECKSUM_TYPE, CHECKSUM_TYPES);
  if (!algorithm && !given) return undefined;
  if (!algorithm) {
    throw invalidRequest(
      `The ${CHECKSUM_TYPE} header can only be used with the ${CHECKSUM_ALGORITHM} header.`,
    );
  }
  const usual = algorithm === 'CRC64NVME' ? 'FULL_OBJECT' : 'COMPOSITE';
  const type = given ?? usual;
  if (type === usual || (type === 'FULL_OBJECT' && getPolynomial(algorithm))) {
    return { algorithm, type };
  }
  const name = algorithm.toLowerCase();
  throw invalidRequest(
    `The ${type} checksum type cannot be used with the ${name} checksum algorithm.`,
  );
}

export interface FoundUpload {
  readonly target: Target;
  readonly upload: Upload;
}

/** Finds the request's upload. Whether it exists is revealed only after `authorizeWith`. */
export async function findUpload<T>(
  s3: S3Context,
  request: S3Request,
  authorizeWith: (target: Target, conditions: Conditions, upload: Upload | undefined) => T,
): Promise<FoundUpload & { readonly authorized: T }> {
  const target = await openTarget(s3, request);
  const UploadId = request.query.get('uploadId') ?? '';
  const upload = await s3.uploads.find(target, UploadId);
  const first = upload?.conditions ?? (await recallConditions(s3, target, UploadId));
  const authorized = authorizeWith(target, describeUploadEncryption(request, first), upload);
  if (!upload) throw s3Error('NoSuchUpload', { UploadId });
  return { target, upload, authorized };
}

/** The condition keys of an upload that has become an object, for a repeated completion. */
async function recallConditions(
  s3: S3Context,
  target: Target,
  uploadId: string,
): Promise<UploadRecord['conditions']> {
  const content = (await s3.versions.find(target))?.content;
  if (content?.id !== uploadId) return [];
  const headers = Object.entries(describeEncryption(content.encryption));
  return headers.flatMap(([name, value]) => (value ? [[`s3:${name}`, String(value)]] : []));
}

/**
 * Whoever began an upload may abort it, unless a policy forbids that (S3 User Guide, "Multipart
 * upload API and permissions"). An upload that no longer exists may have been the caller's too.
 */
const findAbortable = (s3: S3Context, request: S3Request): Promise<FoundUpload> =>
  findUpload(s3, request, (target, _conditions, upload) => {
    const { signature, principal } = request.caller;
    const permission = { action: 'AbortMultipartUpload', ...target };
    const mayBeOwn = signature && (!upload || isInitiator(principal, upload));
    if (mayBeOwn && lacksOnlyAllow(s3, request, permission)) return;
    authorize(s3, request, permission);
  });

/** An account's root counts as the initiator of its users' uploads. */
function isInitiator({ arn }: Principal, upload: Upload): boolean {
  const initiator = readPrincipal(upload.initiator);
  return arn === upload.initiator || (initiator?.type === 'User' && arn === initiator.root);
}

/** ListParts and CompleteMultipartUpload need the data key only to read the parts' checksums. */
export async function openUploadKey(
  s3: S3Context,
  request: S3Request,
  { target, upload }: { readonly target: Target; readonly upload: Pick<Upload, 'encryption'> },
  { isNeeded }: { readonly isNeeded: boolean },
): Promise<SecretKey | undefined> {
  const key = readCustomerKey(request, { use: 'read', requiresTls: s3.requiresTls });
  if (isNeeded || key) requireCustomerKey(upload.encryption, key, 'upload');
  const use = { ...target, caller: request.caller };
  return isNeeded ? await s3.dataKeys.open(use, upload.encryption, key) : undefined;
}

export async function abortAllUploads(s3: S3Context, { name }: Bucket): Promise<void> {
  const query = { prefix: '', delimiter: '', marker: '', limit: LIMITS.s3_page_max };
  for (let more = true; more;) {
    const { items, next } = await s3.uploads.list(name, query);
    for (const upload of items) {
      try {
        await s3.uploads.abort(upload);
        await removeParts(s3, upload);
      } catch (error) {
        // another request has ended it, and may be making an object of its parts
        if (!(error instanceof S3Error) || error.code !== 'NoSuchUpload') throw error;
      }
    }
    more = next !== undefined;
  }
}

/**
 * Cleans up after an upload has ended. The request has succeeded by now, so a sweep finishes the
 * work if this fails.
 * @param kept the parts that have become an object
 */
export async function removeParts(s3: S3Context, upload: Upload, kept?: Manifest): Promise<void> {
  try {
    await s3.step('upload.ended');
    await s3.files.discard(await s3.uploads.removeParts(upload, kept));
  } catch {
    s3.files.sweepSoon();
  }
}

function describeUpload({ account }: Bucket, upload: Upload): XmlFields {
  const { id, initiator, storageClass, checksum } = upload;
  return {
    UploadId: id,
    Initiator: { ID: initiator },
    Owner: formatOwner(account),
    StorageClass: storageClass,
    ChecksumAlgorithm: checksum?.algorithm,
    ChecksumType: checksum?.type,
  };
}

export const UPLOAD_ACTIONS: S3Actions = {
  /** All parts are encrypted under the data key that is created here. */
  CreateMultipartUpload: action(
    'POST object?uploads',
    [CHECKSUM_ALGORITHM, CHECKSUM_TYPE, ...NEW_OBJECT],
    async (s3, request) => {
      const { caller } = request;
      const checksum = readChecksumKind(request);
      const attributes = readAttributes(request);
      const { target, choice } = await beginWrite(s3, request, { attributes, creates: false });
      const { dataKey, encryption } = await s3.dataKeys.create({ ...target, caller }, choice);
      dataKey[Symbol.dispose]();
      const keyArn = encryption.type === 'SSE-KMS' ? encryption.keyArn : undefined;
      const UploadId = await s3.uploads.create(target, {
        initiatedAt: currentSecond(s3),
        initiator: caller.principal.arn,
        encryption,
        checksum,
        conditions: describeWriteEncryption(request, keyArn),
        replaces: (await s3.versions.find(target))?.content?.id ?? '',
        ...attributes,
      });
      const result = { Bucket: target.bucket.name, Key: target.key, UploadId };
      const kind = { [CHECKSUM_ALGORITHM]: checksum?.algorithm, [CHECKSUM_TYPE]: checksum?.type };
      return {
        headers: { ...describeChoice(target, choice, encryption), ...kind },
        body: formatResult('InitiateMultipartUploadResult', result),
      };
    },
  ),
  AbortMultipartUpload: action('DELETE object?uploadId', [], async (s3, request) => {
    const { upload } = await findAbortable(s3, request);
    await s3.uploads.abort(upload);
    await removeParts(s3, upload);
    return NO_CONTENT;
  }),
  ListParts: action(
    'GET object?uploadId',
    [...query('max-parts', 'part-number-marker'), ...CUSTOMER_KEY_HEADERS],
    async (s3, request) => {
      const count = (name: string): number | undefined =>
        parseCount(name, request.query.get(name) || undefined);
      const MaxParts = Math.min(count('max-parts') ?? Infinity, LIMITS.s3_page_max);
      const PartNumberMarker = count('part-number-marker') ?? 0;
      const found = await findUpload(s3, request, (target) =>
        authorize(s3, request, { action: 'ListMultipartUploadParts', ...target }),
      );
      const { target, upload } = found;
      const algorithm = upload.checksum?.algorithm;
      using dataKey = await openUploadKey(s3, request, found, {
        isNeeded: algorithm !== undefined,
      });
      const parts: Part[] = [];
      const after = Math.min(PartNumberMarker, LIMITS.s3_parts_max);
      for await (const part of s3.uploads.parts(upload, after))
        if (parts.push(part) > MaxParts) break;
      const Part = parts.slice(0, MaxParts).map(({ number, modifiedAt, etag, size, checksums }) => {
        const sealed = algorithm && checksums[algorithm];
        const checksum = dataKey && sealed && { algorithm, digest: openDigest(dataKey, sealed) };
        const fields = { LastModified: new Date(modifiedAt), ETag: quote(etag), Size: size };
        return { PartNumber: number, ...fields, ...checksumFields(checksum) };
      });
      const result = {
        Bucket: target.bucket.name,
        Key: target.key,
        ...describeUpload(target.bucket, upload),
        PartNumberMarker,
        NextPartNumberMarker: Part.at(-1)?.PartNumber ?? 0,
        MaxParts,
        IsTruncated: parts.length > MaxParts,
        Part,
      };
      return { body: formatResult('ListPartsResult', result) };
    },
  ),
  ListMultipartUploads: action(
    'GET bucket?uploads',
    [...query('key-marker', 'max-uploads', 'upload-id-marker', ...LIST_PARAMETERS)],
    async (s3, request) => {
      const { query } = request;
      const listing = new Listing(request, {
        marker: query.get('key-marker'),
        size: 'max-uploads',
      });
      const afterId = query.get('upload-id-marker')?.slice(0, 64) || undefined;
      const bucket = await accessBucket(s3, request, 'ListBucketMultipartUploads');
      const page = await s3.uploads.list(bucket.name, listing.query, afterId);
      const result = {
        Bucket: bucket.name,
        KeyMarker: listing.encode(listing.query.marker),
        UploadIdMarker: afterId ?? '',
        NextKeyMarker: listing.encode(page.next?.marker ?? page.items.at(-1)?.key ?? ''),
        NextUploadIdMarker: (page.next ? page.next.item : page.items.at(-1))?.id ?? '',
        MaxUploads: listing.max,
        Upload: page.items.map((upload) => ({
          Key: listing.encode(upload.key),
          Initiated: new Date(upload.initiatedAt),
          ...describeUpload(bucket, upload),
        })),
        ...listing.formatPage(page),
      };
      return { body: formatResult('ListMultipartUploadsResult', result) };
    },
  ),
};
