import * as settings from './actions/bucket-settings.js';
import * as buckets from './actions/buckets.js';
import { completeMultipartUpload, OBJECT_SIZE } from './actions/complete-upload.js';
import { CHECKSUM_ALGORITHM, copyObject, DIRECTIVES } from './actions/copy-object.js';
import { SOURCE_HEADERS } from './actions/copy-source.js';
import { deleteObject, deleteObjects } from './actions/delete-objects.js';
import { readObject } from './actions/get-object.js';
import * as inert from './actions/inert-settings.js';
import * as lists from './actions/list-objects.js';
import { ATTRIBUTE_HEADERS, getObjectAttributes } from './actions/object-attributes.js';
import * as access from './actions/public-access.js';
import { putObject } from './actions/put-object.js';
import * as tags from './actions/tagging.js';
import { updateObjectEncryption } from './actions/update-encryption.js';
import { uploadPart, uploadPartCopy } from './actions/upload-part.js';
import * as uploads from './actions/uploads.js';
import type { Operation } from './context.js';
import { CUSTOMER_KEY_HEADERS } from './encryption/customer-key.js';
import { ENCRYPTION_HEADERS } from './encryption/encryption-headers.js';
import { OVERRIDES, USER_METADATA } from './formats/metadata.js';
import { COPY_RANGE } from './formats/ranges.js';
import { BODY_HEADERS } from './formats/stated-checksums.js';

/**
 * An operation, with the headers and query parameters that it understands. Others are refused.
 *
 * Its route is the method, what the URL names, the query parameter that selects the operation, and
 * `copy` if the request has a copy source.
 */
export type OperationRow = readonly [route: string, run: Operation, ...accepted: string[]];

/** stands for the body in a row */
export const BODY = 'body';
const body = [BODY, ...BODY_HEADERS];
const query = (...names: readonly string[]): string[] => names.map((name) => `?${name}`);

const VERSION = '?versionId';
const ACL = 'x-amz-acl';
const BYPASS = 'x-amz-bypass-governance-retention';
const CONDITIONAL = ['if-match', 'if-none-match'];
const NEW_OBJECT = [ACL, USER_METADATA, 'x-amz-storage-class', 'x-amz-tagging'].concat(
  ENCRYPTION_HEADERS,
);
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
const LIST = [...query('max-keys', ...lists.LIST_PARAMETERS), lists.OPTIONAL_ATTRIBUTES];
const PART = ['?partNumber', ...CUSTOMER_KEY_HEADERS];

/** Headers that no operation reads, with the values that ask for what Keyspan does anyway. */
export const HARMLESS_VALUES: Readonly<Record<string, readonly string[]>> = {
  'x-amz-bucket-namespace': ['global'],
  'x-amz-bucket-object-lock-enabled': ['false'],
  [BYPASS]: ['false'],
  'x-amz-confirm-remove-self-bucket-access': ['false'],
  // no object has annotations
  'x-amz-object-annotation-directive': ['copy', 'exclude'],
};

export const OPERATIONS: Readonly<Record<string, OperationRow>> = {
  // buckets
  ListBuckets: [
    'GET service',
    buckets.listBuckets,
    ...query('bucket-region', 'continuation-token', 'max-buckets', 'prefix'),
  ],
  CreateBucket: [
    'PUT bucket',
    buckets.createBucket,
    ACL,
    ...body,
    buckets.OBJECT_OWNERSHIP,
    'x-amz-bucket-namespace',
    'x-amz-bucket-object-lock-enabled',
  ],
  HeadBucket: ['HEAD bucket', buckets.headBucket],
  DeleteBucket: ['DELETE bucket', buckets.deleteBucket],
  GetBucketLocation: ['GET bucket?location', buckets.getBucketLocation],

  // their settings
  PutBucketEncryption: ['PUT bucket?encryption', settings.putBucketEncryption, ...body],
  GetBucketEncryption: ['GET bucket?encryption', settings.getBucketEncryption],
  DeleteBucketEncryption: ['DELETE bucket?encryption', settings.deleteBucketEncryption],
  PutBucketPolicy: [
    'PUT bucket?policy',
    settings.putBucketPolicy,
    'x-amz-confirm-remove-self-bucket-access',
    ...body,
  ],
  GetBucketPolicy: ['GET bucket?policy', settings.getBucketPolicy],
  DeleteBucketPolicy: ['DELETE bucket?policy', settings.deleteBucketPolicy],
  PutBucketVersioning: ['PUT bucket?versioning', settings.putBucketVersioning, ...body],
  GetBucketVersioning: ['GET bucket?versioning', settings.getBucketVersioning],
  PutPublicAccessBlock: ['PUT bucket?publicAccessBlock', access.putPublicAccessBlock, ...body],
  GetPublicAccessBlock: ['GET bucket?publicAccessBlock', access.getPublicAccessBlock],
  DeletePublicAccessBlock: ['DELETE bucket?publicAccessBlock', access.deletePublicAccessBlock],
  PutBucketOwnershipControls: [
    'PUT bucket?ownershipControls',
    access.putOwnershipControls,
    ...body,
  ],
  GetBucketOwnershipControls: ['GET bucket?ownershipControls', access.getOwnershipControls],
  DeleteBucketOwnershipControls: [
    'DELETE bucket?ownershipControls',
    access.deleteOwnershipControls,
  ],
  PutBucketLifecycleConfiguration: [
    'PUT bucket?lifecycle',
    inert.putLifecycle,
    inert.MINIMUM_SIZE,
    ...body,
  ],
  GetBucketLifecycleConfiguration: ['GET bucket?lifecycle', inert.getLifecycle],
  DeleteBucketLifecycle: ['DELETE bucket?lifecycle', inert.deleteLifecycle],
  PutBucketCors: ['PUT bucket?cors', inert.putCors, ...body],
  GetBucketCors: ['GET bucket?cors', inert.getCors],
  DeleteBucketCors: ['DELETE bucket?cors', inert.deleteCors],
  PutBucketLogging: ['PUT bucket?logging', inert.putLogging, ...body],
  GetBucketLogging: ['GET bucket?logging', inert.getLogging],
  PutBucketAcl: ['PUT bucket?acl', access.putBucketAcl, ACL, ...body],
  GetBucketAcl: ['GET bucket?acl', access.getBucketAcl],
  PutBucketTagging: ['PUT bucket?tagging', tags.putBucketTagging, ...body],
  GetBucketTagging: ['GET bucket?tagging', tags.getBucketTagging],
  DeleteBucketTagging: ['DELETE bucket?tagging', tags.deleteBucketTagging],
  TagResource: ['POST control', tags.tagResource, 'x-amz-account-id', ...body],
  ListTagsForResource: ['GET control', tags.listTagsForResource, 'x-amz-account-id'],
  UntagResource: ['DELETE control', tags.untagResource, 'x-amz-account-id', '?tagKeys'],

  // listings
  ListObjects: ['GET bucket', lists.listObjects, ...LIST, '?marker'],
  ListObjectsV2: [
    'GET bucket?list-type',
    lists.listObjectsV2,
    ...LIST,
    ...query('continuation-token', 'fetch-owner', 'start-after'),
  ],
  ListObjectVersions: [
    'GET bucket?versions',
    lists.listObjectVersions,
    ...LIST,
    ...query('key-marker', 'version-id-marker'),
  ],

  // objects
  PutObject: ['PUT object', putObject, CHECKSUM_ALGORITHM, ...NEW_OBJECT, ...CONDITIONAL, ...body],
  CopyObject: [
    'PUT object copy',
    copyObject,
    CHECKSUM_ALGORITHM,
    ...NEW_OBJECT,
    ...CONDITIONAL,
    ...SOURCE_HEADERS,
    ...DIRECTIVES,
    'x-amz-object-annotation-directive',
  ],
  GetObject: ['GET object', readObject, ...READ],
  HeadObject: ['HEAD object', readObject, ...READ],
  GetObjectAttributes: [
    'GET object?attributes',
    getObjectAttributes,
    VERSION,
    ...ATTRIBUTE_HEADERS,
    ...CUSTOMER_KEY_HEADERS,
  ],
  UpdateObjectEncryption: ['PUT object?encryption', updateObjectEncryption, VERSION, ...body],
  DeleteObject: ['DELETE object', deleteObject, VERSION, BYPASS, 'if-match'],
  DeleteObjects: ['POST bucket?delete', deleteObjects, BYPASS, ...body],
  PutObjectTagging: ['PUT object?tagging', tags.putObjectTagging, VERSION, ...body],
  GetObjectTagging: ['GET object?tagging', tags.getObjectTagging, VERSION],
  DeleteObjectTagging: ['DELETE object?tagging', tags.deleteObjectTagging, VERSION],
  PutObjectAcl: ['PUT object?acl', access.putObjectAcl, VERSION, ACL, ...body],
  GetObjectAcl: ['GET object?acl', access.getObjectAcl, VERSION],

  // multipart uploads
  CreateMultipartUpload: [
    'POST object?uploads',
    uploads.createMultipartUpload,
    CHECKSUM_ALGORITHM,
    uploads.CHECKSUM_TYPE,
    ...NEW_OBJECT,
  ],
  UploadPart: ['PUT object?uploadId', uploadPart, ...PART, ...body],
  UploadPartCopy: [
    'PUT object?uploadId copy',
    uploadPartCopy,
    COPY_RANGE,
    ...PART,
    ...SOURCE_HEADERS,
  ],
  CompleteMultipartUpload: [
    'POST object?uploadId',
    completeMultipartUpload,
    OBJECT_SIZE,
    uploads.CHECKSUM_TYPE,
    ...CONDITIONAL,
    ...CUSTOMER_KEY_HEADERS,
    ...body,
  ],
  AbortMultipartUpload: ['DELETE object?uploadId', uploads.abortMultipartUpload],
  ListParts: [
    'GET object?uploadId',
    uploads.listParts,
    ...query('max-parts', 'part-number-marker'),
    ...CUSTOMER_KEY_HEADERS,
  ],
  ListMultipartUploads: [
    'GET bucket?uploads',
    uploads.listMultipartUploads,
    ...query('key-marker', 'max-uploads', 'upload-id-marker', ...lists.LIST_PARAMETERS),
  ],
};
