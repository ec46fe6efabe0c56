import { isRegion } from '../../../core/arn.js';
import { LIMITS } from '../../../core/limits.js';
import type { Tag } from '../../../auth/policies/action-conditions.js';
import { action, ACL, BODY_PARTS, query, type S3Actions } from '../action.js';
import { authorize, requireOwnershipPermission } from '../access/authorize.js';
import { describeTagChange, toConditions } from '../access/conditions.js';
import { invalidArgument, S3Error, s3Error, unsupported } from '../errors.js';
import { requirePrivateAcl } from '../formats/metadata.js';
import { readSmallBody } from '../formats/stated-checksums.js';
import { readTagSet } from '../formats/tags.js';
import { parseXml } from '../formats/xml-reader.js';
import { formatResult } from '../formats/xml-writer.js';
import {
  bucketArn,
  FIRST_REGION,
  isBucketName,
  NEW_BUCKET,
  type Bucket,
} from '../records/buckets.js';
import { OWNERSHIPS } from '../records/schemas.js';
import { NO_CONTENT, parseCount, readChoice, type S3Caller, type S3Request } from '../request.js';
import { accessBucket, findBucket, formatOwner } from './lookup.js';
import { noteOwnership } from './public-access.js';
import { abortAllUploads } from './uploads.js';

const OBJECT_OWNERSHIP = 'x-amz-object-ownership';

async function readConfiguration(
  request: S3Request,
): Promise<{ constraint: string | undefined; tags: readonly Tag[] }> {
  const body = await readSmallBody(request);
  if (body.length === 0) return { constraint: undefined, tags: [] };
  const root = parseXml(body, 'CreateBucketConfiguration');
  if (root.find('Location') ?? root.find('Bucket')) throw unsupported('directory buckets');
  const tags = root.only('LocationConstraint', 'Tags').find('Tags');
  const constraint = root.find('LocationConstraint')?.text || undefined;
  return { constraint, tags: tags ? readTagSet(tags, 'Bucket') : [] };
}

function chooseRegion(constraint: string | undefined, caller: S3Caller): string {
  const { region: endpoint = FIRST_REGION, madeUpRegion } = caller;
  // clients repeat their region as the constraint
  if (madeUpRegion !== undefined && (constraint ?? madeUpRegion) === madeUpRegion) return endpoint;
  const region = constraint === 'EU' ? 'eu-west-1' : (constraint ?? FIRST_REGION);
  if (endpoint !== FIRST_REGION && region !== endpoint) {
    throw new S3Error(
      'IllegalLocationConstraintException',
      `The ${constraint ?? 'unspecified'} location constraint is incompatible for the region ` +
        'specific endpoint this request was sent to.',
    );
  }
  if (isRegion(region) && constraint !== FIRST_REGION) return region;
  throw s3Error('InvalidLocationConstraint', { LocationConstraint: constraint });
}

export const BUCKET_ACTIONS: S3Actions = {
  ListBuckets: action(
    'GET service',
    [...query('bucket-region', 'continuation-token', 'max-buckets', 'prefix')],
    async (s3, request) => {
      authorize(s3, request, { action: 'ListAllMyBuckets', bucket: '*' });
      const { query, caller } = request;
      const { account } = caller.principal;
      const [prefix, region] = [query.get('prefix') ?? undefined, query.get('bucket-region')];
      const max = parseCount('max-buckets', query.get('max-buckets')) ?? LIMITS.s3_buckets_max;
      if (max < 1 || max > LIMITS.s3_buckets_max) {
        const range = `between 1 and ${LIMITS.s3_buckets_max}`;
        throw invalidArgument('max-buckets', `Argument max-buckets must be an integer ${range}.`);
      }
      const found: Bucket[] = [];
      for await (const bucket of s3.buckets.list({
        after: query.get('continuation-token') ?? '',
      })) {
        const isWanted =
          bucket.name.startsWith(prefix ?? '') && bucket.region === (region ?? bucket.region);
        if (isWanted && bucket.account === account && found.push(bucket) > max) break;
      }
      const page = found.slice(0, max).map(({ name, createdAt, region: BucketRegion }) => ({
        Name: name,
        CreationDate: new Date(createdAt - (createdAt % 1_000)),
        BucketRegion,
        BucketArn: bucketArn(name),
      }));
      const result = {
        Owner: formatOwner(account),
        Buckets: { Bucket: page },
        ContinuationToken: found.length > max ? page.at(-1)?.Name : undefined,
        Prefix: prefix,
      };
      return { body: formatResult('ListAllMyBucketsResult', result) };
    },
  ),
  CreateBucket: action(
    'PUT bucket',
    [
      ACL,
      ...BODY_PARTS,
      OBJECT_OWNERSHIP,
      'x-amz-bucket-namespace',
      'x-amz-bucket-object-lock-enabled',
    ],
    async (s3, request) => {
      const { bucket: name, caller } = request;
      if (!isBucketName(name)) throw s3Error('InvalidBucketName', { BucketName: name });
      requirePrivateAcl(request);
      const ownership = readChoice(request, OBJECT_OWNERSHIP, OWNERSHIPS) ?? NEW_BUCKET.ownership;
      const { constraint, tags } = await readConfiguration(request);
      const tagging = describeTagChange({ requestTags: tags });
      const conditions = [...toConditions([['s3:locationconstraint', constraint]]), ...tagging];
      authorize(s3, request, { action: 'CreateBucket', bucket: name, conditions });
      if (tags.length > 0) {
        authorize(s3, request, { action: 'TagResource', bucket: name, conditions: tagging });
      }
      if (request.headers.has(OBJECT_OWNERSHIP)) requireOwnershipPermission(s3, request);
      const region = chooseRegion(constraint, caller);
      const { account } = caller.principal;
      const record = { ...NEW_BUCKET, account, region, createdAt: s3.simulated(), tags, ownership };
      const existing = await s3.buckets.create(name, record);
      // for historical reasons, creating one's own bucket again succeeds in us-east-1
      const isRepeat = existing?.region === FIRST_REGION && region === FIRST_REGION && !tags.length;
      if (existing && (existing.account !== account || !isRepeat)) {
        const code =
          existing.account === account ? 'BucketAlreadyOwnedByYou' : 'BucketAlreadyExists';
        throw s3Error(code, { BucketName: name });
      }
      const headers = { Location: `/${name}`, 'x-amz-bucket-arn': bucketArn(name) };
      return { headers, note: noteOwnership(ownership) };
    },
  ),
  HeadBucket: action('HEAD bucket', [], async (s3, request) => {
    const { name, region } = await findBucket(s3, request);
    const headers = { 'x-amz-bucket-region': region };
    // clients find a bucket's region in this header, even if they have no access
    await accessBucket(s3, request, 'ListBucket').catch((error: unknown) => {
      if (!(error instanceof S3Error)) throw error;
      throw new S3Error(error.code, error.message, { ...error.options, headers });
    });
    const more = { 'x-amz-access-point-alias': 'false', 'x-amz-bucket-arn': bucketArn(name) };
    return { headers: { ...headers, ...more } };
  }),
  DeleteBucket: action('DELETE bucket', [], async (s3, request) => {
    const bucket = await accessBucket(s3, request, 'DeleteBucket');
    await s3.buckets.delete(bucket, () => abortAllUploads(s3, bucket));
    return NO_CONTENT;
  }),
  GetBucketLocation: action('GET bucket?location', [], async (s3, request) => {
    const bucket = await findBucket(s3, request);
    authorize(s3, request, { action: 'GetBucketLocation', bucket });
    const constraint = bucket.region === FIRST_REGION ? '' : bucket.region;
    return { body: formatResult('LocationConstraint', constraint) };
  }),
};
