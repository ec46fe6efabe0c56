// Block Public Access, object ownership and ACLs, which most templates of a private bucket set.
import { action, ACL, BODY_PARTS, VERSION, type S3Actions } from '../action.js';
import { S3Error, s3Error } from '../errors.js';
import { requirePrivateAcl } from '../formats/metadata.js';
import { readSmallBody, readXmlBody } from '../formats/stated-checksums.js';
import { parseXml, type XmlElement } from '../formats/xml-reader.js';
import { formatResult } from '../formats/xml-writer.js';
import { NEW_BUCKET, type Bucket } from '../records/buckets.js';
import { OWNERSHIPS } from '../records/schemas.js';
import type { S3Request, S3Response } from '../request.js';
import { resetting, setting } from './bucket-settings.js';
import { accessBucket, accessObject, formatOwner } from './lookup.js';

const BLOCK = 'PublicAccessBlockConfiguration';

const OWNERSHIP = 'OwnershipControls';
const ENFORCED = 'BucketOwnerEnforced';

export const noteOwnership = (ownership: Bucket['ownership']): string | undefined =>
  ownership === ENFORCED
    ? undefined
    : `${ownership} has no effect on objects in Keyspan: the bucket's owner owns them all.`;

const GRANTEE =
  'Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"';

function formatPrivateAcl({ account }: Bucket): S3Response {
  const Owner = formatOwner(account);
  const Grant = { [GRANTEE]: Owner, Permission: 'FULL_CONTROL' };
  return { body: formatResult('AccessControlPolicy', { Owner, AccessControlList: { Grant } }) };
}

/** Whether an AccessControlPolicy gives full control to the owner, and nothing to others. */
function isPrivate(policy: XmlElement, { account }: Bucket): boolean {
  const owner = policy.only('Owner', 'AccessControlList').require('Owner');
  const grants = policy.require('AccessControlList').only('Grant').children;
  const isOwner = (user: XmlElement): boolean =>
    user.find('ID')?.text === formatOwner(account)['ID'];
  const isOwners = (grant: XmlElement): boolean =>
    isOwner(grant.only('Grantee', 'Permission').require('Grantee')) &&
    grant.require('Permission').text === 'FULL_CONTROL';
  return isOwner(owner) && grants.length > 0 && grants.every(isOwners);
}

/** Accepts the ACL that everything has already, by its name or in XML. */
async function keepPrivate(request: S3Request, bucket: Bucket): Promise<S3Response> {
  requirePrivateAcl(request);
  const body = await readSmallBody(request);
  const isKept = request.headers.has('x-amz-acl')
    ? body.length === 0
    : body.length > 0 && isPrivate(parseXml(body, 'AccessControlPolicy'), bucket);
  if (isKept) return {};
  const message = 'The bucket does not allow ACLs: Keyspan supports only the ACL private.';
  throw new S3Error('AccessControlListNotSupported', message);
}

export const PUBLIC_ACCESS_ACTIONS: S3Actions = {
  PutPublicAccessBlock: action(
    'PUT bucket?publicAccessBlock',
    BODY_PARTS,
    setting('PutBucketPublicAccessBlock', BLOCK, (root) => {
      const names = Object.keys(NEW_BUCKET.publicAccessBlock);
      root.only(...names);
      const flags = names.map((name) => [name, root.find(name)?.flag ?? false] as const);
      return { publicAccessBlock: Object.fromEntries(flags) as Bucket['publicAccessBlock'] };
    }),
  ),
  GetPublicAccessBlock: action('GET bucket?publicAccessBlock', [], async (s3, request) => {
    const { name, publicAccessBlock } = await accessBucket(
      s3,
      request,
      'GetBucketPublicAccessBlock',
    );
    if (publicAccessBlock) return { body: formatResult(BLOCK, publicAccessBlock) };
    throw s3Error('NoSuchPublicAccessBlockConfiguration', { BucketName: name });
  }),
  DeletePublicAccessBlock: action(
    'DELETE bucket?publicAccessBlock',
    [],
    resetting('PutBucketPublicAccessBlock', {
      publicAccessBlock: undefined,
    }),
  ),
  PutBucketOwnershipControls: action(
    'PUT bucket?ownershipControls',
    BODY_PARTS,
    async (s3, request) => {
      const bucket = await accessBucket(s3, request, 'PutBucketOwnershipControls');
      const rule = (await readXmlBody(request, OWNERSHIP)).only('Rule').require('Rule');
      const ownership = rule
        .only('ObjectOwnership')
        .require('ObjectOwnership')
        .choice(...OWNERSHIPS);
      await s3.buckets.update(bucket, () => ({ ownership }));
      return { note: noteOwnership(ownership) };
    },
  ),
  GetBucketOwnershipControls: action('GET bucket?ownershipControls', [], async (s3, request) => {
    const { name, ownership } = await accessBucket(s3, request, 'GetBucketOwnershipControls');
    if (!ownership) throw s3Error('OwnershipControlsNotFoundError', { BucketName: name });
    return { body: formatResult(OWNERSHIP, { Rule: { ObjectOwnership: ownership } }) };
  }),
  DeleteBucketOwnershipControls: action(
    'DELETE bucket?ownershipControls',
    [],
    resetting('PutBucketOwnershipControls', {
      ownership: undefined,
    }),
  ),
  PutBucketAcl: action('PUT bucket?acl', [ACL, ...BODY_PARTS], async (s3, request) => {
    const bucket = await accessBucket(s3, request, 'PutBucketAcl');
    if (bucket.ownership === ENFORCED) throw s3Error('AccessControlListNotSupported');
    return await keepPrivate(request, bucket);
  }),
  GetBucketAcl: action('GET bucket?acl', [], async (s3, request) =>
    formatPrivateAcl(await accessBucket(s3, request, 'GetBucketAcl')),
  ),
  PutObjectAcl: action('PUT object?acl', [VERSION, ACL, ...BODY_PARTS], async (s3, request) => {
    const { bucket } = await accessObject(s3, request, { action: 'PutObjectAcl' });
    return await keepPrivate(request, bucket);
  }),
  GetObjectAcl: action('GET object?acl', [VERSION], async (s3, request) =>
    formatPrivateAcl((await accessObject(s3, request, { action: 'GetObjectAcl' })).bucket),
  ),
};
