import { afterAll, beforeAll, expect, test } from 'vitest';
import { S3Scene } from '../../support/aws/s3-scene.js';

let scene: S3Scene;
let s3: S3Scene['s3'];
beforeAll(async () => {
  scene = await S3Scene.open();
  ({ s3 } = scene);
});
afterAll(() => scene?.[Symbol.asyncDispose]());

test("a bucket's tags are replaced as a whole, and deleted", async () => {
  const own = { Bucket: await scene.bucket() };
  const TagSet = [{ Key: 'team', Value: 'payments' }];
  await s3.putBucketTagging({ ...own, Tagging: { TagSet: [{ Key: 'old', Value: '' }] } });
  await s3.putBucketTagging({ ...own, Tagging: { TagSet } });
  expect((await s3.getBucketTagging(own)).TagSet).toEqual(TagSet);
  await s3.deleteBucketTagging(own);
  await expect(s3.getBucketTagging(own)).rejects.toMatchObject({ name: 'NoSuchTagSet' });
});

test('a public access block turns off the flags that it omits, and can be deleted', async () => {
  const own = { Bucket: await scene.bucket() };
  const PublicAccessBlockConfiguration = { BlockPublicAcls: true };
  await s3.putPublicAccessBlock({ ...own, PublicAccessBlockConfiguration });
  expect((await s3.getPublicAccessBlock(own)).PublicAccessBlockConfiguration).toEqual({
    BlockPublicAcls: true,
    IgnorePublicAcls: false,
    BlockPublicPolicy: false,
    RestrictPublicBuckets: false,
  });
  await s3.deletePublicAccessBlock(own);
  await expect(s3.getPublicAccessBlock(own)).rejects.toMatchObject({
    name: 'NoSuchPublicAccessBlockConfiguration',
  });
});
