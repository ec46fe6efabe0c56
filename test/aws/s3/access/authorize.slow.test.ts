import { afterAll, beforeAll, expect, test } from 'vitest';
import { ACCOUNT, allow, outcome, policy, S3Scene, USERS } from '../../../support/aws/s3-scene.js';

let scene: S3Scene;
beforeAll(async () => {
  scene = await S3Scene.open();
});
afterAll(() => scene[Symbol.asyncDispose]());

test.each(['nobody', 'stranger'] as const)('%s may abort only its own uploads', async (name) => {
  const Bucket = await scene.bucket();
  const scope = { Principal: { AWS: USERS[name] }, Resource: `arn:aws:s3:::${Bucket}/*` };
  const deny = {
    ...scope,
    Effect: 'Deny',
    Action: 's3:AbortMultipartUpload',
    Resource: `arn:aws:s3:::${Bucket}/denied`,
  };
  await scene.s3.putBucketPolicy({ Bucket, Policy: policy(allow('s3:PutObject', scope), deny) });
  const writer = scene.as(name);
  const abort = ({ Key, UploadId }: { Key?: string; UploadId?: string }): Promise<string> =>
    outcome(writer.abortMultipartUpload({ Bucket, Key, UploadId }));

  const own = await writer.createMultipartUpload({ Bucket, Key: 'a' });
  expect(await abort(own)).toBe('ok');
  expect(await abort(own)).toMatch(/^404 NoSuchUpload/);
  expect(await abort(await scene.s3.createMultipartUpload({ Bucket, Key: 'a' }))).toMatch(/^403/);
  expect(await abort(await writer.createMultipartUpload({ Bucket, Key: 'denied' }))).toMatch(
    /^403/,
  );
});

test("an account's root may abort its user's upload to another account's bucket", async () => {
  const [owner, Bucket, Key] = [scene.as('stranger'), 'foreign', 'a'];
  await owner.createBucket({ Bucket });
  const scope = { Principal: { AWS: USERS.alice }, Resource: `arn:aws:s3:::${Bucket}/*` };
  await owner.putBucketPolicy({ Bucket, Policy: policy(allow('s3:PutObject', scope)) });
  const { UploadId } = await scene.as('alice').createMultipartUpload({ Bucket, Key });
  const upload = { Bucket, Key, UploadId };
  expect(await outcome(scene.as('nobody').abortMultipartUpload(upload))).toMatch(/^403/);
  expect(await outcome(scene.s3.abortMultipartUpload(upload))).toBe('ok');
});

const SETTINGS =
  'abac acl cors encryption lifecycle logging ownershipControls policy publicAccessBlock tagging';

test.each([
  ...SETTINGS.split(' ').map((name) => `PUT /missing?${name}`),
  ...['acl', 'encryption', 'tagging'].map((name) => `PUT /missing/a?${name}`),
  'POST /missing?delete',
  'POST /missing/a?uploadId=unknown',
  'POST /v20180820/tags/arn:aws:s3:::missing',
])('%s looks for the bucket before it reads the body', async (line) => {
  const headers = line.includes('/tags/') ? { 'x-amz-account-id': ACCOUNT } : undefined;
  expect((await scene.raw(line, { body: 'not XML', headers })).code).toBe('NoSuchBucket');
});
