import { isRegion } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { accountId, looseFlag, strictObject } from '../../protocol/file-schemas.js';
import { toKeyReference } from '../../protocol/keyspan/key-actions.js';
import {
  list,
  optional,
  SchemaError,
  text,
  type Infer,
  type Schema,
} from '../../protocol/schema.js';
import { readBucketPolicy } from '../../aws/s3/access/bucket-policy.js';
import { S3Error } from '../../aws/s3/errors.js';
import { requireValidTags } from '../../aws/s3/formats/tags.js';
import { isBucketName } from '../../aws/s3/records/buckets.js';
import { checked, policy, tags } from './seed-schemas.js';

const fields = strictObject({
  name: checked(isBucketName, 'a valid bucket name'),
  account: optional(accountId),
  region: optional(checked(isRegion, 'a region')),
  /** makes SSE-KMS with this key the default: an id, an alias or an ARN */
  kmsKey: optional((value) => toKeyReference(text({ max: 2_048 })(value))),
  bucketKey: optional(looseFlag),
  allowSseC: optional(looseFlag),
  versioning: optional(looseFlag),
  policy: optional(policy(() => undefined)),
  tags: optional(tags),
});
export type SeededBucket = Infer<typeof fields>;

const bucketSchema: Schema<SeededBucket> = (value) => {
  const bucket = fields(value);
  within('tags', () => requireValidTags(bucket.tags ?? [], 'Bucket'));
  within('policy', () => bucket.policy && readBucketPolicy(bucket.policy.trim(), bucket.name));
  return bucket;
};

function within(field: string, check: () => unknown): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof S3Error)) throw error;
    throw new SchemaError(error.options.reason ?? error.message, [field]);
  }
}

export const readBuckets: Schema<readonly SeededBucket[]> = (value) => {
  const buckets = list(bucketSchema, { max: LIMITS.s3_buckets_max })(value);
  const names = buckets.map(({ name }) => name);
  const again = names.findIndex((name, at) => names.indexOf(name) < at);
  if (again < 0) return buckets;
  throw new SchemaError('is also the name of an earlier bucket', [String(again), 'name']);
};
