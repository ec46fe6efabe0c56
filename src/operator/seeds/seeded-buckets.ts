// Creates the buckets of a seed, and makes existing ones follow it.
import { isDeepStrictEqual } from 'node:util';
import { LIMITS } from '../../core/limits.js';
import {
  cannotFollow,
  changeTag,
  DEFAULT,
  digestPolicy,
  followSeed,
  isLayerMode,
  listTagValues,
  listReplacedLabels,
  presentIf,
  rememberFollowed,
  rememberUnrecorded,
  replacesPolicy,
  toMemory,
  toValues,
  type SeedChange,
  type SeedMode,
  type SeedReport,
  type SeedValues,
  type UnrecordedChoice,
} from '../../protocol/seed-rule.js';
import { bindPrincipals, listPrincipals } from '../../auth/policies/principal-ids.js';
import {
  nameRebinding,
  rebindPrincipals,
  type ListedPrincipals,
} from '../../auth/policies/seed-binding.js';
import { normalizePolicy, readBucketPolicy } from '../../aws/s3/access/bucket-policy.js';
import { isPublic } from '../../aws/s3/access/public-policy.js';
import type { S3Context } from '../../aws/s3/context.js';
import { NEW_BUCKET, type Bucket } from '../../aws/s3/records/buckets.js';
import type { BucketRecord } from '../../aws/s3/records/schemas.js';
import type { SeededBucket } from './bucket-schema.js';
import type { AccountRegion } from './foreign-resources.js';

export interface BucketTarget {
  readonly s3: Pick<S3Context, 'buckets' | 'identities' | 'simulated'>;
  /** for a bucket that names no account or region */
  readonly usual: AccountRegion;
  readonly listed: ListedPrincipals;
  readonly unrecorded: UnrecordedChoice | undefined;
  readonly mode: SeedMode | undefined;
}

/** @throws KeyspanError KeyspanConfig if the bucket cannot follow the seed */
export async function checkBucket(target: BucketTarget, given: SeededBucket): Promise<void> {
  const bucket = await target.s3.buckets.find(given.name);
  if (bucket) followBucket(target, bucket, given);
}

/**
 * @returns nothing for a new bucket
 * @throws the errors of `checkBucket`; TooManyBuckets
 */
export async function seedBucket(target: BucketTarget, given: SeededBucket): Promise<SeedReport[]> {
  const { buckets } = target.s3;
  const record = toRecord(target, given);
  const seeded = toMemory(listWanted(given, record));
  const existing = await buckets.create(given.name, { ...record, seeded });
  if (!existing) return [];
  let followed = followBucket(target, existing, given);
  if (!isDeepStrictEqual(followed.record, existing)) {
    await buckets.update(existing, (bucket) => {
      followed = followBucket(target, bucket, given);
      return followed.record;
    });
  }
  return [followed.report];
}

/** The record that a new bucket gets. */
function toRecord({ s3, usual }: BucketTarget, bucket: SeededBucket): BucketRecord {
  const { name, account = usual.account, region = usual.region, kmsKey: keyId } = bucket;
  const { bucketKey = false } = bucket;
  const policy = bucket.policy && normalizePolicy(bucket.policy);
  const document = policy === undefined ? undefined : readBucketPolicy(policy, name);
  const algorithm = keyId === undefined ? 'AES256' : 'aws:kms';
  return {
    ...NEW_BUCKET,
    account,
    region,
    createdAt: s3.simulated(),
    versioning: bucket.versioning ? 'Enabled' : undefined,
    encryption: { algorithm, keyId, bucketKey, blocksCustomerKeys: !bucket.allowSseC },
    policy,
    principalIds: document && bindPrincipals(s3.identities, listPrincipals(document)),
    tags: bucket.tags ?? [],
    // a seed that asks for a public policy gets it
    ...(document && isPublic(document) && { publicAccessBlock: undefined }),
  };
}

function listValues(name: string, bucket: BucketRecord): SeedValues {
  const { encryption, versioning, policy, publicAccessBlock, tags } = bucket;
  const isOpen = !publicAccessBlock && !!policy && isPublic(readBucketPolicy(policy, name));
  return toValues([
    ['kmsKey', encryption.algorithm === 'aws:kms' ? (encryption.keyId ?? '') : undefined],
    ['bucketKey', presentIf(encryption.bucketKey)],
    ['allowSseC', presentIf(!encryption.blocksCustomerKeys)],
    ['versioning', presentIf(versioning === 'Enabled')],
    ['policy', policy && digestPolicy(policy)],
    ['publicAccess', presentIf(isOpen)],
    ...listTagValues(tags),
  ]);
}

const FLAGS = ['bucketKey', 'allowSseC', 'versioning'] as const;

function listWanted(given: SeededBucket, record: BucketRecord): SeedValues {
  const defaults = FLAGS.filter((flag) => given[flag] === false);
  return new Map([
    ...listValues(given.name, record),
    ...defaults.map((flag) => [flag, DEFAULT] as const),
  ]);
}

/** A policy says whether the bucket is public, so a layer that has one decides that too. */
const listCollections = ({ tags, policy }: SeededBucket): string[] => [
  ...(tags ? ['tags'] : []),
  ...(policy ? ['publicAccess'] : []),
];

/** Block Public Access returns only if the public policy goes. One from the API keeps working. */
function sparePublicAccess(changes: readonly SeedChange[]): readonly SeedChange[] {
  if (changes.some(({ name }) => name === 'policy')) return changes;
  return changes.filter(({ name, step }) => name !== 'publicAccess' || step === 'set');
}

type Changer = (
  bucket: BucketRecord,
  wanted: BucketRecord,
  change: SeedChange,
) => Partial<BucketRecord>;

const CHANGERS: Readonly<Record<string, Changer>> = {
  kmsKey: ({ encryption }, { encryption: { algorithm, keyId } }) => ({
    encryption: { ...encryption, algorithm, keyId },
  }),
  bucketKey: ({ encryption }, { encryption: { bucketKey } }) => ({
    encryption: { ...encryption, bucketKey },
  }),
  allowSseC: ({ encryption }, { encryption: { blocksCustomerKeys } }) => ({
    encryption: { ...encryption, blocksCustomerKeys },
  }),
  // S3 can only suspend versioning
  versioning: (_bucket, { versioning = 'Suspended' }) => ({ versioning }),
  policy: (_bucket, { policy, principalIds }) => ({ policy, principalIds }),
  publicAccess: (_bucket, { publicAccessBlock }) => ({ publicAccessBlock }),
  tags: ({ tags }, wanted, { element }) => ({ tags: changeTag(tags, element, wanted.tags) }),
};

function followBucket(
  target: BucketTarget,
  bucket: Bucket,
  entry: SeededBucket,
): { record: BucketRecord; report: SeedReport } {
  const { name } = bucket;
  const given = toRecord(target, entry);
  for (const field of ['account', 'region'] as const) {
    if (bucket[field] === given[field]) continue;
    throw cannotFollow(field, `The bucket ${name} exists in the ${field} ${bucket[field]}.`);
  }
  const wanted = listWanted(entry, given);
  const current = listValues(name, bucket);
  const memory = bucket.seeded ?? rememberUnrecorded(wanted, current);
  const { unrecorded, mode } = target;
  const layerLists = isLayerMode(mode) ? listCollections(entry) : undefined;
  const isOverride = mode === 'override';
  const comparison = { memory, wanted, current, unrecorded, layerLists, isOverride };
  const following = followSeed(comparison);
  const changes = sparePublicAccess(following.changes);
  let record: BucketRecord = { ...bucket, seeded: rememberFollowed(comparison, following) };
  for (const change of changes) {
    record = { ...record, ...CHANGERS[change.field]?.(record, given, change) };
  }
  const max = LIMITS.s3_bucket_tags_max;
  if (record.tags.length > max) {
    throw cannotFollow('tags', `The bucket ${name} would have more than ${max} tags.`);
  }
  const changed = changes.map((change) => change.name);
  const isAsGiven = wanted.get('policy') === current.get('policy');
  const principalIds = isAsGiven ? rebindPolicy(target, bucket) : undefined;
  if (principalIds) {
    record = { ...record, principalIds };
    changed.push(nameRebinding('policy'));
  }
  const { undecided } = following;
  const isReplaced = replacesPolicy(comparison, following);
  const replacedPolicies = isReplaced ? [`the policy of the bucket ${name}`] : [];
  const replacedLabels = listReplacedLabels(comparison, following);
  const report = { entry: `bucket/${name}`, changed, undecided, replacedPolicies, replacedLabels };
  return { record, report };
}

function rebindPolicy(
  { s3, listed }: BucketTarget,
  { name, policy, principalIds }: Bucket,
): BucketRecord['principalIds'] {
  const names = policy === undefined ? [] : listPrincipals(readBucketPolicy(policy, name));
  return rebindPrincipals(s3.identities, listed, { names, principalIds });
}
