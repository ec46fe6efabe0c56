import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { decodeCborItem } from '../../../src/core/cbor/decode.js';
import { awsCli } from '../../support/aws/aws-cli.js';
import { awsRequest, wire } from '../../support/aws/aws-request.js';
import { signedHeaders } from '../../support/aws/sigv4-signer.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { awsEnvironment } from '../../support/kms/kms-client.js';

let daemon: DaemonFixture;
let env: Record<string, string>;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ cluster: false, port: 0 });
  const variables = await awsEnvironment(daemon);
  env = { ...variables, HOME: daemon.home.root, AWS_EC2_METADATA_DISABLED: 'true' };
  writeFileSync(join(daemon.home.root, 'upload'), Buffer.alloc(6 << 20));
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

const lacks = (service: string): string => `Keyspan does not emulate the AWS service "${service}"`;

test.each([
  ['secretsmanager list-secrets', 'secretsmanager', 'UnknownOperationException'],
  ['dynamodb list-tables', 'dynamodb', 'UnknownOperationException'],
  ['lambda list-functions', 'lambda', 'UnknownOperationException'],
  ['sns list-topics', 'sns', 'InvalidAction'],
  ['route53 list-hosted-zones', 'route53', 'InvalidAction'],
  [
    'glacier upload-archive --account-id - --vault-name a --body upload',
    'glacier',
    'UnknownOperationException',
  ],
  [
    'cognito-idp initiate-auth --auth-flow USER_PASSWORD_AUTH --client-id a',
    'AWSCognitoIdentityProviderService',
    'UnknownOperationException',
  ],
  ['sso list-accounts --access-token a', 'sso', 'UnknownOperationException'],
  [
    'sso-oidc register-client --client-name a --client-type public',
    'sso-oidc',
    'UnknownOperationException',
  ],
])(
  'aws %s says that Keyspan lacks the service',
  { tags: 'aws-cli' },
  async (command, service, code) => {
    const aws = join(await awsCli(), 'aws');
    const stderr = await new Promise<string>((resolve) => {
      const options = { env, cwd: daemon.home.root };
      execFile(aws, command.split(' '), options, (_error, _stdout, text) => resolve(text));
    });
    expect(stderr).toContain(`An error occurred (${code})`);
    expect(stderr).toContain(`operation: ${lacks(service)}`);
    expect(stderr).toContain('--per-service or --keep-aws');
  },
);

test.each([
  ['AssumeRoleWithWebIdentity', '2011-06-15', undefined],
  ['AssumeRoleWithSAML', '2011-06-15', undefined],
  ['ConfirmSubscription', '2010-03-31', undefined],
  ['GetFederationToken', '2011-06-15', 'sts'],
  ['CreateSAMLProvider', '2010-05-08', 'iam'],
  ['DescribeVpcs', '2014-10-01', 'ec2'],
])('says that it lacks %s of %s, signed for %s', async (action, version, service) => {
  const form = { host: 'a', 'content-type': 'application/x-www-form-urlencoded' };
  const body = `Action=${action}&Version=${version}`;
  const request = { method: 'POST', path: '/', headers: form, body };
  const headers = service ? await signedHeaders(request, { service }) : form;
  const { status, text } = await wire(`${env['AWS_ENDPOINT_URL']}/`, { ...request, headers });
  expect(status).toBe(400);
  expect(text).toContain(
    `InvalidAction</Code><Message>Keyspan does not emulate the action ${action}.`,
  );
});

test.each([
  ['kms', 'TrentService.Dance', 'Dance'],
  ['cloudhsm', 'BaldrApiService.Dance', 'Dance'],
  ['cloudhsm', 'CloudHsmFrontendService.ListHapgs', 'CloudHsmFrontendService.ListHapgs'],
])('%s says that it lacks %s', async (service, target, action) => {
  expect((await awsRequest(env['AWS_ENDPOINT_URL'] ?? '', { service, target })).json).toEqual({
    __type: 'UnknownOperationException',
    message: `Keyspan does not emulate the action ${action}.`,
  });
});

const scope = (service: string): string => `test/20300101/us-east-1/${service}/aws4_request`;

test('a client of Smithy RPC v2 gets the error in CBOR', async () => {
  const path = '/service/GraniteServiceVersion20100801/operation/ListMetrics';
  const response = await fetch(`${env['AWS_ENDPOINT_URL']}${path}`, {
    method: 'POST',
    headers: {
      authorization: `AWS4-HMAC-SHA256 Credential=${scope('monitoring')}, Signature=0`,
      'smithy-protocol': 'rpc-v2-cbor',
    },
  });
  expect([response.status, response.headers.get('smithy-protocol')]).toEqual([400, 'rpc-v2-cbor']);
  expect(decodeCborItem(new Uint8Array(await response.arrayBuffer()))).toEqual({
    __type: 'UnknownOperationException',
    message: expect.stringContaining(lacks('monitoring')) as string,
  });
});

test('a presigned URL names its service, too', async () => {
  const query = `X-Amz-Credential=${encodeURIComponent(scope('s3express'))}&X-Amz-Signature=0`;
  const response = await fetch(`${env['AWS_ENDPOINT_URL']}/orders/a?${query}`);
  expect(await response.text()).toMatch(/<Error><Code>NotImplemented<\/Code><Message>Keyspan/);
});
