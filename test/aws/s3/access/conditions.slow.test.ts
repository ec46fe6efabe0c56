import { afterAll, beforeAll, expect, test } from 'vitest';
import { ACCOUNT, allow, outcome, policy, S3Scene, USERS } from '../../../support/aws/s3-scene.js';
import { query } from '../../../support/aws/query-client.js';

const Tags = [{ Key: 'team', Value: 'post' }];
const AS_NOBODY = { accessKeyId: 'nobody', secretAccessKey: 'nobody' };

let scene: S3Scene;
beforeAll(async () => {
  scene = await S3Scene.open();
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const isDenied = async (request: Promise<unknown>): Promise<boolean> =>
  (await outcome(request)).includes('AccessDenied');

/** Sends a request of S3 Control, and returns the code of its error. */
async function control(method: string, bucket: string, rest: string, body = ''): Promise<string> {
  const path = `/v20180820/tags/arn:aws:s3:::${bucket}${rest}`;
  const headers = { 'x-amz-account-id': ACCOUNT };
  return (await scene.raw(`${method} ${path}`, { ...AS_NOBODY, headers, body })).code ?? 'ok';
}

const tagResource = (bucket: string, key: string, value: string): Promise<string> => {
  const tag = `<Tag><Key>${key}</Key><Value>${value}</Value></Tag>`;
  return control(
    'POST',
    bucket,
    '',
    `<TagResourceRequest><Tags>${tag}</Tags></TagResourceRequest>`,
  );
};

test("a request's tags are global keys only for CreateBucket and S3 Control", async () => {
  const when = (Action: string | string[], Condition: object) =>
    allow(Action, { Resource: '*', Condition });
  const PolicyDocument = policy(
    when('s3:*', { StringEquals: { 'aws:RequestTag/team': 'post' } }),
    when('s3:*', { 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'stage' } }),
  );
  const named = { UserName: 'nobody', PolicyName: 'tags' };
  await query(scene.url, 'iam', 'PutUserPolicy', { ...named, PolicyDocument });
  const [s3, Bucket] = [scene.as('nobody'), 'tagged-at-birth'];
  expect(await isDenied(s3.createBucket({ Bucket }))).toBe(true);
  await s3.createBucket({ Bucket, CreateBucketConfiguration: { Tags } });

  expect(await tagResource(Bucket, 'team', 'post')).toBe('ok');
  expect(await tagResource(Bucket, 'team', 'other')).toBe('AccessDenied');
  expect(await tagResource(Bucket, 'stage', 'test')).toBe('ok');
  expect(await control('DELETE', Bucket, '?tagKeys=stage')).toBe('ok');
  expect(await control('DELETE', Bucket, '?tagKeys=team')).toBe('AccessDenied');

  expect(await isDenied(s3.putBucketTagging({ Bucket, Tagging: { TagSet: Tags } }))).toBe(true);
  const object = { Bucket, Key: 'a', Body: 'a', Tagging: 'team=post' };
  expect(await isDenied(s3.putObject(object))).toBe(true);
});

test.each(['aws:ResourceTag', 's3:BucketTag'])(
  "%s is the bucket's tag, only with ABAC",
  async (key) => {
    const [{ s3 }, Bucket] = [scene, await scene.bucket()];
    const Resource = [`arn:aws:s3:::${Bucket}`, `arn:aws:s3:::${Bucket}/*`];
    const Condition = { StringEquals: { [`${key}/team`]: 'post' } };
    const Policy = policy(allow('s3:*', { Principal: { AWS: USERS.nobody }, Resource, Condition }));
    await s3.putBucketPolicy({ Bucket, Policy });
    await s3.putBucketTagging({ Bucket, Tagging: { TagSet: Tags } });
    await s3.putObject({ Bucket, Key: 'a', Body: 'a', Tagging: 'team=post' });
    const nobody = scene.as('nobody');
    const tryBoth = () =>
      Promise.all(
        [nobody.listObjectsV2({ Bucket }), nobody.getObjectTagging({ Bucket, Key: 'a' })].map(
          isDenied,
        ),
      );
    expect((await s3.getBucketAbac({ Bucket })).AbacStatus).toEqual({ Status: 'Disabled' });
    expect(await tryBoth()).toEqual([true, true]);
    await s3.putBucketAbac({ Bucket, AbacStatus: { Status: 'Enabled' } });
    expect(await tryBoth()).toEqual([false, false]);
    await s3.putBucketAbac({ Bucket, AbacStatus: { Status: 'Disabled' } });
    expect(await tryBoth()).toEqual([true, true]);
  },
);

test('a bucket with ABAC refuses the older operations on its tags', async () => {
  const [{ s3 }, Bucket] = [scene, await scene.bucket()];
  await s3.putBucketAbac({ Bucket, AbacStatus: { Status: 'Enabled' } });
  expect((await s3.getBucketAbac({ Bucket })).AbacStatus).toEqual({ Status: 'Enabled' });
  const put = s3.putBucketTagging({ Bucket, Tagging: { TagSet: Tags } });
  expect(await outcome(put)).toMatch(/^400 BadRequest/);
  expect(await outcome(s3.deleteBucketTagging({ Bucket }))).toMatch(/^400 BadRequest/);
});
