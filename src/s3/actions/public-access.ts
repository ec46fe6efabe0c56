import type { Operation } from '../context.js';
import { S3Error, s3Error, unsupported } from '../errors.js';
import { requirePrivateAcl } from '../formats/metadata.js';
import { readSmallBody } from '../formats/stated-checksums.js';
import { formatResult } from '../formats/xml-writer.js';
import { NEW_BUCKET, type Bucket } from '../records/buckets.js';
import type { S3Request, S3Response } from '../request.js';
import { resetting, setting } from './bucket-settings.js';
import { accessBucket, accessObject, formatOwner } from './lookup.js';

/** Block Public Access, object ownership and ACLs, which most templates of a private bucket set. */

const BLOCK = 'PublicAccessBlockConfiguration';

export const putPublicAccessBlock = setting('PutBucketPublicAccessBlock', BLOCK, (root) => {
  const names = Object.keys(NEW_BUCKET.publicAccessBlock);
  root.only(...names);
  const flags = names.map((name) => [name, root.find(name)?.flag ?? false] as const);
  return { publicAccessBlock: Object.fromEntries(flags) as Bucket['publicAccessBlock'] };
});

export const getPublicAccessBlock: Operation = async (s3, request) => {
  const { name, publicAccessBlock } = await accessBucket(s3, request, 'GetBucketPublicAccessBlock');
  if (publicAccessBlock) return { body: formatResult(BLOCK, publicAccessBlock) };
  throw s3Error('NoSuchPublicAccessBlockConfiguration', { BucketName: name });
};

export const deletePublicAccessBlock = resetting('PutBucketPublicAccessBlock', {
  publicAccessBlock: undefined,
});

const OWNERSHIP = 'OwnershipControls';
const ENFORCED = 'BucketOwnerEnforced';

export const putOwnershipControls = setting('PutBucketOwnershipControls', OWNERSHIP, (root) => {
  const rule = root.only('Rule').require('Rule').only('ObjectOwnership');
  const given = rule.require('ObjectOwnership');
  const ownership = given.choice(ENFORCED, 'BucketOwnerPreferred', 'ObjectWriter');
  if (ownership !== ENFORCED) throw unsupported(`the object ownership ${ownership}, or ACLs`);
  return { hasOwnershipControls: true };
});

export const getOwnershipControls: Operation = async (s3, request) => {
  const bucket = await accessBucket(s3, request, 'GetBucketOwnershipControls');
  if (!bucket.hasOwnershipControls) {
    throw s3Error('OwnershipControlsNotFoundError', { BucketName: bucket.name });
  }
  return { body: formatResult(OWNERSHIP, { Rule: { ObjectOwnership: ENFORCED } }) };
};

export const deleteOwnershipControls = resetting('PutBucketOwnershipControls', {
  hasOwnershipControls: false,
});

const GRANTEE =
  'Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser"';

function formatPrivateAcl({ account }: Bucket): S3Response {
  const Owner = formatOwner(account);
  const Grant = { [GRANTEE]: Owner, Permission: 'FULL_CONTROL' };
  return { body: formatResult('AccessControlPolicy', { Owner, AccessControlList: { Grant } }) };
}

export const getBucketAcl: Operation = async (s3, request) =>
  formatPrivateAcl(await accessBucket(s3, request, 'GetBucketAcl'));

export const getObjectAcl: Operation = async (s3, request) =>
  formatPrivateAcl((await accessObject(s3, request, { action: 'GetObjectAcl' })).bucket);

/** Accepts the canned ACL that everything has already. */
async function keepPrivate(request: S3Request): Promise<S3Response> {
  requirePrivateAcl(request);
  const body = await readSmallBody(request);
  if (body.length === 0 && request.headers.has('x-amz-acl')) return {};
  const message = 'The bucket does not allow ACLs: Keyspan supports only the canned ACL private.';
  throw new S3Error('AccessControlListNotSupported', message);
}

export const putBucketAcl: Operation = async (s3, request) => {
  await accessBucket(s3, request, 'PutBucketAcl');
  return await keepPrivate(request);
};

export const putObjectAcl: Operation = async (s3, request) => {
  await accessObject(s3, request, { action: 'PutObjectAcl' });
  return await keepPrivate(request);
};
