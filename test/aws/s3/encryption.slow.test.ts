// @module-tag archive
import { randomBytes } from 'node:crypto';
import { copyFileSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import {
  ACCOUNT,
  allow,
  bytesOf,
  customerKey,
  md5,
  MIB,
  OTHER_ACCOUNT,
  outcome,
  policy,
  S3Scene,
  textOf,
  uploadParts,
  USERS,
  withKms,
} from '../../support/aws/s3-scene.js';

let scene: S3Scene;
let s3: S3Scene['s3'];
let Bucket: string;
beforeAll(async () => {
  scene = await S3Scene.open();
  ({ s3 } = scene);
  Bucket = await scene.bucket({ allowsSseC: true });
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const Body = 'dear bob, the password is swordfish';
const forAlice = (actions: string[], Condition?: object): object =>
  allow(actions, { Principal: { AWS: USERS.alice }, Resource: '*', Condition });

/** The KMS calls that S3 has made with a key so far. */
async function kmsCalls(key: string): Promise<Record<string, never>[]> {
  const isOurs = ({ userAgent, resources }: Record<string, never>): boolean =>
    userAgent === 's3.amazonaws.com' && JSON.stringify(resources).includes(key);
  return (await scene.audit()).filter(isOurs);
}
const kmsActions = async (key: string): Promise<string[]> =>
  (await kmsCalls(key)).map(({ eventName }) => eventName);

describe('SSE-KMS', () => {
  test('asks KMS as the caller, through S3, with the ARN of the object', async () => {
    const arn = `arn:aws:s3:::${Bucket}/letter`;
    const StringEquals = {
      'kms:ViaService': 's3.us-east-1.amazonaws.com',
      'kms:EncryptionContext:aws:s3:arn': arn,
    };
    const key = await scene.key(forAlice(['kms:GenerateDataKey', 'kms:Decrypt'], { StringEquals }));
    const [alice, object] = [scene.as('alice'), { Bucket, Key: 'letter' }];
    const SSEKMSEncryptionContext = btoa('{"team":"a"}');
    const request = { ...object, Body, ...withKms(key.split('/')[1]), SSEKMSEncryptionContext };
    const written = await alice.putObject(request);
    const whole = btoa(JSON.stringify({ team: 'a', 'aws:s3:arn': arn }));
    expect(written).toMatchObject({ ...withKms(key), SSEKMSEncryptionContext: whole });
    expect(written.ETag).not.toContain(md5(Body));
    expect(await alice.headObject(object)).toMatchObject(withKms(key));
    expect(await textOf(alice.getObject(object))).toBe(Body);
    const call = {
      userIdentity: { arn: USERS.alice, invokedBy: 's3.amazonaws.com' },
      requestParameters: { encryptionContext: { team: 'a', 'aws:s3:arn': arn } },
    };
    expect(await kmsCalls(key)).toMatchObject([
      { ...call, eventName: 'GenerateDataKey' },
      { ...call, eventName: 'Decrypt' },
    ]);
    expect(await outcome(alice.putObject({ ...request, Key: 'other' }))).toMatch(
      /^403 AccessDenied: .*alice is not authorized to perform: kms:GenerateDataKey/,
    );
    const forged = {
      ...request,
      Key: 'other',
      SSEKMSEncryptionContext: btoa(`{"aws:s3:arn":"${arn}"}`),
    };
    expect(await outcome(alice.putObject(forged))).toMatch(/^400 InvalidArgument/);
  });

  test('needs kms:Decrypt for a download, a copy and a part', async () => {
    const key = await scene.key(forAlice(['kms:GenerateDataKey']));
    const [alice, object] = [scene.as('alice'), { Bucket, Key: 'write-only' }];
    await alice.putObject({ ...object, Body, ...withKms(key) });
    const denied = /^403 AccessDenied: .* perform: kms:Decrypt/;
    expect(await outcome(alice.getObject(object))).toMatch(denied);
    const copy = alice.copyObject({ Bucket, Key: 'copy', CopySource: `${Bucket}/write-only` });
    expect(await outcome(copy)).toMatch(denied);
    expect(await outcome(uploadParts(alice, { ...object, ...withKms(key) }, ['a']))).toMatch(
      denied,
    );
    expect(await outcome(alice.headObject(object))).toBe('ok');
  });

  test.each([false, true])('follows the key at once (bucket key: %s)', async (BucketKeyEnabled) => {
    const KeyId = await scene.key();
    const [alice, object] = [scene.as('alice'), { Bucket, Key: 'revoked' }];
    const put = () => s3.putObject({ ...object, Body, ...withKms(KeyId), BucketKeyEnabled });
    await put();
    const grant = { KeyId, GranteePrincipal: USERS.alice, Operations: ['Decrypt' as const] };
    const { GrantId } = await scene.kms.createGrant(grant);
    expect(await textOf(alice.getObject(object))).toBe(Body);
    await scene.kms.revokeGrant({ KeyId, GrantId });
    expect(await outcome(alice.getObject(object))).toMatch(/^403 AccessDenied/);
    await scene.kms.rotateKeyOnDemand({ KeyId });
    expect(await textOf(s3.getObject(object))).toBe(Body);
    await scene.kms.disableKey({ KeyId });
    const disabled = `400 KMS.DisabledException: ${KeyId} is disabled.`;
    expect([await outcome(s3.getObject(object)), await outcome(put())]).toEqual([
      disabled,
      disabled,
    ]);
    await scene.kms.scheduleKeyDeletion({ KeyId });
    expect(await outcome(s3.getObject(object))).toMatch(/^400 KMS.KMSInvalidStateException/);
  });

  test("is a bucket's default, with one bucket key for each caller", async () => {
    const [bucket, key] = [await scene.bucket(), await scene.key()];
    const usual = { SSEAlgorithm: 'aws:kms', KMSMasterKeyID: key } as const;
    const Rules = [{ ApplyServerSideEncryptionByDefault: usual, BucketKeyEnabled: true }];
    await s3.putBucketEncryption({ Bucket: bucket, ServerSideEncryptionConfiguration: { Rules } });
    const objects = ['a', 'b', 'c'].map((Key) => ({ Bucket: bucket, Key }));
    for (const object of objects) {
      const written = await s3.putObject({ ...object, Body });
      expect(written).toMatchObject({ ...withKms(key), BucketKeyEnabled: true });
    }
    for (const object of objects) expect(await textOf(s3.getObject(object))).toBe(Body);
    const requestParameters = { encryptionContext: { 'aws:s3:arn': `arn:aws:s3:::${bucket}` } };
    expect(await kmsCalls(key)).toMatchObject([{ requestParameters }, { requestParameters }]);
    const object = { Bucket: bucket, Key: 'a' };
    expect(await outcome(scene.as('alice').getObject(object))).toMatch(/^403 .*kms:Decrypt/);
    const plain = await s3.putObject({ ...object, Body, ServerSideEncryption: 'AES256' });
    expect(plain.ServerSideEncryption).toBe('AES256');
    await s3.deleteBucketEncryption(object);
    expect((await s3.getBucketEncryption(object)).ServerSideEncryptionConfiguration?.Rules).toEqual(
      [
        {
          ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256' },
          BucketKeyEnabled: false,
          BlockedEncryptionTypes: { EncryptionType: ['SSE-C'] },
        },
      ],
    );
  });

  test('uses aws/s3 without a key, which every user of the account may use through S3', async () => {
    const [alice, object] = [scene.as('alice'), { Bucket, Key: 'managed' }];
    const { SSEKMSKeyId } = await alice.putObject({ ...object, Body, ...withKms() });
    const { KeyMetadata } = await scene.kms.describeKey({ KeyId: 'alias/aws/s3' });
    expect(KeyMetadata).toMatchObject({ Arn: SSEKMSKeyId, KeyManager: 'AWS' });
    expect(await textOf(alice.getObject(object))).toBe(Body);
  });

  test("uses another account's key if its policy allows", async () => {
    const theirs = scene.kmsAs('stranger');
    const statement = (AWS: string) => allow('kms:*', { Principal: { AWS }, Resource: '*' });
    const KeyId = (await theirs.createKey()).KeyMetadata?.Arn;
    const request = { Bucket, Key: 'foreign', Body, ...withKms(KeyId) };
    expect(await outcome(s3.putObject(request))).toMatch(/^403 AccessDenied/);
    await theirs.putKeyPolicy({
      KeyId,
      Policy: policy(statement(OTHER_ACCOUNT), statement(ACCOUNT)),
    });
    expect(await s3.putObject(request)).toMatchObject(withKms(KeyId));
    expect(await textOf(s3.getObject({ Bucket, Key: 'foreign' }))).toBe(Body);
  });

  test.each([
    [withKms('wrong'), "400 KMS.NotFoundException: Invalid keyId 'wrong'"],
    [
      withKms(`arn:aws:kms:eu-west-1:${ACCOUNT}:key/a`),
      '400 KMS.NotFoundException: Invalid arn eu-west-1',
    ],
    [
      { SSEKMSKeyId: 'alias/a' },
      '400 InvalidArgument: Server Side Encryption with AWS KMS managed',
    ],
    [{ ...withKms(), SSEKMSEncryptionContext: btoa('[]') }, '400 InvalidArgument: The header'],
    [
      { ServerSideEncryption: 'aws:kms:dsse' },
      "501 NotImplemented: Keyspan's S3 does not support DSSE",
    ],
  ] as const)('refuses %j', async (encryption, expected) => {
    expect(await outcome(s3.putObject({ Bucket, Key: 'a', Body, ...encryption }))).toContain(
      expected,
    );
  });
});

test('UpdateObjectEncryption moves an object to another key without touching its data', async () => {
  const [first, second] = [await scene.key(), await scene.key()];
  const object = { Bucket, Key: 'moved' };
  const [file = ''] = await scene.newFiles(() => s3.putObject({ ...object, Body }));
  const [before, { ETag, LastModified }] = [readFileSync(file), await s3.headObject(object)];
  const update = (KMSKeyArn: string, BucketKeyEnabled = false, target = object) =>
    s3.updateObjectEncryption({
      ...target,
      ObjectEncryption: { SSEKMS: { KMSKeyArn, BucketKeyEnabled } },
    });
  await update(first);
  await update(second);
  await scene.kms.disableKey({ KeyId: first });
  await update(second, true);
  const download = s3.getObject(object);
  expect(await download).toMatchObject({
    ETag,
    LastModified,
    ...withKms(second),
    BucketKeyEnabled: true,
  });
  expect(await textOf(download)).toBe(Body);
  expect(readFileSync(file)).toEqual(before);
  expect(await kmsActions(second)).toEqual(['ReEncrypt', 'Decrypt', 'GenerateDataKey', 'Decrypt']);
  for (const [arn, refusal] of [
    ['alias/a', /^400 InvalidRequest: .* Malformed ARN - doesn't start with 'arn:'$/],
    [second.replace(':key/', ':alias/'), /^400 InvalidRequest: Invalid KMS Key ARN format\./],
    [second.replace(ACCOUNT, OTHER_ACCOUNT), /^403 AccessDenied: .* from the same account as/],
  ] as const) {
    expect(await outcome(update(arn))).toMatch(refusal);
  }
  await s3.putObject({ ...object, Body, ...customerKey() });
  expect(await outcome(update(second))).toMatch(/^400 InvalidRequest: .* 'SSE-C' are not supp/);
});

describe('SSE-C', () => {
  test('is blocked in a new bucket', async () => {
    const put = s3.putObject({ Bucket: await scene.bucket(), Key: 'a', Body, ...customerKey() });
    expect(await outcome(put)).toMatch(/^403 AccessDenied: .* this bucket has blocked upload/);
  });

  test('needs the key of each version', async () => {
    const object = { Bucket: await scene.bucket({ versioning: true, allowsSseC: true }), Key: 'a' };
    const [first, second] = [customerKey(), customerKey()];
    const written = await s3.putObject({ ...object, Body, ...first });
    expect(written.SSECustomerKeyMD5).toBe(first.SSECustomerKeyMD5);
    expect(written.ServerSideEncryption).toBeUndefined();
    await s3.putObject({ ...object, Body: 'newer', ...second });
    const { VersionId } = written;
    expect(await textOf(s3.getObject({ ...object, ...first, VersionId }))).toBe(Body);
    expect(await outcome(s3.getObject({ ...object, ...first }))).toMatch(
      /^403 .* correct secret key/,
    );
    expect(await outcome(s3.getObject(object))).toMatch(
      /^400 InvalidRequest: The object was stored/,
    );
    expect(await outcome(s3.headObject(object))).toMatch(/^400/);
    await s3.putObject({ ...object, Body });
    expect(await outcome(s3.getObject({ ...object, ...first }))).toMatch(/are not applicable/);
  });

  test('protects parts and copies, and its key is written nowhere', async () => {
    const [key, object] = [customerKey(), { Bucket, Key: 'secret' }];
    const upload = await uploadParts(s3, { ...object, ...key }, [Body]);
    const part = { ...object, UploadId: upload.UploadId, PartNumber: 2, Body };
    expect(await outcome(s3.uploadPart(part))).toMatch(/initiate requested encryption/);
    expect(await outcome(s3.uploadPart({ ...part, ...customerKey() }))).toMatch(/did not match/);
    await s3.completeMultipartUpload({ ...part, MultipartUpload: upload.MultipartUpload });
    const copy = { Bucket, Key: 'revealed', CopySource: `${Bucket}/secret` };
    expect(await outcome(s3.copyObject(copy))).toMatch(/^400 InvalidRequest/);
    const source = Object.entries(key).map(([name, value]) => [`CopySource${name}`, value]);
    await s3.copyObject({ ...copy, ...(Object.fromEntries(source) as object) });
    expect(await textOf(s3.getObject({ Bucket, Key: 'revealed' }))).toBe(Body);

    const raw = Buffer.from(key.SSECustomerKey, 'base64');
    const secrets = [raw, raw.toString('hex'), key.SSECustomerKey, key.SSECustomerKeyMD5, Body];
    const { root } = scene.daemon.home;
    const paths = readdirSync(root, { recursive: true, encoding: 'utf8' }).map((one) =>
      join(root, one),
    );
    for (const path of paths.filter((one) => statSync(one, { throwIfNoEntry: false })?.isFile())) {
      // a backup that is being written gets its final name meanwhile
      const content = await readFile(path).catch(() => readFile(path.replace(/\.new$/, '')));
      expect(
        secrets.filter((secret) => content.includes(secret)),
        path,
      ).toEqual([]);
    }
  });

  const { SSECustomerKey: key, SSECustomerKeyMD5: digest } = customerKey();
  test.each([
    [['AES256', key, md5('other', 'base64')], 'The calculated MD5 hash of the key did not match'],
    [['AES256', key], 'provide the client calculated MD5'],
    [['AES256', btoa('short'), md5('short', 'base64')], 'The secret key was invalid'],
    [['AES256'], 'provide an appropriate secret key'],
    [['DES', key, digest], 'InvalidEncryptionAlgorithmError'],
    [['AES256', key, digest, 'AES256'], 'is incompatible with the encryption method'],
  ])('refuses invalid headers (%#)', async (values, expected) => {
    const endings = ['-customer-algorithm', '-customer-key', '-customer-key-md5', ''];
    const pairs = values.map((value, at) => [`x-amz-server-side-encryption${endings[at]}`, value]);
    const headers = Object.fromEntries(pairs) as Record<string, string>;
    const { status, text } = await scene.raw(`PUT /${Bucket}/a`, { headers, body: Body });
    expect([status, text]).toEqual([400, expect.stringContaining(expected)]);
    expect(text).not.toContain(key);
  });
});

describe('a file on disk does not decrypt', () => {
  const damaged = /^500 InternalError: The object cannot be decrypted/;
  const flip = (at: number) => (bytes: Buffer) =>
    bytes.map((byte, i) => (i === at ? byte ^ 1 : byte));

  test.each<[string, (bytes: Buffer) => Uint8Array]>([
    ['its header was changed', flip(10)],
    ['its data was changed', flip(20)],
    ['it was truncated', (bytes) => bytes.subarray(0, -1)],
    ['it was extended', (bytes) => Buffer.concat([bytes, Buffer.of(0)])],
  ])('if %s', async (_, change) => {
    const object = { Bucket, Key: 'altered' };
    const [file = ''] = await scene.newFiles(() => s3.putObject({ ...object, Body }));
    writeFileSync(file, change(readFileSync(file)));
    expect(await outcome(s3.getObject(object))).toMatch(damaged);
    rmSync(file);
    expect(await outcome(s3.getObject(object))).toMatch(damaged);
  });

  test('in the place of another, even under the same data key', async () => {
    const [object, part] = [{ Bucket, Key: 'swapped' }, randomBytes(5 * MIB)];
    const [one = '', other = ''] = await scene.newFiles(async () =>
      s3.completeMultipartUpload(await uploadParts(s3, object, [part, part])),
    );
    copyFileSync(one, other);
    const first = (PartNumber: number) => outcome(s3.getObject({ ...object, PartNumber }));
    expect([await first(1), await first(2)].sort()).toEqual([expect.stringMatching(damaged), 'ok']);
  });

  test('beyond a chunk that was moved, and the download then breaks off', async () => {
    const [object, data] = [{ Bucket, Key: 'reordered' }, randomBytes(4 * 65_536)];
    const [file = ''] = await scene.newFiles(() => s3.putObject({ ...object, Body: data }));
    const bytes = readFileSync(file);
    const chunk = (index: number): number => 11 + index * 65_552;
    writeFileSync(file, bytes.copyWithin(chunk(2), chunk(1), chunk(2)));
    await expect(bytesOf(s3.getObject(object))).rejects.toThrow(/aborted|hang up/);
    const intact = s3.getObject({ ...object, Range: 'bytes=-65536' });
    expect(await bytesOf(intact)).toEqual(data.subarray(-65_536));
  });
});

describe('a bucket policy', () => {
  async function protect(
    ...statements: ((arn: string) => object)[]
  ): Promise<{ Bucket: string; Key: string }> {
    const name = await scene.bucket({ allowsSseC: true });
    const Policy = policy(...statements.map((statement) => statement(`arn:aws:s3:::${name}`)));
    await s3.putBucketPolicy({ Bucket: name, Policy });
    return { Bucket: name, Key: 'a' };
  }
  const deny = (Condition: object) => (arn: string) => {
    return {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:PutObject',
      Resource: `${arn}/*`,
      Condition,
    };
  };
  const share = (AWS: string) => (arn: string) =>
    allow('s3:GetObject', { Principal: { AWS }, Resource: `${arn}/*` });

  test('denies uploads without the right encryption, also in parts', async () => {
    const key = await scene.key();
    const object = await protect(
      deny({ StringNotEquals: { 's3:x-amz-server-side-encryption': 'aws:kms' } }),
      deny({ StringNotEquals: { 's3:x-amz-server-side-encryption-aws-kms-key-id': key } }),
    );
    const denied =
      `403 AccessDenied: User: arn:aws:iam::${ACCOUNT}:root is not authorized to perform: ` +
      `s3:PutObject on resource: "arn:aws:s3:::${object.Bucket}/a" with an explicit deny in a ` +
      'resource-based policy';
    for (const encryption of [{}, withKms(), customerKey()]) {
      expect(await outcome(s3.putObject({ ...object, Body, ...encryption }))).toBe(denied);
    }
    await s3.putObject({ ...object, Body, ...withKms(key) });
    await s3.completeMultipartUpload(await uploadParts(s3, { ...object, ...withKms(key) }, [Body]));
  });

  test.each([
    { Null: { 's3:x-amz-server-side-encryption-customer-algorithm': 'false' } },
    { Bool: { 'aws:SecureTransport': 'false' } },
  ])('denies by %j', async (condition) => {
    const object = await protect(deny(condition));
    expect(await outcome(s3.putObject({ ...object, Body, ...customerKey() }))).toMatch(/^403/);
  });

  test('that requires SSE-C also requires it for completing an upload', async () => {
    const name = 's3:x-amz-server-side-encryption-customer-algorithm';
    const object = await protect(deny({ Null: { [name]: 'true' } }));
    const upload = await uploadParts(s3, { ...object, ...customerKey() }, [Body]);
    const { UploadId, MultipartUpload } = upload;
    const withoutKey = s3.completeMultipartUpload({ ...object, UploadId, MultipartUpload });
    expect(await outcome(withoutKey)).toMatch(/^403 AccessDenied/);
    expect(await outcome(s3.completeMultipartUpload(upload))).toBe('ok');
  });

  test('that requires TLS is explained with the option that gives it', async () => {
    const { Bucket: name } = await protect(deny({ Bool: { 'aws:SecureTransport': 'false' } }));
    await outcome(s3.putObject({ Bucket: name, Key: 'a', Body }));
    const records = (await scene.audit()).map((record) => JSON.stringify(record));
    expect(records.findLast((record) => record.includes(name))).toContain('keyspan env --tls');
  });

  test('is enough within the account, and is needed from another', async () => {
    const [shared, closed] = [
      await protect(share(USERS.nobody), share(OTHER_ACCOUNT)),
      { Bucket, Key: 'a' },
    ];
    for (const object of [shared, closed]) await s3.putObject({ ...object, Body });
    const read = (name: keyof typeof USERS, object: typeof shared) =>
      outcome(scene.as(name).getObject(object));
    for (const name of ['alice', 'nobody', 'stranger'] as const)
      expect(await read(name, shared)).toBe('ok');
    expect(await read('alice', closed)).toBe('ok');
    expect(await read('nobody', closed)).toMatch(/because no identity-based policy allows/);
    expect(await read('stranger', closed)).toBe('403 AccessDenied: Access Denied');
    expect(await read('nobody', { ...shared, Key: 'absent' })).toMatch(/^403 .* s3:ListBucket/);
    expect(await read('alice', { ...shared, Key: 'absent' })).toMatch(/^404/);
    await s3.putObject({ ...shared, Body, ...withKms() });
    expect(await read('stranger', shared)).toMatch(/^403 .* kms:Decrypt/);
  });

  test('is validated, is public only on request, and cannot lock the root out', async () => {
    const { Bucket: name } = await protect((arn) => {
      return { Effect: 'Deny', Principal: '*', Action: 's3:*', Resource: [arn] };
    });
    const [bucket, arn] = [{ Bucket: name }, `arn:aws:s3:::${name}`];
    expect(await outcome(s3.listObjects(bucket))).toMatch(/^403/);
    await s3.deleteBucketPolicy(bucket);
    const put = (statement: object) =>
      outcome(s3.putBucketPolicy({ ...bucket, Policy: policy(statement) }));
    expect(await put(share(ACCOUNT)('arn:aws:s3:::other'))).toMatch(/Policy has invalid resource/);
    expect(await put({ ...share(ACCOUNT)(arn), Resource: arn })).toMatch(/does not apply to any/);
    expect(await put(share('*')(arn))).toMatch(/^403 .* BlockPublicPolicy/);
    await s3.putObject({ ...bucket, Key: 'a', Body });
    await s3.putObject({ ...bucket, Key: 'b', Body, ...withKms() });
    const anonymous = (key: string) => fetch(`${scene.url}/${name}/${key}`);
    expect((await anonymous('a')).status).toBe(403);
    await s3.deletePublicAccessBlock(bucket);
    expect(await put(share('*')(arn))).toBe('ok');
    expect(await (await anonymous('a')).text()).toBe(Body);
    expect(await (await anonymous('b')).text()).toContain('require AWS Signature Version 4');
  });

  test('is explained, with the KMS call behind the action', async () => {
    const key = await scene.key(forAlice(['kms:GenerateDataKey']));
    const object = await protect(deny({ Null: { 's3:x-amz-server-side-encryption': 'true' } }));
    await s3.putObject({ ...object, Body, ...withKms(key) });
    const resource = `s3://${object.Bucket}/a`;
    const explain = (action: string, more = {}) =>
      scene.operate('PolicyExplain', { principal: 'alice', action, resource, ...more });
    expect((await explain('s3:PutObject')).denial?.reason).toMatch(
      /of the bucket policy explicitly/,
    );
    const allowed = { allowed: true, kms: { action: 'kms:GenerateDataKey', resource: key } };
    expect(await explain('s3:PutObject', { key })).toMatchObject(allowed);
    await expect(explain('s3:ListBucket')).rejects.toThrow('needs a resource such as s3://BUCKET.');
    await expect(explain('s3:Fly')).rejects.toThrow('has no permission s3:Fly');
    const words = [
      'policy',
      'explain',
      '--as',
      'alice',
      '--action',
      's3:GetObject',
      '--resource',
      resource,
    ];
    const { code, stdout } = await keyspan(words, { home: scene.daemon.home.root });
    expect(code).toBe(1);
    expect(String(stdout)).toMatch(
      /S3 calls kms:Decrypt on arn:[^]*^DENIED: .* perform: kms:Decrypt/m,
    );
  });
});

test('each request has an audit record, and a denial says what would allow it', async () => {
  const object = { Bucket, Key: 'audited' };
  await s3.putObject({ ...object, Body, ...withKms() });
  await outcome(scene.as('nobody').getObject(object));
  await kmsCalls('');
  const ARN = `arn:aws:s3:::${Bucket}/audited`;
  const common = { eventSource: 's3.amazonaws.com', eventCategory: 'Data' };
  const fixes = [{ statement: { Action: 's3:GetObject', Resource: ARN } }];
  expect(
    (await scene.audit()).filter(({ resources }) => JSON.stringify(resources)?.includes(ARN)),
  ).toMatchObject([
    {
      ...common,
      eventName: 'PutObject',
      requestParameters: { bucketName: Bucket, key: 'audited' },
      responseElements: { 'x-amz-server-side-encryption': 'aws:kms' },
      resources: [{ type: 'AWS::S3::Object', ARN }],
    },
    { ...common, errorCode: 'AccessDenied', additionalEventData: { denial: { fixes } } },
  ]);
});
