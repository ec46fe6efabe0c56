// S3's stored records (src/aws/s3/DESIGN.md, "Records"). Times are simulated milliseconds.
import { LIMITS } from '../../../core/limits.js';
import {
  bytes,
  flag,
  int,
  list,
  mapOf,
  number,
  object,
  oneOf,
  optional,
  text,
  tuple,
  type Infer,
  type Schema,
} from '../../../protocol/schema.js';
import { seedMemorySchema } from '../../../protocol/seed-rule.js';
import { principalIdsSchema } from '../../../auth/policies/principal-ids.js';
import { ALGORITHMS, CHECKSUM_TYPES } from '../formats/checksums.js';

const v = oneOf(1);
const string = text({ min: 0, max: LIMITS.store_value_max_bytes });
const blob = bytes({ max: LIMITS.store_value_max_bytes });
const count = int({ min: 0 });
const pairs = list(tuple(string, string), { max: LIMITS.aws_header_max_bytes });
const tags = list(object({ key: string, value: string }), { max: LIMITS.s3_bucket_tags_max });
const checksumKind = { algorithm: oneOf(...ALGORITHMS), type: oneOf(...CHECKSUM_TYPES) };

type Fields<S> = Omit<Infer<S>, 'v'>;

export const OWNERSHIPS = ['BucketOwnerEnforced', 'BucketOwnerPreferred', 'ObjectWriter'] as const;

const bucketFields = {
  account: string,
  region: string,
  createdAt: number,
  /** absent until it is first enabled or suspended */
  versioning: optional(oneOf('Enabled', 'Suspended')),
  encryption: object({
    algorithm: oneOf('AES256', 'aws:kms'),
    keyId: optional(string),
    bucketKey: flag,
    blocksCustomerKeys: flag,
  }),
  policy: optional(string),
  tags,
  publicAccessBlock: optional(
    object({
      BlockPublicAcls: flag,
      IgnorePublicAcls: flag,
      BlockPublicPolicy: flag,
      RestrictPublicBuckets: flag,
    }),
  ),
  /** DeleteBucket is checking that the bucket is empty; any write to the bucket clears this */
  isDeleting: optional(flag),
};

export const BUCKET_VERSION = 5;
const currentBucket = object({
  // version 4 lacks only `seeded`, version 3 also `principalIds`, and version 2 also `hasAbac`
  v: oneOf(2, 3, 4, BUCKET_VERSION),
  ...bucketFields,
  principalIds: principalIdsSchema,
  /** what a seed last gave; absent if that is not known */
  seeded: optional(seedMemorySchema),
  /** whether `encryption` was chosen, even if it equals the default */
  isEncryptionSet: optional(flag),
  ownership: optional(oneOf(...OWNERSHIPS)),
  /** whether policies see the bucket's tags (attribute-based access control) */
  hasAbac: optional(flag),
  /** Settings that have no effect are kept as the XML that is returned. */
  lifecycle: optional(object({ document: string, minimumSize: string })),
  cors: optional(string),
  logging: optional(string),
});
export type BucketRecord = Fields<typeof currentBucket>;

const firstBucket = object({ v, ...bucketFields, hasOwnershipControls: flag });

export const bucketSchema: Schema<BucketRecord> = (value) => {
  if ((value as { v?: unknown } | null)?.v !== 1) return currentBucket(value);
  const { hasOwnershipControls, ...bucket } = firstBucket(value);
  const { algorithm, bucketKey, blocksCustomerKeys } = bucket.encryption;
  return {
    ...bucket,
    isEncryptionSet: algorithm !== 'AES256' || bucketKey || !blocksCustomerKeys,
    ownership: hasOwnershipControls ? 'BucketOwnerEnforced' : undefined,
  };
};

/** How an object's data key is encrypted. */
const ENCRYPTIONS = {
  /** under the installation key */
  'SSE-S3': object({ type: oneOf('SSE-S3'), wrapped: blob }),
  'SSE-KMS': object({
    type: oneOf('SSE-KMS'),
    keyArn: string,
    /** the caller's pairs, without `aws:s3:arn` */
    context: pairs,
    /** KMS's ciphertext of the data key, or of the bucket key if there is `wrapped` */
    ciphertext: blob,
    /** the data key under the bucket key */
    wrapped: optional(blob),
  }),
  'SSE-C': object({ type: oneOf('SSE-C'), salt: blob, keyHmac: blob, wrapped: blob }),
};
export type Encryption = Infer<(typeof ENCRYPTIONS)[keyof typeof ENCRYPTIONS]>;
export type KmsEncryption = Extract<Encryption, { type: 'SSE-KMS' }>;

const encryption: Schema<Encryption> = (value) => {
  const type = oneOf('SSE-S3', 'SSE-KMS', 'SSE-C')((value as Partial<Encryption> | null)?.type);
  return ENCRYPTIONS[type](value);
};

/** What a client chooses when it begins to write an object. */
const attributes = { metadata: pairs, tags, storageClass: string };
export type Attributes = Infer<ReturnType<typeof object<typeof attributes>>>;

const content = object({
  /** the name of its one file, or the id of its multipart upload */
  id: string,
  /** the number of parts, if it has a manifest */
  parts: optional(count),
  size: count,
  etag: string,
  encryption,
  /** the digest is encrypted under the data key */
  checksum: optional(object({ ...checksumKind, sealed: blob })),
  ...attributes,
});
export type Content = Infer<typeof content>;

export const versionSchema = object({
  v,
  /** `null` if versioning was not enabled when it was written */
  id: string,
  /** higher in newer versions of a key */
  sequence: count,
  modifiedAt: number,
  /** absent in a delete marker */
  content: optional(content),
  /** in the latest version: the sequence of the older version `null`, if there is one */
  nullSequence: optional(count),
});
export type Version = Fields<typeof versionSchema>;

export const manifestSchema = object({
  v,
  /** the name and size of each part's file, packed */
  parts: blob,
  /** the parts' digests for a composite checksum, joined and encrypted under the data key */
  checksums: optional(blob),
});

export const UPLOAD_VERSION = 2;
export const uploadSchema = object({
  v: oneOf(1, UPLOAD_VERSION),
  initiatedAt: number,
  /** an ARN */
  initiator: string,
  encryption,
  checksum: optional(object(checksumKind)),
  /** the condition keys of the first request, which policies also apply to the later ones */
  conditions: pairs,
  /** the id of the key's content when the upload began, or empty; unknown in version 1 */
  replaces: optional(string),
  ...attributes,
});
export type UploadRecord = Fields<typeof uploadSchema>;

export const partSchema = object({
  v,
  file: string,
  size: count,
  etag: string,
  modifiedAt: number,
  /** by algorithm; each is encrypted under the data key */
  checksums: mapOf(blob),
});
export type PartRecord = Fields<typeof partSchema>;
