// S3's condition keys (Service Authorization Reference), in lower case.
import {
  getActionConditions,
  type ActionAttributes,
  type Conditions,
  type Tag,
} from '../../../auth/policies/action-conditions.js';
import { markAsDefault } from '../../../auth/policies/condition.js';
import { TAGS } from '../../../auth/policies/service-authorization.js';
import { SSE } from '../encryption/customer-key.js';
import { KMS_KEY_ID } from '../encryption/encryption-headers.js';
import type { Bucket } from '../records/buckets.js';
import type { S3Caller, S3Request } from '../request.js';

type Pairs = readonly (readonly [key: string, value: string | undefined])[];

export const toConditions = (pairs: Pairs): Conditions =>
  pairs.flatMap(([key, value]) => (value === undefined ? [] : [[key, [value]] as const]));

/** The keys that describe the signature and the connection. */
export function describeCaller({ signature, tlsVersion }: S3Caller): Conditions {
  if (!signature) {
    return toConditions([
      ['aws:principaltype', 'Anonymous'],
      ['s3:tlsversion', tlsVersion],
    ]);
  }
  const { version, isPresigned, ageMs } = signature;
  return toConditions([
    ['s3:authtype', isPresigned ? 'REST-QUERY-STRING' : 'REST-HEADER'],
    ['s3:signatureversion', version === 4 ? 'AWS4-HMAC-SHA256' : 'AWS'],
    ['s3:signatureage', isPresigned ? String(Math.floor(ageMs)) : undefined],
    ['s3:tlsversion', tlsVersion],
  ]);
}

const HEADER_KEYS = [
  'if-match',
  'if-none-match',
  'x-amz-acl',
  'x-amz-bucket-namespace',
  'x-amz-content-sha256',
  'x-amz-copy-source',
  'x-amz-metadata-directive',
  'x-amz-object-annotation-directive',
  'x-amz-object-ownership',
  'x-amz-storage-class',
];
const QUERY_KEYS = ['delimiter', 'max-keys', 'prefix'];

/** The keys that repeat a header or a query parameter. */
export const describeRequest = ({ headers, query }: S3Request): Conditions =>
  toConditions([
    ...HEADER_KEYS.map((name) => [`s3:${name}`, headers.get(name)] as const),
    ...QUERY_KEYS.map((name) => [`s3:${name}`, query.get(name) ?? undefined] as const),
  ]);

const CUSTOMER_ALGORITHM = `${SSE}-customer-algorithm`;

export const KMS_KEY_CONDITION = `s3:${KMS_KEY_ID}`;

/**
 * The keys for encryption. They repeat the headers, except that the KMS key is the one in use.
 * @param keyArn undefined without SSE-KMS
 */
export function describeWriteEncryption(
  { headers }: Pick<S3Request, 'headers'>,
  keyArn: string | undefined,
): [string, string][] {
  const pairs = [SSE, CUSTOMER_ALGORITHM].flatMap((name): [string, string][] => {
    const value = headers.get(name);
    return value === undefined ? [] : [[`s3:${name}`, value]];
  });
  if (keyArn === undefined) return pairs;
  pairs.push([KMS_KEY_CONDITION, keyArn]);
  if (!headers.has(KMS_KEY_ID)) pairs.push([markAsDefault(KMS_KEY_CONDITION), 'true']);
  return pairs;
}

/**
 * The keys for encryption in the later requests of a multipart upload. They are those of its first
 * request, except that each request must state SSE-C itself.
 */
export const describeUploadEncryption = ({ headers }: S3Request, first: Pairs): Conditions =>
  toConditions([
    ...first.filter(([key]) => key !== `s3:${CUSTOMER_ALGORITHM}`),
    [`s3:${CUSTOMER_ALGORITHM}`, headers.get(CUSTOMER_ALGORITHM)],
  ]);

const describeTags = (prefix: string, tags: readonly Tag[]): Conditions =>
  tags.map(({ key, value }) => [prefix + key.toLowerCase(), [value]]);

export const describeExistingTags = (tags: readonly Tag[] = []): Conditions =>
  describeTags('s3:existingobjecttag/', tags);

export const describeRequestTags = (tags: readonly Tag[]): Conditions =>
  tags.length === 0
    ? []
    : [
        ['s3:requestobjecttagkeys', tags.map(({ key }) => key)],
        ...describeTags('s3:requestobjecttag/', tags),
      ];

/** With ABAC, policies see a bucket's tags in requests for the bucket and for its objects. */
export const describeBucketTags = (bucket: Bucket | undefined): Conditions =>
  bucket?.hasAbac
    ? ['aws:resourcetag/', 's3:buckettag/'].flatMap((prefix) => describeTags(prefix, bucket.tags))
    : [];

/** Only CreateBucket, TagResource and UntagResource have aws:RequestTag or aws:TagKeys. */
export const describeTagChange = (
  change: Pick<ActionAttributes, 'requestTags' | 'untagged'>,
): Conditions => getActionConditions({ keys: TAGS }, change);
