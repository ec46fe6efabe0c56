import { S3 } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { parseSeed } from '../../../src/operator/seeds/seed-file.js';
import { REGION } from '../../support/aws/cloudhsm-account.js';
import { needsOneMachine, NO_SNAPSHOTS } from '../../support/machines/follower.js';
import { KeyStoreScene } from '../../support/kms/key-store-scene.js';
import {
  allow,
  outcome,
  S3Scene,
  textOf,
  uploadParts,
  USERS,
  withKms,
} from '../../support/aws/s3-scene.js';

const Bucket = 'letters';

test('a seed creates buckets, and a snapshot brings back their objects and keys', async () => {
  const readable = allow('s3:GetObject', {
    Principal: { AWS: USERS.nobody },
    Resource: 'arn:aws:s3:::letters/*',
  });
  const bucket = { name: Bucket, kmsKey: 'alias/aws/s3', bucketKey: true, tags: { team: 'a' } };
  const buckets = [
    { ...bucket, policy: { Statement: readable } },
    { name: 'old', versioning: true },
  ];
  await using scene = await S3Scene.open({}, { buckets });
  const { s3 } = scene;
  expect((await s3.getBucketVersioning({ Bucket: 'old' })).Status).toBe('Enabled');
  expect((await s3.getBucketTagging({ Bucket })).TagSet).toEqual([{ Key: 'team', Value: 'a' }]);
  const written = await s3.putObject({ Bucket, Key: 'a', Body: 'one' });
  expect(written).toMatchObject({ ServerSideEncryption: 'aws:kms', BucketKeyEnabled: true });
  await s3.completeMultipartUpload(await uploadParts(s3, { Bucket, Key: 'b' }, ['two']));
  const unfinished = await uploadParts(s3, { Bucket, Key: 'c' }, ['three']);
  const files = scene.files();
  needsOneMachine(NO_SNAPSHOTS);
  const { id } = await scene.operate('SnapshotTake');

  for (const _ of [1, 2]) {
    await s3.putObject({ Bucket, Key: 'a', Body: 'changed', ...withKms(await scene.key()) });
    await s3.deleteObject({ Bucket, Key: 'b' });
    await s3.abortMultipartUpload(unfinished);
    await s3.deleteBucket({ Bucket: 'old' });
    await s3.createBucket({ Bucket: 'new' });
    await scene.operate('SnapshotRestore', { id });
    expect((await s3.listBuckets()).Buckets?.map(({ Name }) => Name)).toEqual([Bucket, 'old']);
    await expect.poll(() => scene.files()).toEqual(files);
  }
  await s3.completeMultipartUpload(unfinished);
  await s3.deleteObject({ Bucket, Key: 'a' });
  await scene.operate('SnapshotDelete', { id });
  await expect.poll(() => scene.files()).toHaveLength(2);
  const read = (Key: string) => textOf(scene.as('nobody').getObject({ Bucket, Key }));
  expect([await read('b'), await read('c')]).toEqual(['two', 'three']);
});

test.each([
  ['{name: Upper}', 'buckets[0].name: must be a valid bucket name'],
  ['{name: abc, kms: a}', 'buckets[0].kms: is unknown'],
  ['{name: abc}, {name: abc}', 'buckets[1].name: is also the name of an earlier bucket'],
  ['{name: abc, tags: {a: "<"}}', 'buckets[0].tags: The TagValue'],
  ['{name: abc, policy: {}}', 'buckets[0].policy: '],
])('a seed with the buckets %s is refused', async (buckets, message) => {
  await expect(parseSeed(`buckets: [${buckets}]`)).rejects.toThrow(message);
});

test('with --auth any and no HSMs, SSE-S3 works for anyone', async () => {
  await using scene = await S3Scene.open({ auth: 'any', cluster: false, hsms: undefined });
  const s3 = scene.as('test', { credentials: { accessKeyId: 'made-up', secretAccessKey: 'a' } });
  await s3.createBucket({ Bucket });
  await s3.putObject({ Bucket, Key: 'a', Body: 'dear bob' });
  expect(await (await fetch(`${scene.url}/letters/a`)).text()).toBe('dear bob');
  const put = s3.putObject({ Bucket, Key: 'a', Body: 'dear bob', ...withKms() });
  expect(await outcome(put)).toMatch(/^400 KMS.UnsupportedOperationException.*--no-cluster/);
});

test('an object under a key in a custom key store needs the store to be connected', async () => {
  await using scene = await KeyStoreScene.open();
  const store = await scene.create();
  await scene.connect(store);
  const { Arn } = await scene.createKey(store);
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const s3 = new S3({ endpoint: scene.account.url, region: REGION, credentials });
  const object = { Bucket, Key: 'a' };
  await s3.createBucket({ Bucket });
  await s3.putObject({ ...object, Body: 'dear bob', ...withKms(Arn), BucketKeyEnabled: true });
  expect(await textOf(s3.getObject(object))).toBe('dear bob');
  await scene.disconnect(store);
  expect(await outcome(s3.getObject(object))).toMatch(/^400 KMS.KMSInvalidStateException/);
  s3.destroy();
});

test('an earlier restore does not keep an upload with a deleted key from completing', async () => {
  needsOneMachine(NO_SNAPSHOTS);
  await using scene = await S3Scene.open({}, { buckets: [{ name: Bucket }] });
  const { s3, kms } = scene;
  const { id } = await scene.operate('SnapshotTake');
  await s3.putObject({ Bucket, Key: 'a', Body: 'one' });
  await scene.operate('SnapshotRestore', { id });
  const KeyId = await scene.key();
  const upload = await uploadParts(s3, { Bucket, Key: 'b', ...withKms(KeyId) }, ['two']);
  await kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
  await scene.operate('ClockAdvance', { byMs: 9 * 86_400_000 });
  await expect(kms.describeKey({ KeyId })).rejects.toMatchObject({ name: 'NotFoundException' });
  await expect(s3.completeMultipartUpload(upload)).resolves.toMatchObject({ Key: 'b' });
});
