import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { APPLICATION } from '../../../src/core/faults/application-faults.js';
import { LIMITS } from '../../../src/core/limits.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { forwardHttp } from '../../../src/machines/forwarding/forward-http.js';
import { wire, type AwsResponse } from '../../support/aws/aws-request.js';
import { ACCOUNT, allow, policy } from '../../support/aws/s3-scene.js';
import { presigned, signedHeaders, type SigningOptions } from '../../support/aws/sigv4-signer.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { needsOneMachine } from '../../support/machines/follower.js';

const json = (target: string, action: string) => ({
  action,
  method: 'POST',
  headers: { 'content-type': 'application/x-amz-json-1.1', 'x-amz-target': `${target}.${action}` },
  body: '{}',
  envelope: /^\{"__type":"(\w+)","[Mm]essage":".+"\}$/,
  throttling: 'ThrottlingException',
});
const form = (version: string, action: string, more = '') => ({
  action,
  method: 'POST',
  headers: { 'content-type': 'application/x-www-form-urlencoded' },
  body: `Action=${action}&Version=${version}${more}`,
});
const query = (name: string, version: string, action: string, more?: string) => ({
  ...form(version, action, more),
  envelope: new RegExp(
    `^<ErrorResponse xmlns="https://${name}.amazonaws.com/doc/${version}/"><Error><Type>\\w+` +
      '</Type><Code>(\\w+)</Code><Message>.+</Message></Error><RequestId>.+</ErrorResponse>$',
  ),
  throttling: 'Throttling',
});
const ROLE = `&RoleArn=arn:aws:iam::${ACCOUNT}:role/reader&RoleSessionName=one`;

/** A request to each service, with the form of its errors and its code for throttling. */
const SERVICES = {
  kms: json('TrentService', 'ListKeys'),
  cloudhsm: json('BaldrApiService', 'DescribeClusters'),
  logs: json('Logs_20140328', 'DescribeLogGroups'),
  cloudtrail: json('CloudTrail_20131101', 'LookupEvents'),
  iam: query('iam', '2010-05-08', 'ListUsers'),
  sts: query('sts', '2011-06-15', 'AssumeRole', ROLE),
  ec2: {
    ...form('2016-11-15', 'DescribeRegions'),
    envelope: /\n<Response><Errors><Error><Code>(\w+)<\/Code>.+<\/Errors><RequestID>/,
    throttling: 'RequestLimitExceeded',
  },
  s3: {
    action: 'ListBuckets',
    method: 'GET',
    headers: {},
    body: '',
    envelope: /\n<Error><Code>(\w+)<\/Code><Message>.+<RequestId>.+<\/Error>$/,
    throttling: 'SlowDown',
  },
};
type Service = keyof typeof SERVICES;
const NAMES = Object.keys(SERVICES) as Service[];

/** Each of these users may do anything, but only if a header gives a condition key its value. */
const CONDITIONS = [
  ['vpc', 'aws:SourceVpc', 'x-keyspan-source-vpc', 'vpc-1'],
  ['source', 'aws:SourceArn', 'x-keyspan-source-arn', 'arn:aws:s3:::letters'],
  ['via', 'aws:CalledViaLast', 'x-keyspan-via-service', 'rds.amazonaws.com'],
  ['agent', 'aws:UserAgent', 'user-agent', 'backup/1'],
  ['referer', 'aws:Referer', 'referer', 'http://localhost/page'],
] as const;

const OTHER = '999999999999';
const ORGANIZATION = 'o-a1b2c3d4e5';
const UNIT = `${ORGANIZATION}/r-ab12/ou-ab12-11111111/`;
/** Each of these users may do anything, but only within one account or organization. */
const OWNERS = [
  ['insider', 'aws:ResourceAccount', true, ACCOUNT],
  ['outsider', 'aws:ResourceAccount', false, OTHER],
  ['member', 'aws:PrincipalOrgID', true, ORGANIZATION],
  ['foreigner', 'aws:PrincipalOrgID', false, 'o-0000000000'],
  ['colleague', 'aws:PrincipalOrgPaths', true, UNIT],
  ['keeper', 'aws:ResourceOrgID', true, ORGANIZATION],
  ['neighbor', 'aws:ResourceOrgPaths', true, UNIT],
] as const;

function requireValue(key: string, value: string): object {
  const operator = key.endsWith('OrgPaths') ? 'ForAnyValue:StringEquals' : 'StringEquals';
  return { [operator]: { [key]: value } };
}

const daemon = DaemonFixture.prepare();
let url: string;

beforeAll(async () => {
  mkdirSync(daemon.home.root, { recursive: true });
  writeFileSync(daemon.home.config, 'trustServiceHeader: true\n');
  const users = [...CONDITIONS, ...OWNERS].map(([name, key, , value]) => ({
    name,
    accessKeys: [{ id: name, secret: name }],
    policies: {
      own: policy(allow('*', { Resource: '*', Condition: requireValue(key, value) })),
    },
  }));
  const trust = policy(allow('sts:AssumeRole', { Principal: { AWS: ACCOUNT } }));
  const other = { roles: [{ name: 'reader', trust }] };
  const seed = daemon.writeSeed({
    accounts: { [ACCOUNT]: { users, organization: UNIT }, [OTHER]: other },
  });
  url = (await daemon.up({ hsms: 1, port: 0, seed })).endpoints.aws ?? '';
  const role = `&RoleName=reader&AssumeRolePolicyDocument=${encodeURIComponent(trust)}`;
  const { status, text } = await ask('iam', form('2010-05-08', 'CreateRole', role));
  if (status !== 200) throw new Error(text);
});
afterAll(() => daemon[Symbol.asyncDispose]());

interface Changes extends SigningOptions {
  readonly url?: string;
  readonly body?: string;
  readonly extra?: Readonly<Record<string, string>>;
}

function describeRequest(service: Service, changes: Changes = {}) {
  const { method, headers, body } = SERVICES[service];
  const { host } = new URL(changes.url ?? url);
  return { method, path: '/', headers: { ...headers, host }, body: changes.body ?? body };
}

async function ask(service: Service, changes: Changes = {}): Promise<AwsResponse> {
  const request = describeRequest(service, changes);
  const headers = { ...(await signedHeaders(request, { ...changes, service })), ...changes.extra };
  return await wire(`${changes.url ?? url}/`, { ...request, headers });
}

/** The code of an error, if it comes in the service's own envelope. */
const readCode = (service: Service, text: string): string | undefined =>
  SERVICES[service].envelope.exec(text)?.[1];

const readRequestId = ({ headers }: AwsResponse): string =>
  String(headers['x-amzn-requestid'] ?? headers['x-amz-request-id']);

async function readAudited(response: AwsResponse): Promise<unknown> {
  const lines = (await daemon.auditLog()).split('\n');
  return JSON.parse(lines.find((line) => line.includes(readRequestId(response))) ?? '');
}

async function expectAudited(service: Service, response: AwsResponse): Promise<void> {
  expect(await readAudited(response)).toMatchObject({
    errorCode: readCode(service, response.text),
    eventSource: `${service}.amazonaws.com`,
    eventName: SERVICES[service].action,
    awsRegion: 'eu-west-1',
    userIdentity: { type: 'Unknown', accessKeyId: 'test' },
    sourceIPAddress: '127.0.0.1',
  });
}

function open(): Socket {
  const socket = connect(Number(new URL(url).port), '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  return socket;
}

describe.each(NAMES)('%s', (service) => {
  const region = 'eu-west-1';

  test('audits a wrong signature with what the request claims', async () => {
    const response = await ask(service, { region, secretAccessKey: 'wrong' });
    expect(readCode(service, response.text)).toMatch(/Signature|AuthFailure/);
    await expectAudited(service, response);
  });

  test('audits a wrong signature in a presigned URL', async () => {
    const request = describeRequest(service);
    const { target } = await presigned(request, { service, region, secretAccessKey: 'wrong' });
    const response = await wire(url + target, request);
    expect(readCode(service, response.text)).toMatch(/Signature|AuthFailure|AccessDenied/);
    await expectAudited(service, response);
  });

  test('refuses and audits a web page from another machine', async () => {
    const response = await ask(service, { region, extra: { origin: 'https://example.com' } });
    expect(readCode(service, response.text)).toMatch(/AccessDenied|UnauthorizedOperation/);
    expect(response.text).toContain('Only web pages served from this machine');
    await expectAudited(service, response);
  });

  test('lets a web page from this machine read the response', async () => {
    const { headers } = await ask(service, { extra: { origin: 'http://localhost' } });
    expect(headers['access-control-allow-origin']).toBe('http://localhost');
  });

  test.each(CONDITIONS)('gives the policy of %s the key %s', async (name, _, header, value) => {
    const user = { accessKeyId: name, secretAccessKey: name };
    expect(readCode(service, (await ask(service, user)).text)).toMatch(/AccessDenied|Unauthorized/);
    expect(await ask(service, { ...user, extra: { [header]: value } })).toMatchObject({
      status: 200,
    });
  });

  test.each(OWNERS)('gives the policy of %s the key %s', async (name, _, isAllowed) => {
    const { status } = await ask(service, { accessKeyId: name, secretAccessKey: name });
    expect(status === 200).toBe(isAllowed);
  });

  test('limits the size of headers', async () => {
    const extra = { 'x-long': 'x'.repeat(LIMITS.aws_header_max_bytes) };
    expect((await ask(service, { extra })).status).toBe(431);
  });

  test('refuses too many pipelined requests in its own envelope', async () => {
    const { method, headers, body } = describeRequest(service);
    // short, so that more than the limit arrive in one read
    const authorization = `X Credential=a/20300101/us-east-1/${service}/aws4_request`;
    const head = Object.entries({ ...headers, authorization, 'content-length': body.length });
    const lines = [`${method} / HTTP/1.1`, ...head.map((pair) => pair.join(': ')), '', body];
    const socket = open();
    let received = '';
    socket.on('data', (chunk: Buffer) => (received += chunk.toString()));
    socket.write(lines.join('\r\n').repeat(2 * LIMITS.pipelined_requests_max));
    const readRefusal = (): string | undefined =>
      /HTTP\/1\.1 429 .*?\r\n\r\n(.*?)HTTP\/1\.1 /s.exec(received)?.[1];
    await expect.poll(readRefusal).toBeDefined();
    expect(readCode(service, readRefusal() ?? '')).toBe(SERVICES[service].throttling);
  });

  test('answers in its own envelope on a follower without a leader', async () => {
    const lost = (): Promise<never> => Promise.reject(new KeyspanError('StoreUnavailable', '<&>'));
    const machine = { lease: { isHeld: false }, leader: { open: lost } } as never;
    await using follower = createServer(
      (...both) => void forwardHttp({ machine, localUsers: 'trusted' }, ...both),
    );
    await once(follower.listen(0, '127.0.0.1'), 'listening');
    const { port } = follower.address() as AddressInfo;
    const response = await ask(service, { url: `http://127.0.0.1:${port}` });
    expect(response.status).toBe(503);
    expect(readCode(service, response.text)).toMatch(/^ServiceUnavailable/);
    expect(response.text).not.toContain('<Message><&>');
    expect(readRequestId(response)).toMatch(/^[0-9a-f-]{36}$/);
  });
});

describe.each(['iam', 'sts', 'ec2'] as const)('%s', (service) => {
  test('audits an error of the service with the code that the client gets', async () => {
    const body = SERVICES[service].body.replace('Action=', 'Action=No');
    const response = await ask(service, { body });
    expect(readCode(service, response.text)).toBe('InvalidAction');
    expect(await readAudited(response)).toMatchObject({ errorCode: 'InvalidAction' });
  });

  test.each([
    ['POST', '/', 'text/plain'],
    ['PUT', '/', 'application/x-www-form-urlencoded'],
    ['POST', '/other', 'application/x-www-form-urlencoded'],
  ])('refuses %s %s with %s in its own envelope', async (method, path, type) => {
    const usual = describeRequest(service);
    const request = { ...usual, method, path, headers: { ...usual.headers, 'content-type': type } };
    const headers = await signedHeaders(request, { service, region: 'eu-west-1' });
    const response = await wire(url + path, { ...request, headers });
    expect(readCode(service, response.text)).toBe('InvalidAction');
    await expectAudited(service, response);
  });
});

test('sts takes aws:ResourceAccount from the role, not from the caller', async () => {
  const body = SERVICES.sts.body.replace(ACCOUNT, OTHER);
  const askAs = (name: string) => ask('sts', { body, accessKeyId: name, secretAccessKey: name });
  expect([(await askAs('insider')).status, (await askAs('outsider')).status]).toEqual([403, 200]);
});

test.each(['AWS4-HMAC-SHA256 x', 'x'])(
  's3 refuses the authorization %j in its own envelope',
  async (authorization) => {
    const extra = { authorization, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const response = await ask('s3', { extra });
    expect(response.status).toBe(400);
    expect(await readAudited(response)).toMatchObject({
      eventName: 'ListBuckets',
      errorCode: readCode('s3', response.text),
    });
  },
);

/** S3 streams its bodies, and has limits of its own. */
const BUFFERED = NAMES.filter((name) => name !== 's3');

test.each(BUFFERED)('%s limits the size of a body', async (service) => {
  const { status, text } = await ask(service, {
    body: SERVICES[service].body.padEnd(LIMITS.request_size_max_bytes + 1),
  });
  expect(status).toBe(413);
  expect(readCode(service, text)).toMatch(/^RequestEntityTooLarge/);
  expect(text).toContain(`must not be larger than ${LIMITS.request_size_max_bytes} bytes`);
});

test('all services but S3 share one limit on requests in progress', async () => {
  needsOneMachine("KMS's requests count on the follower, and the others on the leader");
  const { aws_inflight_max: max } = LIMITS;
  const action = { do: 'delay', ms: LIMITS.fault_delay_max_ms };
  const rule = { operation: 'kms:ListKeys', when: 'before', nth: 1, times: max, action };
  await callOperator(daemon.home, 'FaultAdd', { hsm: APPLICATION, rule });
  // the daemon ends with these in progress, except for the one that finds no room
  await Promise.any(Array.from({ length: max + 1 }, () => ask('kms')));
  const askOne = async (service: Service) =>
    [service, await ask(service, { region: 'eu-west-1' })] as const;
  const refused = await Promise.all(BUFFERED.map(askOne));
  expect((await ask('s3')).status).toBe(200);
  for (const [service, response] of refused) {
    expect(readCode(service, response.text)).toBe(SERVICES[service].throttling);
    await expectAudited(service, response);
  }
});
