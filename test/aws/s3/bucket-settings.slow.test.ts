// @module-tag long
import type { CORSRule, LifecycleRule } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { md5, outcome, S3Scene } from '../../support/aws/s3-scene.js';
import { needsOneMachine, NO_SNAPSHOTS } from '../../support/machines/follower.js';

let scene: S3Scene;
let s3: S3Scene['s3'];
let Bucket: string;
beforeAll(async () => {
  scene = await S3Scene.open();
  ({ s3 } = scene);
  Bucket = await scene.bucket();
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const xml = (name: string, ...content: (string | number)[]): string =>
  `<${name}>${content.join('')}</${name}>`;

async function put(setting: string, body: string, more: Record<string, string> = {}) {
  const headers = { 'content-md5': md5(body, 'base64'), ...more };
  const { code = 'ok', text } = await scene.raw(`PUT /${Bucket}?${setting}`, { body, headers });
  return `${code}: ${text}`;
}

const RULES: LifecycleRule[] = [
  {
    ID: 'archive & expire',
    Status: 'Enabled',
    Filter: { And: { Prefix: 'a/', Tags: [{ Key: 'k', Value: 'v' }], ObjectSizeLessThan: 9 } },
    Transitions: [
      { Days: 30, StorageClass: 'STANDARD_IA' },
      { Days: 90, StorageClass: 'GLACIER' },
    ],
    Expiration: { Days: 365 },
    NoncurrentVersionTransitions: [{ NoncurrentDays: 0, StorageClass: 'GLACIER_IR' }],
    NoncurrentVersionExpiration: { NoncurrentDays: 7, NewerNoncurrentVersions: 3 },
  },
  { ID: 'date', Status: 'Disabled', Filter: {}, Expiration: { Date: new Date('2040-01-01') } },
];
const CORS: CORSRule[] = [
  { AllowedMethods: ['GET', 'PUT'], AllowedOrigins: ['https://*.example.com'], MaxAgeSeconds: 60 },
];

test('settings without effect are stored, restored, deleted and marked in the audit log', async () => {
  const bucket = { Bucket: await scene.bucket() };
  const LoggingEnabled = { TargetBucket: Bucket, TargetPrefix: 'log/' };
  const OwnershipControls = { Rules: [{ ObjectOwnership: 'ObjectWriter' as const }] };
  const size = { TransitionDefaultMinimumObjectSize: 'varies_by_storage_class' } as const;
  const LifecycleConfiguration = { Rules: RULES };
  await s3.putBucketLifecycleConfiguration({ ...bucket, ...size, LifecycleConfiguration });
  await s3.putBucketCors({ ...bucket, CORSConfiguration: { CORSRules: CORS } });
  await s3.putBucketLogging({ ...bucket, BucketLoggingStatus: { LoggingEnabled } });
  await s3.putBucketOwnershipControls({ ...bucket, OwnershipControls });
  needsOneMachine(NO_SNAPSHOTS);
  const { id } = await scene.operate('SnapshotTake');

  await s3.deleteBucketLifecycle(bucket);
  await s3.deleteBucketCors(bucket);
  await s3.putBucketLogging({ ...bucket, BucketLoggingStatus: {} });
  await s3.deleteBucketOwnershipControls(bucket);
  expect(await outcome(s3.getBucketLifecycleConfiguration(bucket))).toMatch(/^404 NoSuchLifecycle/);
  expect(await outcome(s3.getBucketCors(bucket))).toMatch(/^404 NoSuchCORSConfiguration/);
  expect((await s3.getBucketLogging(bucket)).LoggingEnabled).toBeUndefined();
  expect(await outcome(s3.getBucketOwnershipControls(bucket))).toMatch(/^404 OwnershipControls/);

  await scene.operate('SnapshotRestore', { id });
  expect(await s3.getBucketLifecycleConfiguration(bucket)).toMatchObject({ Rules: RULES, ...size });
  expect((await s3.getBucketCors(bucket)).CORSRules).toEqual(CORS);
  expect((await s3.getBucketLogging(bucket)).LoggingEnabled).toEqual(LoggingEnabled);
  expect(await s3.getBucketOwnershipControls(bucket)).toMatchObject({ OwnershipControls });
  expect(await outcome(scene.as('nobody').deleteBucketCors(bucket))).toMatch(/s3:PutBucketCORS/);

  const noted = (await scene.audit()).filter((one) =>
    /"note":".*no effect/.test(JSON.stringify(one)),
  );
  expect(noted.map(({ eventName }) => eventName)).toEqual([
    'PutBucketLifecycleConfiguration',
    'PutBucketCors',
    'PutBucketLogging',
    'PutBucketOwnershipControls',
  ]);
});

describe('lifecycle rules', () => {
  const ALL = '<Filter/>';
  const TAG = xml('Tag', xml('Key', 'k'), xml('Value', 'v'));
  const ABORT = xml('AbortIncompleteMultipartUpload', xml('DaysAfterInitiation', 7));
  const MARKER = xml('ExpiredObjectDeleteMarker', 'true');
  const rule = (...content: string[]) => xml('Rule', xml('Status', 'Enabled'), ...content);
  const expire = (days: string | number) => xml('Expiration', xml('Days', days));
  const expireOn = (date: string) => xml('Expiration', xml('Date', date));
  const move = (days: number, to: string) =>
    xml('Transition', xml('Days', days), xml('StorageClass', to));
  const keep = (count: number) =>
    xml(
      'NoncurrentVersionExpiration',
      xml('NoncurrentDays', 1),
      xml('NewerNoncurrentVersions', count),
    );
  const sizes = xml('ObjectSizeGreaterThan', 5) + xml('ObjectSizeLessThan', 5);
  const putRules = (rules: string, headers = {}) =>
    put('lifecycle', xml('LifecycleConfiguration', rules), headers);

  test.each([
    ['', /^MalformedXML/],
    [rule(ALL, ABORT).repeat(1_001), /^MalformedXML/],
    [rule(ALL), /^InvalidRequest.*At least one action/s],
    [rule(ABORT), /^MalformedXML.*Filter or Prefix/s],
    [rule(ALL, '<Prefix/>', ABORT), /^MalformedXML.*Filter or Prefix/s],
    [rule(ALL, ABORT) + rule('<Prefix/>', ABORT), /^InvalidRequest.*Lifecycle V2/s],
    [rule(xml('Filter', '<Prefix/>', TAG), expire(1)), /^MalformedXML/],
    [rule(xml('Filter', xml('And', TAG, TAG)), expire(1)), /^InvalidRequest.*Duplicate Tag/s],
    [rule(xml('Filter', xml('And', sizes)), expire(1)), /^InvalidRequest.*ObjectSizeLessThan/s],
    [rule(xml('Filter', TAG), ABORT), /^InvalidRequest.*with Tags/s],
    [rule(xml('Filter', TAG), xml('Expiration', MARKER)), /^InvalidRequest.*with Tags/s],
    [rule(xml('ID', 'a'), ALL, ABORT).repeat(2), /^InvalidArgument.*must be unique/s],
    [rule(xml('ID', 'a'.repeat(256)), ALL, ABORT), /^InvalidArgument.*255/s],
    [rule(ALL, expire(0)), /^InvalidArgument.*positive integer/s],
    [rule(ALL, expire('soon')), /^MalformedXML/],
    [rule(ALL, xml('Expiration', xml('Days', 1), MARKER)), /^MalformedXML/],
    [rule(ALL, expireOn('2040-01-01T10:00:00Z')), /^InvalidArgument.*midnight/s],
    [rule(ALL, expireOn('tomorrow')), /^MalformedXML/],
    [rule(ALL, move(1, 'STANDARD')), /^MalformedXML/],
    [rule(ALL, move(1, 'GLACIER'), move(2, 'GLACIER')), /^InvalidRequest.*must be different/s],
    [rule(ALL, move(9, 'GLACIER'), expire(9)), /^InvalidArgument.*must be greater/s],
    [rule(ALL, move(9, 'GLACIER'), move(40, 'STANDARD_IA')), /^InvalidArgument.*must be greater/s],
    [rule(ALL, move(9, 'GLACIER'), expireOn('2040-01-01T00:00:00Z')), /^InvalidRequest.*mixed/s],
    [rule(ALL, keep(101)), /^InvalidArgument.*NewerNoncurrentVersions/s],
    [rule('<Prefix/>', keep(1)), /^InvalidRequest.*Lifecycle V2/s],
  ])('are validated (%#)', async (rules, expected) => {
    expect(await putRules(rules)).toMatch(expected);
  });

  test.each(['STANDARD_IA', 'ONEZONE_IA'])('can move objects to %s before day 30', async (to) => {
    expect(await putRules(rule(ALL, move(5, to)))).toMatch(/^ok/);
  });

  test('get an id and a default size, and need a checksum', async () => {
    expect(await putRules(rule(xml('Prefix', 'a'), ABORT))).toMatch(/^ok/);
    expect(await s3.getBucketLifecycleConfiguration({ Bucket })).toMatchObject({
      Rules: [{ ID: expect.stringMatching(/./) as string, Prefix: 'a' }],
      TransitionDefaultMinimumObjectSize: 'all_storage_classes_128K',
    });
    const size = { 'x-amz-transition-default-minimum-object-size': 'any' };
    expect(await putRules(rule(ALL, ABORT), size)).toMatch(/^InvalidArgument/);
    const body = xml('LifecycleConfiguration', rule(ALL, ABORT));
    expect((await scene.raw(`PUT /${Bucket}?lifecycle`, { body })).text).toContain('Content-MD5');
  });
});

const GET = xml('AllowedMethod', 'GET');
const ANYONE = xml('AllowedOrigin', '*');

test.each([
  ['', /^MalformedXML/],
  [xml('CORSRule', GET, ANYONE).repeat(101), /^MalformedXML/],
  [xml('CORSRule', GET), /^MalformedXML/],
  [xml('CORSRule', ANYONE, xml('AllowedMethod', 'PATCH')), /^InvalidRequest.*method is PATCH/s],
  [xml('CORSRule', GET, xml('AllowedOrigin', '*.*')), /^InvalidRequest.*more than one wildcard/s],
  [xml('CORSRule', GET, ANYONE, xml('ExposeHeader', '*')), /^InvalidRequest.*contains wildcard/s],
  [xml('CORSRule', GET, ANYONE.repeat(3_000)), /^MaxMessageLengthExceeded/],
])('CORS rules are validated (%#)', async (rules, expected) => {
  expect(await put('cors', xml('CORSConfiguration', rules))).toMatch(expected);
});

test.for([[[]], [['NONE', 'SSE-C']]])(
  'a rule cannot block the types %j',
  async ([EncryptionType]) => {
    const Rules = [{ BlockedEncryptionTypes: { EncryptionType } }];
    const saving = s3.putBucketEncryption({
      Bucket,
      ServerSideEncryptionConfiguration: { Rules },
    });
    await expect(saving).rejects.toMatchObject({ name: 'InvalidArgument' });
  },
);

test('logs must go to a bucket of the same owner and region', async () => {
  await scene.as('stranger').createBucket({ Bucket: 'foreign' });
  await scene.as('test', { region: 'eu-west-3' }).createBucket({ Bucket: 'paris' });
  const logTo = (TargetBucket: string, more = {}) => {
    const LoggingEnabled = { TargetBucket, TargetPrefix: '', ...more };
    return outcome(s3.putBucketLogging({ Bucket, BucketLoggingStatus: { LoggingEnabled } }));
  };
  expect(await logTo('absent')).toMatch(/^400 InvalidTargetBucketForLogging.*does not exist/);
  expect(await logTo('foreign')).toMatch(/^400 InvalidTargetBucketForLogging.*owner/);
  expect(await logTo('paris')).toMatch(/^403 CrossLocationLoggingProhibitted/);
  const both = { SimplePrefix: {}, PartitionedPrefix: {} };
  expect(await logTo(Bucket, { TargetObjectKeyFormat: both })).toMatch(/^400 MalformedXML/);
  const TargetGrants = [{ Grantee: { Type: 'CanonicalUser', ID: 'a' }, Permission: 'READ' }];
  expect(await logTo(Bucket, { TargetGrants })).toMatch(/^501 .*TargetGrants/);
});

test("a bucket's ACL can be set only if its ownership allows ACLs", async () => {
  const setAcl = (name: string) => outcome(s3.putBucketAcl({ Bucket: name, ACL: 'private' }));
  expect(await setAcl(Bucket)).toMatch(/^400 AccessControlListNotSupported/);
  await s3.createBucket({ Bucket: 'with-acls', ObjectOwnership: 'BucketOwnerPreferred' });
  expect(await setAcl('with-acls')).toBe('ok');
});

test("an object's ACL can be written back as it was read, as s3cmd does after a copy", async () => {
  const object = { Bucket, Key: 'a' };
  await s3.putObject({ ...object, Body: 'a' });
  const { Owner, Grants = [] } = await s3.getObjectAcl(object);
  const write = (given: typeof Grants) =>
    outcome(s3.putObjectAcl({ ...object, AccessControlPolicy: { Owner, Grants: given } }));
  expect(await write(Grants)).toBe('ok');
  const other = {
    Grantee: { Type: 'CanonicalUser', ID: 'a' },
    Permission: 'FULL_CONTROL',
  } as const;
  for (const given of [[], [other], [...Grants, other]]) {
    expect(await write(given)).toMatch(/^400 AccessControlListNotSupported/);
  }
});
