// In CI, test/aws/s3 covers S3.
// @module-tag long
import { beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { ALGORITHMS } from '../../src/aws/s3/formats/checksums.js';
import { S3_ACTIONS } from '../../src/aws/s3/action-table.js';
import { COMMON_HEADERS, SIGNIFICANT } from '../../src/aws/s3/routing.js';
import { INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { installS3Programs, openS3Shell, readCliModel } from '../support/aws/s3-programs.js';
import { policy, S3Scene, withKms } from '../support/aws/s3-scene.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';

const PAGE = 'docs/guides/kms.md#encrypt-objects-in-s3';
let prefix: string;
beforeAll(() => {
  prefix = installS3Programs();
}, INSTALL_TIMEOUT_MS);

async function open(name: string) {
  const scene = await S3Scene.open({}, { buckets: [{ name, allowSseC: true }] });
  const { run } = await openS3Shell(prefix, scene.daemon.home.root);
  return Object.assign(scene, { run });
}

test("the manual's commands print what it shows", async () => {
  await using scene = await open('unused');
  await expectWalkthrough([PAGE], scene.run);
  const withoutKey = 'keyspan aws s3api get-object --bucket letters --key own.txt copy.txt || true';
  expect(await scene.run(withoutKey)).toMatch(/\(InvalidRequest\).*: The object was stored using/);
});

test('the AWS CLI syncs, copies in parts and presigns, with trailers over HTTPS', async () => {
  await using scene = await open('files');
  await scene.s3.createBucket({ Bucket: 'mirror' });
  const printed = await scene.run(`
    eval "$(keyspan env --tls)"
    mkdir -p up/deep && head -c 9000000 /dev/urandom > up/large && echo 'dear bob' > 'up/deep/a b+é'
    touch -d 2020-01-01 up/large up/deep/*
    aws s3 sync up s3://files --sse aws:kms --only-show-errors
    aws s3 sync up s3://files --sse aws:kms
    aws s3 cp s3://files/large s3://files/copy --only-show-errors
    aws s3 sync s3://files s3://mirror --only-show-errors
    aws s3 sync s3://mirror down --only-show-errors
    cmp up/large down/copy && rm down/copy && diff -r up down
    curl -sS --cacert "$AWS_CA_BUNDLE" "$(aws s3 presign 's3://files/deep/a b+é')"`);
  expect(printed).toBe('dear bob\n');
  expect(
    await scene.s3.headObject({ Bucket: 'files', Key: 'large', ChecksumMode: 'ENABLED' }),
  ).toMatchObject({
    ServerSideEncryption: 'aws:kms',
    ETag: expect.stringMatching(/-2"$/) as string,
    ChecksumCRC64NVME: expect.any(String) as string,
  });
});

/** What only grants, MFA delete, Object Lock, websites and directory buckets use. */
const REFUSED = [
  /^x-amz-(?:grant-(?:full-control|(?:read|write)(?:-acp)?)|mfa|website-redirect-location)$/,
  /^x-amz-object-lock-(?:mode|retain-until-date|legal-hold|event-hold(?:-duration-\w+)?)$/,
  /^x-amz-(?:if-match-(?:initiated-time|last-modified-time|size)|write-offset-bytes)$/,
];

test("each header and parameter in the AWS CLI's model is accepted or refused on purpose", () => {
  const { operations, shapes } = readCliModel(prefix);
  const unknown = Object.entries(S3_ACTIONS).flatMap(([name, { route, accepted }]) => {
    // S3 Control has another model
    if (route.endsWith('control')) return [];
    const fields = Object.values(shapes[operations[name]?.input.shape ?? '']?.members ?? {});
    expect(fields, name).not.toEqual([]);
    const known = [...accepted, ...COMMON_HEADERS, ...(/\?\S+/.exec(route) ?? [])];
    return fields
      .flatMap(({ location, locationName = '' }) => {
        if (location === 'querystring') return [`?${locationName}`];
        const header = locationName.toLowerCase();
        return location?.startsWith('header') && SIGNIFICANT.test(header) ? [header] : [];
      })
      .filter((one) => !known.includes(one) && !REFUSED.some((pattern) => pattern.test(one)))
      .map((one) => `${one} in ${name}`);
  });
  expect(unknown).toEqual([]);
});

test('boto3 transfers, presigns and pages, with every checksum', async () => {
  await using scene = await open('boto');
  const script = packageFile('test/support/aws/s3-boto.py');
  const printed = await scene.run(`eval "$(keyspan env)"; python '${script}'`);
  const { checksums, ...seen } = JSON.parse(printed) as { checksums: string[] };
  expect([...checksums, 'MD5'].sort()).toEqual(ALGORITHMS.toSorted());
  expect(seen).toEqual({
    transfers: [true, true],
    presigned: ['dear bob', 'dear bob', expect.stringContaining('require AWS Signature Version 4')],
    keys: ['copy', 'large', 'odd/a b+c%\x01é', 'summed'],
    version2: [{ Prefix: 'odd/' }],
    absent: 'absent',
  });
});

test("rclone syncs with SSE-KMS and SSE-C, and MinIO's client signs each chunk", async () => {
  await using scene = await open('files');
  const key = await scene.key();
  const requireEncoding = (name: string, ending: string) => ({
    Effect: 'Deny',
    Principal: '*',
    Action: 's3:PutObject',
    Resource: `arn:aws:s3:::files/${name}`,
    Condition: {
      StringNotEquals: { 's3:x-amz-content-sha256': `STREAMING-${ending}` },
    },
  });
  const Policy = policy(
    requireEncoding('signed', 'AWS4-HMAC-SHA256-PAYLOAD'),
    requireEncoding('trailer', 'UNSIGNED-PAYLOAD-TRAILER'),
  );
  await scene.s3.putBucketPolicy({ Bucket: 'files', Policy });
  const printed = await scene.run(`
    eval "$(keyspan env)"
    mkdir up && touch none
    head -c 6000000 /dev/urandom > up/large && echo 'dear bob' > 'up/a b+é'
    remote() {
      rclone --config none --s3-provider Other --s3-env-auth --s3-endpoint "$AWS_ENDPOINT_URL" \\
        --s3-upload-cutoff 5M --retries 1 --low-level-retries 1 -q "$@"
    }
    kms='--s3-server-side-encryption aws:kms --s3-sse-kms-key-id ${key}'
    own="--s3-sse-customer-algorithm AES256 --s3-sse-customer-key-base64 $(openssl rand -base64 32)"
    remote $kms sync up :s3:files/kms
    touch -d 2020-01-01 up/a*
    remote $kms sync up :s3:files/kms
    remote $kms check --download up :s3:files/kms
    remote $own copy up :s3:files/own
    remote $own cat ':s3:files/own/a b+é'
    remote purge :s3:files/own

    export MC_HOST_keyspan=http://test:test@\${AWS_ENDPOINT_URL#http://}
    mc -q cp up/large keyspan/files/signed > /dev/null
    mc -q cp --checksum CRC32C up/large keyspan/files/trailer > /dev/null
    for name in signed trailer; do mc cat keyspan/files/$name | cmp - up/large; done`);
  expect(printed).toBe('dear bob\n');
  expect(await scene.s3.headObject({ Bucket: 'files', Key: 'kms/large' })).toMatchObject(
    withKms(key),
  );
  expect((await scene.s3.listObjectsV2({ Bucket: 'files', Prefix: 'own' })).KeyCount).toBe(0);
});
