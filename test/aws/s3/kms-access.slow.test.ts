import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  ACCOUNT,
  outcome,
  policy,
  S3Scene,
  uploadParts,
  withKms,
} from '../../support/aws/s3-scene.js';
import { keyspan } from '../../support/daemon/command.js';

let scene: S3Scene;
let s3: S3Scene['s3'];
let Bucket: string;
beforeAll(async () => {
  scene = await S3Scene.open();
  ({ s3 } = scene);
  Bucket = await scene.bucket();
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const Body = 'a letter';

/** Returns an object's place in a new bucket, whose policy denies uploads by their KMS key. */
async function denyUploads(operator: string, value: string) {
  const name = await scene.bucket();
  const Policy = policy({
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: `arn:aws:s3:::${name}/*`,
    Condition: { [operator]: { 's3:x-amz-server-side-encryption-aws-kms-key-id': value } },
  });
  await s3.putBucketPolicy({ Bucket: name, Policy });
  return { Bucket: name, Key: 'a' };
}

test.each([
  // the condition that denies, and what it admits
  ['StringNotEquals', 'KEY', ['arn', 'id', 'alias', 'default']],
  ['StringEquals', 'KEY', ['aws/s3', 'SSE-S3']],
  ['StringNotEqualsIfExists', 'KEY', ['arn', 'id', 'alias', 'default']],
  ['ArnLike', 'arn:aws:kms:*:*:key/*', ['SSE-S3']],
  ['Null', 'true', ['arn', 'id', 'alias']],
])('%s %s sees the key that S3 will use', async (operator, value, admitted) => {
  const key = await scene.key();
  const id = key.split('/')[1];
  await scene.kms.createAlias({ AliasName: `alias/${id}`, TargetKeyId: key });
  const object = await denyUploads(operator, value.replace('KEY', key));
  const usual = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: `alias/${id}` } as const;
  await s3.putBucketEncryption({
    Bucket: object.Bucket,
    ServerSideEncryptionConfiguration: { Rules: [{ ApplyServerSideEncryptionByDefault: usual }] },
  });
  await s3.putObject({ Bucket, Key: 'original', Body });
  const ways = {
    arn: withKms(key),
    id: withKms(id),
    alias: withKms(`alias/${id}`),
    default: {},
    'aws/s3': withKms(),
    'SSE-S3': { ServerSideEncryption: 'AES256' },
  } as const;
  for (const [way, encryption] of Object.entries(ways)) {
    const target = { ...object, ...encryption };
    const answers = [
      await outcome(s3.putObject({ ...target, Body })),
      await outcome(s3.copyObject({ ...target, CopySource: `${Bucket}/original` })),
      await outcome(
        uploadParts(s3, target, [Body]).then((parts) => s3.completeMultipartUpload(parts)),
      ),
    ];
    const expected = admitted.includes(way) ? /^ok$/ : /^403 AccessDenied/;
    for (const answer of answers) expect(answer, way).toMatch(expected);
  }
});

test('policy explain sees the key that S3 will use', async () => {
  const key = await scene.key();
  await scene.kms.createAlias({ AliasName: 'alias/explained', TargetKeyId: key });
  const object = await denyUploads('StringNotEquals', key);
  const explain = async (...words: string[]) => {
    const question = ['--action', 's3:PutObject', '--resource', `s3://${object.Bucket}/a`];
    question.push('--as', `arn:aws:iam::${ACCOUNT}:root`);
    const home = scene.daemon.home.root;
    return (await keyspan(['policy', 'explain', ...question, ...words], { home })).code;
  };
  expect(await explain('--key', 'alias/explained')).toBe(0);
  expect(await explain()).toBe(1);
});

test('HeadObject leaves out a checksum that it cannot decrypt', async () => {
  const KeyId = await scene.key();
  const object = { Bucket, Key: 'summed' };
  await s3.putObject({ ...object, Body, ...withKms(KeyId), ChecksumAlgorithm: 'SHA256' });
  const readChecksum = async (client: typeof s3) =>
    (await client.headObject({ ...object, ChecksumMode: 'ENABLED' })).ChecksumSHA256;
  expect(await readChecksum(s3)).toHaveLength(44);
  expect(await readChecksum(scene.as('alice'))).toBeUndefined();
  await scene.kms.disableKey({ KeyId });
  expect(await readChecksum(s3)).toBeUndefined();
});
