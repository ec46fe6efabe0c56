// Compares the status lines and headers on the wire with public recordings of AWS. Some clients
// compare names exactly, which the SDKs in the other tests would never notice.
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { customerKey, S3Scene } from '../../support/aws/s3-scene.js';
import { onTheWire, signedHeaders, type ToSign } from '../../support/aws/sigv4-signer.js';

interface Request extends ToSign {
  readonly service: string;
  readonly accessKeyId?: string;
}

interface Row {
  readonly name: string;
  readonly request: Request;
  /** a recording with normalized names shows which headers AWS sends, but not their spelling */
  readonly source: string;
  readonly status: string;
  /** the source's headers: a name, with its value if that is compared too */
  readonly headers: readonly string[];
  /** the source's headers that Keyspan does not send */
  readonly omitted?: readonly string[];
  /** Keyspan's headers that the source does not have */
  readonly added?: readonly string[];
}

const callJson = (service: string, target: string, params: object = {}): Request => ({
  service,
  method: 'POST',
  path: '/',
  headers: { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': target },
  body: JSON.stringify(params),
});

const VERSIONS = { ec2: '2016-11-15', iam: '2010-05-08', sts: '2011-06-15' };
const callQuery = (service: keyof typeof VERSIONS, action: string): Request => ({
  service,
  method: 'POST',
  path: '/',
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
  body: `Version=${VERSIONS[service]}&Action=${action}`,
});

const callS3 = (method: string, path: string, more: Partial<ToSign> = {}): Request => ({
  service: 's3',
  method,
  path,
  headers: {},
  body: '',
  ...more,
});

const NONE_FOUND = 'none was found, so these are the headers of similar answers';
const BASIC = ['x-amzn-RequestId', 'Content-Length', 'Date'];
const JSON_HEADERS = [...BASIC, 'Content-Type: application/x-amz-json-1.1'];
const QUERY_HEADERS = [...BASIC, 'Content-Type: text/xml'];
const AGAINST_CACHING = ['Cache-Control', 'Expires', 'Pragma'];

const EC2_ONLY = ['Cache-Control', 'Strict-Transport-Security', 'vary', 'Server'];
const EC2_ANSWER = {
  headers: [
    'x-amzn-RequestId',
    'Content-Type: text/xml;charset=UTF-8',
    'Transfer-Encoding',
    'Date',
    ...EC2_ONLY,
  ],
  omitted: ['Transfer-Encoding', ...EC2_ONLY],
  added: ['Content-Length'],
};

const S3_ONLY = ['x-amz-id-2', 'Server'];
const S3_HEADERS = ['x-amz-id-2', 'x-amz-request-id', 'Date'];
const S3_OBJECT = [
  ...S3_HEADERS,
  'Last-Modified',
  'ETag',
  'Accept-Ranges: bytes',
  'Content-Type',
  'Content-Length',
  'Server',
];
const S3_XML = [...S3_HEADERS, 'Content-Type: application/xml'];
const SSE = 'x-amz-server-side-encryption';
const CHECKSUM = ['x-amz-checksum-crc64nvme', 'x-amz-checksum-type'];
const { SSECustomerKey, SSECustomerKeyMD5 } = customerKey();

const ROWS: readonly Row[] = [
  {
    name: 'KMS: a success',
    request: callJson('kms', 'TrentService.DescribeKey', { KeyId: 'alias/app' }),
    source: "DescribeKey's example in the API reference",
    status: '200 OK',
    headers: [...JSON_HEADERS, 'Server'],
    omitted: ['Server'],
  },
  {
    name: 'KMS: an error',
    request: { ...callJson('kms', 'TrentService.GenerateDataKey'), body: '{"KeyId": [1]}' },
    source: 'erlcloud/erlcloud#644, with normalized names',
    status: '400 Bad Request',
    headers: [...JSON_HEADERS, ...AGAINST_CACHING],
    omitted: AGAINST_CACHING,
  },
  {
    name: 'CloudHSM: a success',
    request: callJson('cloudhsm', 'BaldrApiService.DescribeClusters'),
    source: NONE_FOUND,
    status: '200 OK',
    headers: JSON_HEADERS,
  },
  {
    name: 'CloudHSM: an error',
    request: callJson('cloudhsm', 'BaldrApiService.DeleteBackup', {
      BackupId: 'backup-aaaaaaaaaaa',
    }),
    source: NONE_FOUND,
    status: '400 Bad Request',
    headers: JSON_HEADERS,
  },
  {
    name: 'CloudWatch Logs: a success',
    request: callJson('logs', 'Logs_20140328.DescribeLogGroups'),
    source: "DescribeLogGroups's example in the API reference",
    status: '200 OK',
    headers: JSON_HEADERS,
  },
  {
    name: 'CloudWatch Logs: an error',
    request: callJson('logs', 'Logs_20140328.DescribeLogStreams', { logGroupName: 'missing' }),
    source: 'aws-robotics/cloudwatchlogs-ros1#1, with normalized names and another error code',
    status: '400 Bad Request',
    headers: JSON_HEADERS,
  },
  {
    name: 'CloudTrail: a success',
    request: callJson('cloudtrail', 'CloudTrail_20131101.LookupEvents'),
    source: NONE_FOUND,
    status: '200 OK',
    headers: JSON_HEADERS,
  },
  {
    name: 'CloudTrail: an error',
    request: callJson('cloudtrail', 'CloudTrail_20131101.LookupEvents', { NextToken: 'wrong' }),
    source: NONE_FOUND,
    status: '400 Bad Request',
    headers: JSON_HEADERS,
  },
  {
    name: 'STS: a success',
    request: callQuery('sts', 'GetCallerIdentity'),
    source: `botocore's log in the post "Leveraging AWS signed requests for Identity Proof"`,
    status: '200 OK',
    headers: QUERY_HEADERS,
  },
  {
    name: 'STS: an error',
    request: { ...callQuery('sts', 'GetCallerIdentity'), accessKeyId: 'AKIAUNKNOWNUNKNOWN00' },
    source: 'aws/aws-sdk-go-v2#2567, with normalized names',
    status: '403 Forbidden',
    headers: QUERY_HEADERS,
  },
  {
    name: 'IAM: a success',
    request: callQuery('iam', 'ListGroups'),
    source: "botocore's log of the request 74c11606-bd38-11e9-9c82-559da0adb349, on GitHub",
    status: '200 OK',
    headers: QUERY_HEADERS,
  },
  {
    name: 'IAM: an error',
    request: callQuery('iam', 'GetRole&RoleName=missing'),
    source: `cloudquery/cq-provider-aws#843 for the status code. For the rest, ${NONE_FOUND}`,
    status: '404 Not Found',
    headers: QUERY_HEADERS,
  },
  {
    name: 'EC2: a success',
    request: callQuery('ec2', 'DescribeVpcs'),
    source: "botocore's log of the request e7f0d6cb-480d-49c0-bfc5-99cd132c240d, on GitHub",
    status: '200 OK',
    ...EC2_ANSWER,
  },
  {
    name: 'EC2: an error',
    request: callQuery('ec2', 'CreateVpc&CidrBlock=wrong'),
    source: "botocore's log of the request dc74f0b6-b4dd-4aec-afb1-3d32539e0955, in mulgadc/hive",
    status: '400 Bad Request',
    ...EC2_ANSWER,
  },
  {
    name: 'S3: CreateBucket',
    request: callS3('PUT', '/another'),
    source: "CreateBucket's example in the API reference",
    status: '200 OK',
    headers: [...S3_HEADERS, 'Location: /another', 'Content-Length: 0', 'Server'],
    omitted: S3_ONLY,
    added: ['x-amz-bucket-arn'],
  },
  {
    name: 'S3: PutObject',
    request: callS3('PUT', '/files/new', { body: 'content' }),
    source: "PutObject's first example in the API reference",
    status: '200 OK',
    headers: [...S3_HEADERS, 'ETag', 'Content-Length: 0', 'Server'],
    omitted: S3_ONLY,
    added: [SSE, ...CHECKSUM],
  },
  {
    name: "S3: PutObject with a customer's key",
    request: callS3('PUT', '/files/secret', {
      headers: {
        [`${SSE}-customer-algorithm`]: 'AES256',
        [`${SSE}-customer-key`]: SSECustomerKey,
        [`${SSE}-customer-key-md5`]: SSECustomerKeyMD5,
      },
    }),
    source: "PutObject's fifth example in the API reference",
    status: '200 OK',
    headers: [...S3_HEADERS, `${SSE}-customer-algorithm`, `${SSE}-customer-key-MD5`, 'ETag'],
    omitted: S3_ONLY,
    added: ['Content-Length', ...CHECKSUM],
  },
  {
    name: 'S3: HeadObject',
    request: callS3('HEAD', '/files/plain'),
    source: "HeadObject's examples in the API reference",
    status: '200 OK',
    headers: S3_OBJECT,
    omitted: S3_ONLY,
    added: [SSE],
  },
  {
    name: 'S3: GetObject with metadata',
    request: callS3('GET', '/files/described'),
    source: "GetObject's example with overridden headers in the API reference",
    status: '200 OK',
    headers: [
      ...S3_OBJECT,
      'x-amz-meta-param1',
      'Cache-Control',
      'Content-Language',
      'Expires',
      'Content-Disposition',
      'Content-Encoding',
    ],
    omitted: S3_ONLY,
    added: [SSE, 'Content-Security-Policy'],
  },
  {
    name: 'S3: GetObject with a range',
    request: callS3('GET', '/files/plain', { headers: { range: 'bytes=0-1' } }),
    source: 'versity/versitygw#2074',
    status: '206 Partial Content',
    headers: [...S3_OBJECT, SSE, 'Content-Range'],
    omitted: S3_ONLY,
    added: ['Content-Security-Policy'],
  },
  {
    name: 'S3: ListObjectsV2',
    request: callS3('GET', '/files', { query: { 'list-type': '2' } }),
    source: 'versity/versitygw#1814',
    status: '200 OK',
    headers: [...S3_XML, 'x-amz-bucket-region', 'Transfer-Encoding', 'Server'],
    omitted: ['Transfer-Encoding', ...S3_ONLY],
    added: ['Content-Length'],
  },
  {
    name: 'S3: a missing object',
    request: callS3('GET', '/files/missing'),
    source: "GetObject's errors in the API reference, and its example of another error",
    status: '404 Not Found',
    headers: [...S3_XML, 'Content-Length', 'Server'],
    omitted: S3_ONLY,
  },
  {
    name: 'S3: a method that is not allowed',
    request: callS3('POST', '/files/plain'),
    source: 'versity/versitygw#1810 and #1236, for other resources',
    status: '405 Method Not Allowed',
    headers: [...S3_XML, 'Allow', 'Transfer-Encoding', 'Server'],
    omitted: ['Allow', 'Transfer-Encoding', ...S3_ONLY],
    added: ['Content-Length'],
  },
  {
    name: 'S3: GetObject of a delete marker',
    request: callS3('GET', '/suspended/deleted', { query: { versionId: 'null' } }),
    source: NONE_FOUND,
    status: '405 Method Not Allowed',
    headers: [
      ...S3_XML,
      'Content-Length',
      'Allow',
      'Last-Modified',
      'x-amz-delete-marker',
      'x-amz-version-id',
    ],
    omitted: S3_ONLY,
  },
];

let scene: S3Scene;

beforeAll(async () => {
  scene = await S3Scene.open({}, { keys: [{ aliases: ['app'] }] });
  const { s3 } = scene;
  const Rules = [{ BlockedEncryptionTypes: { EncryptionType: ['NONE' as const] } }];
  await s3.createBucket({ Bucket: 'files' });
  await s3.putBucketEncryption({ Bucket: 'files', ServerSideEncryptionConfiguration: { Rules } });
  await s3.putObject({ Bucket: 'files', Key: 'plain', Body: 'content' });
  await s3.putObject({
    Bucket: 'files',
    Key: 'described',
    Body: 'content',
    Metadata: { param1: 'value' },
    CacheControl: 'no-cache',
    ContentLanguage: 'en',
    Expires: new Date(0),
    ContentDisposition: 'attachment',
    ContentEncoding: 'identity',
  });
  // while versioning is suspended, a delete marker has the version "null"
  const VersioningConfiguration = { Status: 'Suspended' } as const;
  await s3.createBucket({ Bucket: 'suspended' });
  await s3.putBucketVersioning({ Bucket: 'suspended', VersioningConfiguration });
  await s3.deleteObject({ Bucket: 'suspended', Key: 'deleted' });
});
afterAll(() => scene?.[Symbol.asyncDispose]());

/** Sends a request over a plain socket, and returns the answer's status line and header lines. */
async function readHead(request: Request): Promise<string[]> {
  const { host, hostname, port } = new URL(scene.url);
  const signed = await signedHeaders(
    { ...request, headers: { ...request.headers, host } },
    request,
  );
  const { method, target, body } = onTheWire(request, signed);
  const headers = { ...signed, 'content-length': body.length, connection: 'close' };
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}`);
  const socket = connect(Number(port), hostname);
  socket.write([`${method} ${target} HTTP/1.1`, ...lines, '', ''].join('\r\n'));
  socket.write(body);
  const [head = ''] = (await text(socket)).split('\r\n\r\n');
  return head.split('\r\n');
}

const readName = (line: string): string => line.replace(/:.*/, '');

test.each(ROWS)('$name', async ({ request, source, status, headers, omitted = [], added = [] }) => {
  const [statusLine, ...lines] = await readHead(request);
  const names = lines.map(readName);
  const shared = headers.filter((header) => !omitted.includes(readName(header)));
  // Connection describes the connection and not the answer, so the table leaves it out
  const expected = [...shared.map(readName), ...added, 'Connection'];

  expect(statusLine, source).toBe(`HTTP/1.1 ${status}`);
  expect(names.toSorted(), source).toEqual(expected.toSorted());
  const withValues = shared.filter((header) => header.includes(':'));
  expect(lines, source).toEqual(expect.arrayContaining(withValues));
  // this also holds for a header that someone adds to the table without a recording
  expect(names.filter((name) => /^(?!x-amz-|x-amzn-.*[A-Z])[a-z]/.test(name))).toEqual([]);
});
