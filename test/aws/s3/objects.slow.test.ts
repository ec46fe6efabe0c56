import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { crc32 } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  bytesOf,
  md5,
  MIB,
  outcome,
  policy,
  S3Scene,
  textOf,
  uploadParts,
  withKms,
} from '../../support/aws/s3-scene.js';

let scene: S3Scene;
let s3: S3Scene['s3'];
let Bucket: string;
beforeAll(async () => {
  scene = await S3Scene.open();
  ({ s3 } = scene);
  Bucket = await scene.bucket();
});
afterAll(() => scene?.[Symbol.asyncDispose]());

const CHUNK = 65_536;
const crc = (data: Buffer): string =>
  Buffer.from(crc32(data).toString(16).padStart(8, '0'), 'hex').toString('base64');

describe('buckets', () => {
  test('have unique names, a region, and an owner', async () => {
    const europe = scene.as('test', { region: 'eu-west-3' });
    await europe.createBucket({ Bucket: 'paris' });
    expect(await outcome(europe.createBucket({ Bucket: 'paris' }))).toMatch(/^409 .*OwnedByYou/);
    expect(await outcome(s3.createBucket({ Bucket }))).toBe('ok');
    expect(await outcome(scene.as('stranger').createBucket({ Bucket }))).toMatch(/AlreadyExists/);
    expect(await outcome(s3.createBucket({ Bucket: 'Upper' }))).toMatch(/InvalidBucketName/);
    expect((await s3.getBucketLocation({ Bucket: 'paris' })).LocationConstraint).toBe('eu-west-3');
    expect(await outcome(s3.listObjectsV2({ Bucket: 'paris' }))).toMatch(/^301 PermanentRedirect/);
    const following = scene.as('test', { followRegionRedirects: true });
    expect((await following.headBucket({ Bucket: 'paris' })).BucketRegion).toBe('eu-west-3');
    const first = await s3.listBuckets({ MaxBuckets: 1 });
    const second = await s3.listBuckets({ ContinuationToken: first.ContinuationToken });
    const names = [first, second].map(({ Buckets }) => Buckets?.map(({ Name }) => Name));
    expect(names).toEqual([[Bucket], ['paris']]);
    expect((await scene.as('stranger').listBuckets()).Buckets).toEqual([]);
    const ExpectedBucketOwner = '999999999999';
    expect(await outcome(s3.listObjects({ Bucket, ExpectedBucketOwner }))).toMatch(/^403/);
  });

  test('can be deleted once they are empty, along with their uploads', async () => {
    const object = { Bucket: await scene.bucket(), Key: 'a' };
    const files = await scene.newFiles(async () => {
      await s3.putObject({ ...object, Body: 'a' });
      await uploadParts(s3, object, ['part']);
      expect(await outcome(s3.deleteBucket(object))).toMatch(/^409 BucketNotEmpty/);
      await s3.deleteObject(object);
      await s3.deleteBucket(object);
    });
    expect(files).toEqual([]);
    expect(await outcome(s3.getObject(object))).toMatch(/^404 NoSuchBucket/);
  });
});

describe('an object', () => {
  test.each([0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 8 * CHUNK, 17 * CHUNK + 5])(
    'of %i bytes comes back with its ETag and checksum',
    async (size) => {
      const [object, Body] = [{ Bucket, Key: 'sized' }, randomBytes(size)];
      const expected = { ETag: `"${md5(Body)}"`, ChecksumCRC32: crc(Body) };
      expect(await s3.putObject({ ...object, Body })).toMatchObject(expected);
      const download = s3.getObject(object);
      expect(await download).toMatchObject({ ...expected, ServerSideEncryption: 'AES256' });
      expect(await bytesOf(download)).toEqual(Body);
    },
  );

  test('can be streamed with a trailing checksum', async () => {
    const [object, data] = [{ Bucket, Key: 'streamed' }, randomBytes(200_000)];
    const Body = Readable.from([data.subarray(0, 70_000), data.subarray(70_000)]);
    await s3.putObject({ ...object, Body, ContentLength: data.length, ContentEncoding: 'gzip' });
    const download = s3.getObject(object);
    expect(await download).toMatchObject({ ContentEncoding: 'gzip', ChecksumCRC32: crc(data) });
    expect(await bytesOf(download)).toEqual(data);
  });

  test('keeps its metadata, which a download may override', async () => {
    const object = { Bucket, Key: 'described' };
    const described = {
      CacheControl: 'no-cache',
      ContentDisposition: 'inline',
      ContentLanguage: 'fr',
      ContentType: 'text/plain',
      Metadata: { colour: 'dark  red' },
      StorageClass: 'STANDARD_IA',
    } as const;
    await s3.putObject({ ...object, ...described, Body: 'a', Tagging: 'team=a+b&empty=' });
    expect(await s3.headObject(object)).toMatchObject({ ...described, TagCount: 2 });
    const overrides = { ResponseContentType: 'a/b', ResponseContentDisposition: 'x; name="é"' };
    const overridden = { ContentType: 'a/b', ContentDisposition: 'x; name="é"' };
    expect(await s3.headObject({ ...object, ...overrides })).toMatchObject(overridden);
    const split = s3.getObject({ ...object, ResponseContentType: 'a\r\nb: c' });
    expect(await outcome(split)).toMatch(/^400 InvalidArgument/);
    const large = s3.putObject({
      ...object,
      Body: Buffer.alloc(0),
      Metadata: { a: 'a'.repeat(2_048) },
    });
    expect(await outcome(large)).toMatch(/^400 MetadataTooLarge/);
  });

  test('has tags', async () => {
    const object = { Bucket, Key: 'tagged' };
    await s3.putObject({ ...object, Body: 'a', Tagging: 'team=a+b' });
    expect((await s3.getObjectTagging(object)).TagSet).toEqual([{ Key: 'team', Value: 'a b' }]);
    const TagSet = [{ Key: 'n', Value: ' 007 ' }];
    await s3.putObjectTagging({ ...object, Tagging: { TagSet } });
    expect((await s3.getObjectTagging(object)).TagSet).toEqual(TagSet);
    const twice = s3.putObjectTagging({ ...object, Tagging: { TagSet: [...TagSet, ...TagSet] } });
    expect(await outcome(twice)).toMatch(/^400 InvalidTag/);
    await s3.deleteObjectTagging(object);
    expect((await s3.getObjectTagging(object)).TagSet).toEqual([]);
  });

  test('serves ranges', async () => {
    const [object, Body] = [{ Bucket, Key: 'ranged' }, randomBytes(10 * CHUNK)];
    await s3.putObject({ ...object, Body });
    const size = Body.length;
    for (const [Range, start, end] of [
      ['bytes=0-0', 0, 1],
      [`bytes=${CHUNK - 1}-${9 * CHUNK}`, CHUNK - 1, 9 * CHUNK + 1],
      [`bytes=${CHUNK}-${2 * CHUNK - 1}`, CHUNK, 2 * CHUNK],
      ['bytes=-5', size - 5, size],
      [`bytes=${size - 1}-`, size - 1, size],
      ['bytes=7-99999999', 7, size],
    ] as const) {
      const download = s3.getObject({ ...object, Range });
      expect((await download).ContentRange).toBe(`bytes ${start}-${end - 1}/${size}`);
      expect(await bytesOf(download)).toEqual(Body.subarray(start, end));
    }
    for (const Range of ['bytes=5-1', 'bytes=0-1,4-5', 'lines=1-2']) {
      expect(await s3.headObject({ ...object, Range })).toMatchObject({ ContentLength: size });
    }
    for (const Range of [`bytes=${size}-`, 'bytes=-0']) {
      expect(await outcome(s3.getObject({ ...object, Range }))).toMatch(/^416 InvalidRange/);
    }
  });

  test('is read only if the conditions hold', async () => {
    const object = { Bucket, Key: 'conditional' };
    await s3.putObject({ ...object, Body: 'a' });
    const { ETag, LastModified: now } = await s3.headObject(object);
    const earlier = new Date(Number(now) - 1_000);
    for (const [conditions, expected] of [
      [{ IfMatch: `"other", ${ETag}` }, 'ok'],
      [{ IfMatch: '"other"' }, '412'],
      [{ IfNoneMatch: ETag }, '304'],
      [{ IfModifiedSince: now }, '304'],
      [{ IfModifiedSince: earlier }, 'ok'],
      [{ IfModifiedSince: new Date('2099-01-01') }, 'ok'],
      [{ IfUnmodifiedSince: earlier }, '412'],
      [{ IfMatch: ETag, IfUnmodifiedSince: earlier }, 'ok'],
      [{ IfNoneMatch: ETag, IfModifiedSince: earlier }, '304'],
    ] as const) {
      expect(await outcome(s3.getObject({ ...object, ...conditions }))).toMatch(expected);
    }
  });

  test('is written by exactly one of several conditional writers', async () => {
    const object = { Bucket, Key: 'lock' };
    const race = async (condition: object): Promise<number> => {
      const put = () => outcome(s3.putObject({ ...object, ...condition, Body: randomBytes(8) }));
      const outcomes = await Promise.all(Array.from({ length: 8 }, put));
      for (const one of outcomes) expect(one).toMatch(/^(?:ok|412 PreconditionFailed)/);
      return outcomes.filter((one) => one === 'ok').length;
    };
    expect(
      await outcome(s3.putObject({ ...object, Body: Buffer.alloc(0), IfMatch: '"a"' })),
    ).toMatch(/^404/);
    expect(await race({ IfNoneMatch: '*' })).toBe(1);
    expect(await race({ IfMatch: (await s3.headObject(object)).ETag })).toBe(1);
    expect(await outcome(s3.deleteObject({ ...object, IfMatch: '"a"' }))).toMatch(/^412/);
    await s3.deleteObject({ ...object, IfMatch: (await s3.headObject(object)).ETag });
    expect(await outcome(s3.getObject(object))).toMatch(/^404 NoSuchKey/);
  });

  test('is whole for its readers while it is being replaced', async () => {
    const object = { Bucket, Key: 'busy' };
    const [old, next] = [randomBytes(5 * MIB), randomBytes(MIB)];
    const upload = await uploadParts(s3, object, [old, old]);
    const files = await scene.newFiles(async () => {
      await s3.completeMultipartUpload(upload);
      const begun = await s3.getObject(object);
      await s3.putObject({ ...object, Body: next });
      expect(md5(await bytesOf(Promise.resolve(begun)))).toBe(md5(Buffer.concat([old, old])));
    });
    expect(files).toHaveLength(1);
    await expect.poll(() => scene.files().join()).not.toContain(upload.UploadId);
  });

  test('is copied with or without its metadata and tags', async () => {
    const [Key, CopySource] = ['from é+', `${Bucket}/${encodeURIComponent('from é+')}`];
    const original = { ContentType: 'a/b', Metadata: { a: '1' } };
    const { ETag } = await s3.putObject({ Bucket, Key, Body: 'a', ...original, Tagging: 't=1' });
    const copy = { Bucket, Key: 'copy', CopySource, Metadata: { b: '2' }, Tagging: 'u=2&v=3' };
    expect((await s3.copyObject(copy)).CopyObjectResult).toMatchObject({ ETag });
    expect(await s3.headObject(copy)).toMatchObject({ ...original, TagCount: 1 });
    await s3.copyObject({ ...copy, MetadataDirective: 'REPLACE', TaggingDirective: 'REPLACE' });
    const replaced = { ContentType: 'binary/octet-stream', Metadata: { b: '2' }, TagCount: 2 };
    expect(await s3.headObject(copy)).toMatchObject(replaced);
    const summed = await s3.copyObject({ ...copy, ChecksumAlgorithm: 'SHA256' });
    const sha256 = createHash('sha256').update('a').digest('base64');
    expect(summed.CopyObjectResult?.ChecksumSHA256).toBe(sha256);
    expect(await outcome(s3.copyObject({ ...copy, CopySourceIfNoneMatch: ETag }))).toMatch(/^412/);
    expect(await outcome(s3.copyObject({ ...copy, IfNoneMatch: '*' }))).toMatch(/^412/);
    expect(await outcome(s3.copyObject({ Bucket, Key, CopySource }))).toMatch(/object to itself/);
  });
});

test('any name is only a name', async () => {
  const bucket = { Bucket: await scene.bucket() };
  const keys = [
    '../../x',
    '/a',
    'a//b/',
    'a\0b',
    'a\x01',
    'a',
    ' +%&<\r\n',
    '😀',
    '\uffee',
    '?#\\',
  ];
  keys.push('\0'.repeat(1_024), 'é'.repeat(512));
  const files = await scene.newFiles(async () => {
    for (const Key of keys) await s3.putObject({ ...bucket, Key, Body: Key });
  });
  expect(files.filter((path) => /\/[0-9a-f]{32}$/.test(path))).toHaveLength(keys.length);
  for (const Key of keys) expect(await textOf(s3.getObject({ ...bucket, Key }))).toBe(Key);
  const { Contents = [] } = await s3.listObjectsV2({ ...bucket, EncodingType: 'url' });
  const listed = Contents.map(({ Key = '' }) => decodeURIComponent(Key.replaceAll('+', ' ')));
  expect(listed).toEqual(keys.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b))));
  const long = s3.putObject({ ...bucket, Key: `${'é'.repeat(512)}a`, Body: Buffer.alloc(0) });
  expect(await outcome(long)).toMatch(/^400 KeyTooLongError/);
});

test('listings have pages, prefixes and delimiters', async () => {
  const bucket = { Bucket: await scene.bucket(), Delimiter: '/', MaxKeys: 2 };
  for (const Key of ['a', 'b/1', 'b/2', 'c/d/1', 'e'])
    await s3.putObject({ ...bucket, Key, Body: Buffer.alloc(0) });
  const first = await s3.listObjectsV2(bucket);
  expect(first).toMatchObject({ Contents: [{ Key: 'a' }], CommonPrefixes: [{ Prefix: 'b/' }] });
  expect(first).toMatchObject({ KeyCount: 2, IsTruncated: true });
  const second = await s3.listObjectsV2({
    ...bucket,
    ContinuationToken: first.NextContinuationToken,
  });
  expect(second).toMatchObject({ Contents: [{ Key: 'e' }], CommonPrefixes: [{ Prefix: 'c/' }] });
  expect(second.IsTruncated).toBe(false);
  expect(await s3.listObjects(bucket)).toMatchObject({ NextMarker: 'b/' });
  const after = await s3.listObjectsV2({ ...bucket, Prefix: 'b/', StartAfter: 'b/1' });
  expect(after.Contents).toMatchObject([{ Key: 'b/2', Size: 0, StorageClass: 'STANDARD' }]);
  const forged = s3.listObjectsV2({ ...bucket, ContinuationToken: '?' });
  expect(await outcome(forged)).toMatch(/^400 InvalidArgument/);
});

test('a versioned bucket keeps versions behind delete markers', async () => {
  const object = { Bucket: await scene.bucket({ versioning: true }), Key: 'a' };
  const { VersionId: first } = await s3.putObject({ ...object, Body: 'one' });
  const { VersionId: second } = await s3.putObject({ ...object, Body: 'two' });
  const { VersionId: marker, DeleteMarker } = await s3.deleteObject(object);
  expect(DeleteMarker).toBe(true);
  expect(await outcome(s3.getObject(object))).toMatch(/^404 NoSuchKey/);
  expect(await outcome(s3.getObject({ ...object, VersionId: marker }))).toMatch(/^405/);
  expect(await textOf(s3.getObject({ ...object, VersionId: first }))).toBe('one');
  expect((await s3.listObjectsV2(object)).KeyCount).toBe(0);
  expect(await s3.listObjectVersions(object)).toMatchObject({
    DeleteMarkers: [{ VersionId: marker, IsLatest: true }],
    Versions: [{ VersionId: second, IsLatest: false }, { VersionId: first }],
  });
  const Objects = [marker, second, 'wrong'].map((VersionId) => ({ Key: 'a', VersionId }));
  expect(await s3.deleteObjects({ ...object, Delete: { Objects } })).toMatchObject({
    Deleted: [{ DeleteMarker: true, DeleteMarkerVersionId: marker }, { VersionId: second }],
    Errors: [{ Code: 'NoSuchVersion', VersionId: 'wrong' }],
  });
  expect(await outcome(s3.getObject({ ...object, VersionId: second }))).toMatch(/NoSuchVersion/);
  const CopySource = `${object.Bucket}/a?versionId=${first}`;
  expect(await s3.copyObject({ ...object, CopySource })).toMatchObject({
    CopySourceVersionId: first,
  });
});

test('DeleteObjects takes 1,000 keys', async () => {
  const bucket = { Bucket: await scene.bucket() };
  const Objects = Array.from({ length: 1_000 }, (_, at) => ({ Key: ` 00${at}\r` }));
  await Promise.all(
    Objects.slice(0, 130).map((one) => s3.putObject({ ...bucket, ...one, Body: Buffer.alloc(0) })),
  );
  const { Deleted, Errors } = await s3.deleteObjects({
    ...bucket,
    Delete: { Objects, Quiet: true },
  });
  expect([Deleted, Errors]).toEqual([undefined, undefined]);
  expect((await s3.listObjectsV2(bucket)).KeyCount).toBe(0);
  const more = s3.deleteObjects({ ...bucket, Delete: { Objects: [...Objects, { Key: 'a' }] } });
  expect(await outcome(more)).toMatch(/^400 MalformedXML/);
});

describe('a multipart upload', () => {
  const parts = [randomBytes(5 * MIB + 3), randomBytes(100)] as const;
  const whole = Buffer.concat(parts);

  test('takes parts in any order, and keeps only those that it names', async () => {
    const object = { Bucket, Key: 'parts' };
    const { UploadId } = await s3.createMultipartUpload({ ...object, ContentType: 'a/b' });
    const upload = { ...object, UploadId };
    const put = async (PartNumber: number, Body: string | Buffer) => {
      return { PartNumber, ETag: (await s3.uploadPart({ ...upload, PartNumber, Body })).ETag };
    };
    const [last, unused, replaced] = [
      await put(10_000, parts[1]),
      await put(9, 'a'),
      await put(2, 'b'),
    ];
    const first = await put(2, parts[0]);
    const page = await s3.listParts({ ...upload, MaxParts: 1, PartNumberMarker: '2' });
    expect(page).toMatchObject({ Parts: [unused], IsTruncated: true, NextPartNumberMarker: '9' });
    expect((await s3.listMultipartUploads({ Bucket, Prefix: 'parts' })).Uploads).toMatchObject([
      { Key: 'parts', UploadId },
    ]);
    const complete = (...Parts: (typeof first)[]) =>
      s3.completeMultipartUpload({ ...upload, MultipartUpload: { Parts } });
    expect(await outcome(complete(last, first))).toMatch(/^400 InvalidPartOrder/);
    expect(await outcome(complete(replaced, last))).toMatch(/^400 InvalidPart:/);
    expect(await outcome(complete(unused, last))).toMatch(/^400 EntityTooSmall/);
    const ETag = `"${md5(Buffer.from(md5(parts[0]) + md5(parts[1]), 'hex'))}-2"`;
    // the second is a client's retry
    for (const _ of [1, 2]) expect(await complete(first, last)).toMatchObject({ ETag });
    expect(scene.files().filter((path) => path.includes(UploadId ?? ''))).toHaveLength(2);
    expect(await outcome(put(1, 'late'))).toMatch(/^404 NoSuchUpload/);

    const Range = `bytes=${5 * MIB}-${5 * MIB + 9}`;
    expect(await bytesOf(s3.getObject({ ...object, Range }))).toEqual(whole.subarray(5 * MIB, -93));
    const second = s3.getObject({ ...object, PartNumber: 2 });
    expect(await second).toMatchObject({ PartsCount: 2, ContentType: 'a/b' });
    expect(await bytesOf(second)).toEqual(parts[1]);
    expect(await outcome(s3.getObject({ ...object, PartNumber: 3 }))).toMatch(/^416/);
  });

  test('has a checksum of the full object', async () => {
    const object = { Bucket, Key: 'full' };
    const kind = { ChecksumAlgorithm: 'CRC32', ChecksumType: 'FULL_OBJECT' } as const;
    const upload = await uploadParts(s3, { ...object, ...kind }, parts);
    const wrong = s3.completeMultipartUpload({ ...upload, ChecksumCRC32: crc(parts[0]) });
    expect(await outcome(wrong)).toMatch(/^400 BadDigest/);
    const short = s3.completeMultipartUpload({ ...upload, MpuObjectSize: 1 });
    expect(await outcome(short)).toMatch(/^400 InvalidRequest/);
    await s3.completeMultipartUpload({ ...upload, ChecksumCRC32: crc(whole) });
    const head = await s3.headObject({ ...object, ChecksumMode: 'ENABLED' });
    expect(head).toMatchObject({ ChecksumCRC32: crc(whole), ChecksumType: 'FULL_OBJECT' });
  });

  test('has a composite checksum', async () => {
    const object = { Bucket, Key: 'composite' };
    const sha = (data: Buffer): Buffer => createHash('sha256').update(data).digest();
    const upload = await uploadParts(s3, { ...object, ChecksumAlgorithm: 'SHA256' }, parts);
    const other = s3.uploadPart({ ...upload, PartNumber: 3, Body: 'a' });
    expect(await outcome(other)).toMatch(/expected checksum Type: sha256, actual .*: crc32/);
    const { ChecksumSHA256 } = await s3.completeMultipartUpload(upload);
    expect(ChecksumSHA256).toBe(`${sha(Buffer.concat(parts.map(sha))).toString('base64')}-2`);
    const described = parts.map((part) => ({ ChecksumSHA256: sha(part).toString('base64') }));
    const attributes = s3.getObjectAttributes({ ...object, ObjectAttributes: ['ObjectParts'] });
    expect((await attributes).ObjectParts).toMatchObject({ TotalPartsCount: 2, Parts: described });
    const part = s3.headObject({ ...object, PartNumber: 2, ChecksumMode: 'ENABLED' });
    expect(await part).toMatchObject(described[1] ?? {});
  });

  test('copies ranges, and leaves nothing behind when it is aborted', async () => {
    await s3.putObject({ Bucket, Key: 'digits', Body: '0123456789' });
    const begin = async () => {
      const { UploadId } = await s3.createMultipartUpload({ Bucket, Key: 'excerpt' });
      const upload = { Bucket, Key: 'excerpt', UploadId, PartNumber: 1 };
      const copy = { ...upload, CopySource: `${Bucket}/digits`, CopySourceRange: 'bytes=2-4' };
      const { CopyPartResult } = await s3.uploadPartCopy(copy);
      return { ...copy, MultipartUpload: { Parts: [{ PartNumber: 1, ...CopyPartResult }] } };
    };
    expect(await scene.newFiles(async () => s3.abortMultipartUpload(await begin()))).toEqual([]);
    const upload = await begin();
    const beyond = s3.uploadPartCopy({ ...upload, CopySourceRange: 'bytes=2-10' });
    expect(await outcome(beyond)).toMatch(/^400 InvalidArgument: Range specified is not valid/);
    expect(await s3.completeMultipartUpload(upload)).toHaveProperty('ChecksumCRC64NVME');
    expect(await textOf(s3.getObject({ Bucket, Key: 'excerpt' }))).toBe('234');
  });
});

test('an object can be copied onto itself while the bucket has its encryption set', async () => {
  const bucket = { Bucket: await scene.bucket() };
  await s3.putObject({ ...bucket, Key: 'a', Body: 'one' });
  const copy = () => s3.copyObject({ ...bucket, Key: 'a', CopySource: `${bucket.Bucket}/a` });
  const Rules = [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'AES256' as const } }];
  await s3.putBucketEncryption({ ...bucket, ServerSideEncryptionConfiguration: { Rules } });
  expect((await copy()).VersionId).toBeUndefined();
  await s3.putBucketVersioning({ ...bucket, VersioningConfiguration: { Status: 'Suspended' } });
  expect((await copy()).VersionId).toBe('null');
  await s3.deleteBucketEncryption(bucket);
  expect(await outcome(copy())).toMatch(/object to itself/);
});

test('a conditional completion conflicts with changes since the upload began', async () => {
  const object = { Bucket, Key: 'contested' };
  const complete = async (condition: object, change?: () => Promise<unknown>) => {
    const upload = await uploadParts(s3, object, ['new']);
    await change?.();
    return await outcome(s3.completeMultipartUpload({ ...upload, ...condition }));
  };
  const write = () => s3.putObject({ ...object, Body: 'old' });
  const [absent, unchanged] = [{ IfNoneMatch: '*' }, { IfMatch: md5('old') }];
  expect(await complete(absent, write)).toMatch(/^412/);
  expect(await complete(unchanged, write)).toMatch(/^409 ConditionalRequestConflict/);
  expect(await complete(unchanged)).toBe('ok');
  expect(await complete({}, write)).toBe('ok');
  expect(await complete(absent, () => s3.deleteObject(object))).toMatch(/^409 Conditional/);
  expect(await complete(absent)).toBe('ok');
});

test.each([undefined, 'SHA256'] as const)(
  'a repeated completion returns the same checksum (%s)',
  async (ChecksumAlgorithm) => {
    const upload = await uploadParts(s3, { Bucket, Key: 'twice', ChecksumAlgorithm }, ['one']);
    expect((await s3.listParts({ ...upload, PartNumberMarker: '' })).Parts).toHaveLength(1);
    const { $metadata: _, ...first } = await s3.completeMultipartUpload(upload);
    expect(first.ChecksumType).toBeDefined();
    expect(await s3.completeMultipartUpload(upload)).toMatchObject(first);
  },
);

test('a completion can be repeated under a policy that requires SSE-KMS', async () => {
  const strict = { Bucket: await scene.bucket() };
  const Policy = policy({
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: `arn:aws:s3:::${strict.Bucket}/*`,
    Condition: { StringNotEquals: { 's3:x-amz-server-side-encryption': 'aws:kms' } },
  });
  await s3.putBucketPolicy({ ...strict, Policy });
  const upload = await uploadParts(s3, { ...strict, Key: 'twice', ...withKms() }, ['one']);
  const { ETag } = await s3.completeMultipartUpload(upload);
  expect(await s3.completeMultipartUpload(upload)).toMatchObject({ ETag });
});
