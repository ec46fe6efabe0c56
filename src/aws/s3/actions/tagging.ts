import type { Tag } from '../../../auth/policies/action-conditions.js';
import { action, BODY_PARTS, VERSION, type S3Actions } from '../action.js';
import { describeRequestTags, describeTagChange } from '../access/conditions.js';
import type { S3Context } from '../context.js';
import { S3Error, s3Error } from '../errors.js';
import { readXmlBody } from '../formats/stated-checksums.js';
import { formatTagSet, readTagSet, requireValidTags } from '../formats/tags.js';
import { formatResult } from '../formats/xml-writer.js';
import type { Bucket } from '../records/buckets.js';
import { NO_CONTENT, type ResponseHeaders, type S3Request } from '../request.js';
import { setting } from './bucket-settings.js';
import {
  accessBucket,
  accessObject,
  openBucket,
  versionHeader,
  type FoundObject,
} from './lookup.js';

const readTagging = async (request: S3Request, of: 'Object' | 'Bucket'): Promise<readonly Tag[]> =>
  readTagSet((await readXmlBody(request, 'Tagging')).only('TagSet').require('TagSet'), of);

const formatTagging = (tags: readonly Tag[]): string =>
  formatResult('Tagging', { TagSet: formatTagSet(tags) });

/** If the object was replaced meanwhile, the tags count as set just before that. */
async function replaceTags(
  s3: S3Context,
  found: FoundObject,
  tags: readonly Tag[],
): Promise<ResponseHeaders> {
  await s3.versions.update(found, found.version, { tags });
  return versionHeader(found);
}

const HOW_TO_DELETE = 'To delete tags from this bucket, initiate an UntagResource request.';
const HOW_TO_ADD = 'To add tags to this bucket, initiate a TagResource request.';

/** The older operations bypass the conditions on tags, so a bucket with ABAC refuses them. */
function setAllTags({ hasAbac }: Bucket, tags: readonly Tag[], advice: string) {
  if (!hasAbac) return { tags };
  const why = 'This S3 general purpose bucket has attribute-based access control (ABAC) enabled.';
  throw new S3Error('BadRequest', `${why} ${advice}`);
}

/** Terraform manages a bucket's tags through three operations of S3 Control. */
const CONTROL_NAMESPACE = 'http://awss3control.amazonaws.com/doc/2018-08-20/';

export const TAGGING_ACTIONS: S3Actions = {
  PutBucketTagging: action('PUT bucket?tagging', BODY_PARTS, async (s3, request) => {
    const bucket = await accessBucket(s3, request, 'PutBucketTagging');
    const tags = await readTagging(request, 'Bucket');
    await s3.buckets.update(bucket, (now) =>
      setAllTags(now, tags, `${HOW_TO_ADD} ${HOW_TO_DELETE}`),
    );
    return NO_CONTENT;
  }),
  GetBucketTagging: action('GET bucket?tagging', [], async (s3, request) => {
    const { name, tags } = await accessBucket(s3, request, 'GetBucketTagging');
    if (tags.length === 0) throw s3Error('NoSuchTagSet', { BucketName: name });
    return { body: formatTagging(tags) };
  }),
  DeleteBucketTagging: action('DELETE bucket?tagging', [], async (s3, request) => {
    const bucket = await accessBucket(s3, request, 'PutBucketTagging');
    await s3.buckets.update(bucket, (now) => setAllTags(now, [], HOW_TO_DELETE));
    return NO_CONTENT;
  }),
  PutBucketAbac: action(
    'PUT bucket?abac',
    BODY_PARTS,
    setting('PutBucketAbac', 'AbacStatus', (root) => ({
      hasAbac: root.only('Status').require('Status').choice('Enabled', 'Disabled') === 'Enabled',
    })),
  ),
  GetBucketAbac: action('GET bucket?abac', [], async (s3, request) => {
    const { hasAbac } = await accessBucket(s3, request, 'GetBucketAbac');
    return { body: formatResult('AbacStatus', { Status: hasAbac ? 'Enabled' : 'Disabled' }) };
  }),
  TagResource: action('POST control', ['x-amz-account-id', ...BODY_PARTS], async (s3, request) => {
    await openBucket(s3, request);
    const root = await readXmlBody(request, 'TagResourceRequest');
    const added = readTagSet(root.only('Tags').require('Tags'), 'Bucket');
    const conditions = describeTagChange({ requestTags: added });
    const bucket = await accessBucket(s3, request, 'TagResource', conditions);
    await s3.buckets.update(bucket, ({ tags }) => {
      const kept = tags.filter(({ key }) => !added.some((tag) => tag.key === key));
      return { tags: requireValidTags([...kept, ...added], 'Bucket') };
    });
    return NO_CONTENT;
  }),
  ListTagsForResource: action('GET control', ['x-amz-account-id'], async (s3, request) => {
    const { tags } = await accessBucket(s3, request, 'ListTagsForResource');
    const result = { Tags: formatTagSet(tags) };
    return { body: formatResult('ListTagsForResourceResult', result, CONTROL_NAMESPACE) };
  }),
  UntagResource: action('DELETE control', ['x-amz-account-id', '?tagKeys'], async (s3, request) => {
    const removed = request.query.getAll('tagKeys');
    const conditions = describeTagChange({ untagged: removed });
    const bucket = await accessBucket(s3, request, 'UntagResource', conditions);
    await s3.buckets.update(bucket, ({ tags }) => ({
      tags: tags.filter(({ key }) => !removed.includes(key)),
    }));
    return NO_CONTENT;
  }),
  PutObjectTagging: action('PUT object?tagging', [VERSION, ...BODY_PARTS], async (s3, request) => {
    await openBucket(s3, request);
    const tags = await readTagging(request, 'Object');
    const conditions = describeRequestTags(tags);
    const found = await accessObject(s3, request, { action: 'PutObjectTagging', conditions });
    return { headers: await replaceTags(s3, found, tags) };
  }),
  GetObjectTagging: action('GET object?tagging', [VERSION], async (s3, request) => {
    const found = await accessObject(s3, request, { action: 'GetObjectTagging' });
    return { headers: versionHeader(found), body: formatTagging(found.content.tags) };
  }),
  DeleteObjectTagging: action('DELETE object?tagging', [VERSION], async (s3, request) => {
    const found = await accessObject(s3, request, { action: 'DeleteObjectTagging' });
    return { ...NO_CONTENT, headers: await replaceTags(s3, found, []) };
  }),
};
