import { LIMITS } from '../../core/limits.js';
import { action, returns } from '../action.js';
import { int, object, orElse, text } from '../schema.js';
import { listOrder } from '../keyspan/key-actions.js';

/** The console's views of S3. They evaluate no policy, and reveal neither data nor keys. */
const bucket = text({ max: 63 });
const name = text({ min: 0, max: LIMITS.s3_key_max_bytes });

export const OBJECT_VIEWS = {
  BucketList: action(object({}), returns<{ readonly buckets: readonly string[] }>()),
  /**
   * The latest versions. Too many to sort are listed by name and without the filter, and then
   * `after` is the previous page's `next`.
   */
  ObjectList: action(
    object({
      bucket,
      prefix: orElse(name, ''),
      /** words of the name, the kind of encryption, or the key's ARN or aliases */
      filter: orElse(name, ''),
      order: listOrder('name', 'encryption', 'kmsKey', 'size', 'written'),
      after: orElse(name, ''),
      limit: int({ min: 1, max: LIMITS.s3_page_max }),
    }),
    returns<{
      readonly objects: readonly ObjectSummary[];
      /** the number of matches; absent if there are too many objects to sort */
      readonly total?: number;
      readonly next?: string | undefined;
    }>(),
  ),
  ObjectShow: action(object({ bucket, key: name }), returns<ObjectDetails>()),
};

export interface ObjectSummary {
  readonly key: string;
  readonly size: number;
  readonly modifiedMs: number;
  readonly encryption: 'SSE-S3' | 'SSE-KMS' | 'SSE-C';
  readonly keyArn?: string | undefined;
  readonly keyAliases: readonly string[];
}

export interface ObjectDetails extends ObjectSummary {
  /** absent unless the bucket has had versioning */
  readonly versionId?: string | undefined;
  /** the number of its files, and the path of the first */
  readonly files: number;
  readonly path: string;
  /** the data key as it is stored, in base64 */
  readonly encryptedDataKey: string;
  readonly kms?:
    | {
        readonly context: Readonly<Record<string, string>>;
        /** the version of the KMS key's secret that was used */
        readonly materialId: string | undefined;
        /** as it is stored, in base64; absent without a bucket key */
        readonly encryptedBucketKey: string | undefined;
      }
    | undefined;
}
