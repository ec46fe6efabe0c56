import type { CommitPart } from '../../../core/commit.js';
import { LIMITS } from '../../../core/limits.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import { formatArn } from '../../../core/arn.js';
import { retryOnConflict } from '../../../store/change.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { scan } from '../../../store/scan.js';
import { decodeValue } from '../../../store/value.js';
import { S3Error, s3Error } from '../errors.js';
import { decodeOnce, put, remove, unchanged, type RecordStore } from './record-store.js';
import { BUCKET_VERSION, bucketSchema, type BucketRecord } from './schemas.js';

export interface Bucket extends BucketRecord {
  readonly name: string;
  readonly modRevision: number;
}

/** The region of buckets without a location constraint. Its endpoint creates them in any region. */
export const FIRST_REGION = 'us-east-1';

export const bucketArn = (name: string): string => formatArn('s3', '', '', name);
export const objectArn = (bucket: string, key: string): string => `${bucketArn(bucket)}/${key}`;

const NAME = /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;
/** S3 user guide, "General purpose bucket naming rules" */
const RESERVED = [
  /\.\.|\.-|-\.|^\d+(?:\.\d+){3}$/,
  /^(?:xn--|sthree-)|(?:-s3alias|--(?:ol|x|table)-s3|\.mrap)$/,
];

export const isBucketName = (name: string): boolean =>
  NAME.test(name) && !RESERVED.some((pattern) => pattern.test(name));

export const DEFAULT_ENCRYPTION: BucketRecord['encryption'] = {
  algorithm: 'AES256',
  bucketKey: false,
  blocksCustomerKeys: true,
};

/** The settings of a new bucket on AWS. */
export const NEW_BUCKET = {
  encryption: DEFAULT_ENCRYPTION,
  tags: [],
  publicAccessBlock: {
    BlockPublicAcls: true,
    IgnorePublicAcls: true,
    BlockPublicPolicy: true,
    RestrictPublicBuckets: true,
  },
  ownership: 'BucketOwnerEnforced',
} as const satisfies Partial<BucketRecord>;

const decodeBucket = decodeOnce(({ key, value, modRevision }): Bucket => {
  const name = key.slice(KEYSPACE.s3Buckets.length);
  return { ...decodeValue(value, bucketSchema), name, modRevision };
});

function rewrite({ name, modRevision, ...record }: Bucket): CommitPart {
  const key = KEYSPACE.s3Bucket(name);
  return { compares: [{ key, modRevision }], writes: [put(key, record, BUCKET_VERSION)] };
}

/** The part of a commit that adds something to a bucket. It makes a concurrent deletion fail. */
export function useBucket(bucket: Bucket): CommitPart {
  if (bucket.isDeleting) return rewrite({ ...bucket, isDeleting: undefined });
  return { compares: [unchanged(KEYSPACE.s3Bucket(bucket.name), bucket)], writes: [] };
}

/** Counting for every new bucket would take minutes for a large seed. */
const RECOUNT_INTERVAL = 100;

export class BucketRecords {
  readonly #store: RecordStore;
  readonly #turns = new KeyedQueue();
  /** the buckets that may be created before they are counted again */
  #room = 0;

  constructor(store: RecordStore) {
    this.#store = store;
  }

  async find(name: string): Promise<Bucket | undefined> {
    const entry = NAME.test(name) ? await this.#store.get(KEYSPACE.s3Bucket(name)) : undefined;
    return entry && decodeBucket(entry);
  }

  /** The buckets of all accounts, by name. */
  async *list({ after = '' } = {}): AsyncGenerator<Bucket> {
    const entries = scan(this.#store, KEYSPACE.s3Buckets, KEYSPACE.s3Bucket(after));
    for await (const entry of entries) yield decodeBucket(entry);
  }

  /**
   * Creates a bucket, unless the name is taken. Creations take turns, so that the limit holds.
   * @returns the bucket that has the name already
   * @throws TooManyBuckets
   */
  create(name: string, record: BucketRecord): Promise<Bucket | undefined> {
    const key = KEYSPACE.s3Bucket(name);
    const attempt = async (): Promise<Bucket | undefined> => {
      const existing = await this.find(name);
      if (existing) return existing;
      await this.#requireRoom();
      await this.#store.commit({
        compares: [unchanged(key)],
        writes: [put(key, record, BUCKET_VERSION)],
      });
      return undefined;
    };
    return this.#turns.run('', () => retryOnConflict(attempt));
  }

  /**
   * Runs a change that depends on the bucket's record, and repeats it after a conflict.
   * @throws NoSuchBucket if the bucket was deleted, even if another one has its name now
   */
  retrying<T>(known: Bucket, change: (bucket: Bucket) => Promise<T>): Promise<T> {
    let bucket = known;
    const reload = async (): Promise<void> => {
      const found = await this.find(known.name);
      if (found?.createdAt === known.createdAt && found.account === known.account) bucket = found;
      else throw s3Error('NoSuchBucket', { BucketName: known.name });
    };
    return retryOnConflict(() => change(bucket), reload);
  }

  /** @param change returns the fields to replace */
  async update(known: Bucket, change: (bucket: Bucket) => Partial<BucketRecord>): Promise<void> {
    const commit = (bucket: Bucket): Promise<number> =>
      this.#store.commit(rewrite({ ...bucket, ...change(bucket) }));
    await this.#turns.run(known.name, () => this.retrying(known, commit));
  }

  /**
   * A commit cannot require a range to be empty. The bucket is therefore marked first, and is
   * deleted only if no write has cleared the mark since.
   * @param abortUploads removes the bucket's multipart uploads
   * @throws BucketNotEmpty
   */
  async delete(known: Bucket, abortUploads: () => Promise<void>): Promise<void> {
    const key = KEYSPACE.s3Bucket(known.name);
    const attempt = async (bucket: Bucket): Promise<void> => {
      const modRevision = await this.#store.commit(rewrite({ ...bucket, isDeleting: true }));
      await this.#requireEmpty(bucket);
      await abortUploads();
      await this.#store.commit({ compares: [{ key, modRevision }], writes: [remove(key)] });
    };
    await this.#turns.run(known.name, () => this.retrying(known, attempt));
  }

  async #requireEmpty({ name, versioning }: Bucket): Promise<void> {
    const { entries } = await this.#store.range(KEYSPACE.s3Versions(name), { limit: 1 });
    if (entries.length === 0) return;
    const { message } = s3Error('BucketNotEmpty');
    const advice = versioning ? '. You must delete all versions in the bucket.' : '';
    throw new S3Error('BucketNotEmpty', message + advice, { details: { BucketName: name } });
  }

  async #requireRoom(): Promise<void> {
    if (this.#room === 0) {
      let count = 0;
      for await (const _ of scan(this.#store, KEYSPACE.s3Buckets)) count += 1;
      if (count >= LIMITS.s3_buckets_max) throw s3Error('TooManyBuckets');
      this.#room = Math.min(LIMITS.s3_buckets_max - count, RECOUNT_INTERVAL);
    }
    this.#room -= 1;
  }
}
