import { isRegion } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { accountId, looseFlag, strictObject } from '../../protocol/file-schemas.js';
import { toKeyReference } from '../../protocol/keyspan/key-actions.js';
import {
  list,
  optional,
  orElse,
  SchemaError,
  text,
  type Infer,
  type Schema,
} from '../../protocol/schema.js';
import { normalizePolicy, readBucketPolicy } from '../../aws/s3/access/bucket-policy.js';
import { isPublic } from '../../aws/s3/access/public-policy.js';
import { S3Error } from '../../aws/s3/errors.js';
import { requireValidTags } from '../../aws/s3/formats/tags.js';
import { isBucketName, NEW_BUCKET, type BucketRecords } from '../../aws/s3/records/buckets.js';
import type { BucketRecord } from '../../aws/s3/records/schemas.js';
import { checked, policy, tags } from './seed-schemas.js';

const fields = strictObject({
  name: checked(isBucketName, 'a valid bucket name'),
  account: optional(accountId),
  region: optional(checked(isRegion, 'a region')),
  /** makes SSE-KMS with this key the default: an id, an alias or an ARN */
  kmsKey: optional((value) => toKeyReference(text({ max: 2_048 })(value))),
  bucketKey: orElse(looseFlag, false),
  allowSseC: orElse(looseFlag, false),
  versioning: orElse(looseFlag, false),
  policy: optional(policy(() => undefined)),
  tags: orElse(tags, []),
});
export type SeededBucket = Infer<typeof fields>;

const bucketSchema: Schema<SeededBucket> = (value) => {
  const bucket = fields(value);
  within('tags', () => requireValidTags(bucket.tags, 'Bucket'));
  within('policy', () => bucket.policy && readBucketPolicy(bucket.policy.trim(), bucket.name));
  return bucket;
};

function within(field: string, check: () => unknown): void {
  try {
    check();
  } catch (error) {
    throw error instanceof S3Error ? new SchemaError(error.message, [field]) : error;
  }
}

export const readBuckets: Schema<readonly SeededBucket[]> = (value) => {
  const buckets = list(bucketSchema, { max: LIMITS.s3_buckets_max })(value);
  const names = buckets.map(({ name }) => name);
  const again = names.findIndex((name, at) => names.indexOf(name) < at);
  if (again < 0) return buckets;
  throw new SchemaError('is also the name of an earlier bucket', [String(again), 'name']);
};

/**
 * Creates the buckets that are missing, and leaves existing ones unchanged.
 * @throws KeyspanError KeyspanConfig if another account has one of the names
 */
export async function seedBuckets(
  records: BucketRecords,
  buckets: readonly SeededBucket[],
  usual: Pick<BucketRecord, 'account' | 'region' | 'createdAt'>,
): Promise<void> {
  for (const [at, bucket] of buckets.entries()) {
    const record = toRecord(bucket, usual);
    const { account } = (await records.create(bucket.name, record)) ?? record;
    if (account === record.account) continue;
    const reason = `the account ${account} has a bucket with this name`;
    throw new KeyspanError('KeyspanConfig', `The seed cannot be used: buckets[${at}]: ${reason}.`);
  }
}

function toRecord(
  bucket: SeededBucket,
  usual: Pick<BucketRecord, 'account' | 'region' | 'createdAt'>,
): BucketRecord {
  const { name, account = usual.account, region = usual.region, kmsKey: keyId, bucketKey } = bucket;
  const policy = bucket.policy && normalizePolicy(bucket.policy);
  const algorithm = keyId === undefined ? 'AES256' : 'aws:kms';
  return {
    ...NEW_BUCKET,
    account,
    region,
    createdAt: usual.createdAt,
    versioning: bucket.versioning ? 'Enabled' : undefined,
    encryption: { algorithm, keyId, bucketKey, blocksCustomerKeys: !bucket.allowSseC },
    policy,
    tags: bucket.tags,
    // a seed that asks for a public policy gets it
    ...(policy && isPublic(readBucketPolicy(policy, name)) && { publicAccessBlock: undefined }),
  };
}
