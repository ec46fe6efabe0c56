import * as sdk from '@aws-sdk/client-kms';
import { mkdirSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { KeyspanClient, type CredentialSource } from '../../src/client/client.js';
import type { KmsAction } from '../../src/protocol/aws/kms.js';
import { awsRequest, wire } from '../support/aws/aws-request.js';
import { keyspan } from '../support/daemon/command.js';
import { CONSOLE_POLICY } from '../support/kms/console-policy.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { RawSocket } from '../support/daemon/raw-socket.js';
import {
  EXAMPLES,
  exampleRequest,
  WRONG_KEY_KIND,
  setScene,
  type KeyScene,
} from '../support/kms/key-scene.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { signedHeaders, type SigningOptions } from '../support/aws/sigv4-signer.js';

const OWN = '123456789012';
const OTHER = '444455556666';
const REGION = 'us-east-1';
const iam = (name: string, account = OWN): string => `arn:aws:iam::${account}:${name}`;

interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}
const ROOT: Credentials = { accessKeyId: 'test', secretAccessKey: 'test' };

let daemon: DaemonFixture;
let endpoint: string;
let eni: string;
const users: Record<string, Credentials> = { root: ROOT };

/**
 * Sends a request to IAM or STS.
 * @returns the leaf elements of the response
 */
async function query(
  service: 'iam' | 'sts',
  params: Record<string, string>,
  who: Credentials = ROOT,
): Promise<ReadonlyMap<string, string>> {
  const Version = service === 'iam' ? '2010-05-08' : '2011-06-15';
  const body = new URLSearchParams({ Version, ...params }).toString();
  const headers = {
    host: new URL(endpoint).host,
    'content-type': 'application/x-www-form-urlencoded',
  };
  const request = { method: 'POST', path: '/', headers, body };
  const signed = await signedHeaders(request, { ...who, service, region: REGION });
  const { status, text } = await wire(`${endpoint}/`, { ...request, headers: signed });
  if (status !== 200) throw new Error(`${params['Action']}: ${text}`);
  return new Map(
    [...text.matchAll(/<(\w+)>([^<]*)<\/\1>/g)].map(
      ([, name, value]) => [name, value] as [string, string],
    ),
  );
}

const buildPolicy = (Action: string | string[]): string =>
  JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Action, Resource: '*' }],
  });

const parseCredentials = (answer: ReadonlyMap<string, string>): Credentials => {
  const sessionToken = answer.get('SessionToken');
  return {
    accessKeyId: answer.get('AccessKeyId') ?? '',
    secretAccessKey: answer.get('SecretAccessKey') ?? '',
    ...(sessionToken !== undefined && { sessionToken }),
  };
};

async function createUser(UserName: string, actions?: string[], root = ROOT): Promise<void> {
  await query('iam', { Action: 'CreateUser', UserName }, root);
  if (actions) {
    const PolicyDocument = buildPolicy(actions);
    const policy = { Action: 'PutUserPolicy', UserName, PolicyName: 'p', PolicyDocument };
    await query('iam', policy, root);
  }
  users[UserName] = parseCredentials(
    await query('iam', { Action: 'CreateAccessKey', UserName }, root),
  );
}

/** The outcome of a signed request to KMS: `ok`, or the name of the error. */
async function ask(
  action: string,
  params: object,
  who: Credentials,
  extra: Record<string, string> = {},
): Promise<string> {
  const target = `TrentService.${action}`;
  const answer = await awsRequest(endpoint, {
    target,
    ...who,
    service: 'kms',
    region: REGION,
    body: params,
    extra,
  });
  return answer.status === 200 ? 'ok' : (answer.json as { __type: string }).__type;
}

async function perform(action: string, params: object): Promise<object> {
  const target = `TrentService.${action}`;
  const signing = { ...ROOT, service: 'kms', region: REGION };
  const { status, json } = await awsRequest(endpoint, { target, ...signing, body: params });
  if (status !== 200) throw new Error(JSON.stringify(json));
  return json as object;
}

const GRANT = { GranteePrincipal: iam('user/grantee'), Operations: ['Encrypt', 'DescribeKey'] };
const createScene = (options: { Policy?: string } = {}): Promise<KeyScene> =>
  setScene(perform, { ...options, grant: GRANT, plaintext: 'Bw==' });

beforeAll(async () => {
  daemon = DaemonFixture.prepare();
  mkdirSync(daemon.home.root, { recursive: true });
  // grants take up to ten minutes to become visible unless their grant token is passed
  writeFileSync(daemon.home.config, 'trustServiceHeader: true\ngrantDelayMs: 600000\n');
  const { endpoints } = await daemon.up({ hsms: 1, port: 0, auth: 'any' });
  endpoint = endpoints.aws;
  [eni = ''] = endpoints.websocket;
  for (const name of ['keyadmin', 'keyuser', 'nobody', 'grantee']) await createUser(name);
  await createUser('delegate', ['kms:*']);
  await createUser('foreigner', ['kms:*'], { accessKeyId: OTHER, secretAccessKey: 'any' });
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

/** Decisions for a key with the console's default policy. test/aws/kms covers all actions. */
const DECISIONS = `
action              root keyadmin keyuser nobody delegate foreigner
DescribeKey         ok   ok       ok      no     ok       no
Encrypt             ok   no       ok      no     ok       no
Decrypt             ok   no       ok      no     ok       no
GenerateDataKey     ok   no       ok      no     ok       no
CreateGrant         ok   ok       no      no     ok       no
PutKeyPolicy        ok   ok       no      no     ok       no
DisableKey          ok   ok       no      no     ok       no
EnableKey           ok   ok       no      no     ok       no
TagResource         ok   ok       no      no     ok       no
ListKeys            ok   no       no      no     ok       ok
ScheduleKeyDeletion ok   ok       no      no     ok       no
`;

test("the console's default policy applies to IAM users", async () => {
  const [head = [], ...rows] = DECISIONS.trim()
    .split('\n')
    .map((line) => line.split(/ +/));
  for (const [at, name] of head.slice(1).entries()) {
    const scene = await createScene({ Policy: CONSOLE_POLICY });
    for (const [action = '', ...cells] of rows) {
      const who = iam(`user/${name}`);
      const params = exampleRequest(action as KmsAction, scene, { who, Policy: CONSOLE_POLICY });
      const expected = cells[at] === 'ok' ? 'ok' : 'AccessDeniedException';
      const outcome = await ask(action, params, users[name] ?? ROOT);
      expect(`${name} ${action}: ${outcome}`).toBe(`${name} ${action}: ${expected}`);
    }
  }
});

test('users may create grants only for AWS resources', async () => {
  const { keyuser = ROOT } = users;
  const { Arn: KeyId } = await createScene({ Policy: CONSOLE_POLICY });
  const via = { 'x-keyspan-via-service': `ec2.${REGION}.amazonaws.com` };
  expect(await ask('ListGrants', { KeyId }, keyuser)).toBe('AccessDeniedException');
  expect(await ask('ListGrants', { KeyId }, keyuser, via)).toBe('ok');
});

test('an unsigned request is treated as the account root when any credentials are accepted', async () => {
  const { KeyId } = await createScene();
  const headers = { 'x-amz-target': 'TrentService.DescribeKey' };
  const body = JSON.stringify({ KeyId });
  const described = await fetch(endpoint, { method: 'POST', headers, body });
  expect(await described.json()).toMatchObject({ KeyMetadata: { KeyId } });
  const query = new URLSearchParams({ Action: 'GetCallerIdentity', Version: '2011-06-15' });
  const identity = await fetch(endpoint, { method: 'POST', body: query });
  expect(await identity.text()).toContain(iam('root'));
  // but not if it comes from a web page, which the Origin header reveals
  const foreign = { ...headers, origin: 'https://example.com' };
  expect((await fetch(endpoint, { method: 'POST', headers: foreign, body })).status).toBe(400);
});

test("a session has the permissions of its role's policies", async () => {
  const RoleName = 'Lister';
  const trust = { AWS: iam('user/delegate') };
  const AssumeRolePolicyDocument = JSON.stringify({
    Version: '2012-10-17',
    Statement: [{ Effect: 'Allow', Principal: trust, Action: 'sts:AssumeRole' }],
  });
  await query('iam', { Action: 'CreateRole', RoleName, AssumeRolePolicyDocument });
  const policy = { RoleName, PolicyName: 'list' };
  const PolicyDocument = buildPolicy('kms:ListKeys');
  await query('iam', { Action: 'PutRolePolicy', ...policy, PolicyDocument });
  const assume = {
    Action: 'AssumeRole',
    RoleArn: iam(`role/${RoleName}`),
    RoleSessionName: 'one',
  };
  const credentials = parseCredentials(await query('sts', assume, users['delegate']));
  const client = new sdk.KMSClient({ endpoint, region: REGION, credentials, maxAttempts: 1 });
  const { KeyId } = await createScene();
  const { Keys = [] } = await client.send(new sdk.ListKeysCommand());
  expect(Keys.map((key) => key.KeyId)).toContain(KeyId);
  const arn = `arn:aws:sts::${OWN}:assumed-role/${RoleName}/one`;
  const denied = (action: string, on: string): string =>
    `User: ${arn} is not authorized to perform: kms:${action} on resource: ${on} ` +
    `because no identity-based policy allows the kms:${action} action`;
  await expect(client.send(new sdk.ListAliasesCommand())).rejects.toThrow(
    denied('ListAliases', '*'),
  );
  await query('iam', { Action: 'DeleteRolePolicy', ...policy });
  await expect(client.send(new sdk.ListKeysCommand())).rejects.toThrow(denied('ListKeys', '*'));
  client.destroy();
});

/**
 * Sends a request to KMS.
 * @returns the error's code and message, or `done`
 */
type Transport = (action: string, params: object) => Promise<string>;

const byHttp: Transport = (action, params) =>
  perform(action, params).then(
    () => 'done',
    (error: unknown) => (error as Error).message,
  );
const bySocket =
  (socket: RawSocket): Transport =>
  async (action, params) => {
    const { error } = await socket.call(action, params);
    return error ? `${error.code}: ${error.message}` : 'done';
  };

/** Actions that do not modify a key. */
const CHANGES_NOTHING = /^(?:Decrypt|DescribeKey|Encrypt|Generate|GetKey|List|ReEncrypt)/;

test('every supported action works through each endpoint', async () => {
  await using json = await daemon.socket({ subprotocol: 'keyspan.v1.json' });
  await using cbor = await daemon.socket({ subprotocol: 'keyspan.v1.cbor' });
  const transports: [string, Transport, 'bytes' | 'base64'][] = [
    ['http', byHttp, 'base64'],
    ['json', bySocket(json), 'base64'],
    ['cbor', bySocket(cbor), 'bytes'],
  ];
  const Policy = CONSOLE_POLICY;
  const common = await createScene();
  for (const action of Object.keys(EXAMPLES) as KmsAction[]) {
    for (const [name, send, blobFormat] of transports) {
      const made = CHANGES_NOTHING.test(action) ? common : await createScene();
      const blob = made.CiphertextBlob as string;
      const CiphertextBlob = blobFormat === 'bytes' ? Buffer.from(blob, 'base64') : blob;
      const { before } = EXAMPLES[action] ?? {};
      if (before) await perform(before, { KeyId: made.KeyId });
      const scene = { ...made, CiphertextBlob };
      const answer = await send(
        action,
        exampleRequest(action, scene, { who: iam('root'), Policy }),
      );
      // AWS's endpoint sends no message with this one
      const isUnsupported = answer === '{"__type":"UnsupportedOperationException"}';
      const outcome = isUnsupported || WRONG_KEY_KIND.test(answer) ? 'done' : answer;
      expect(`${action} by ${name}: ${outcome}`).toBe(`${action} by ${name}: done`);
    }
  }
});

describe('over a WebSocket whose upgrade request an IAM user signed', () => {
  const open = async (who: Credentials | undefined): Promise<RawSocket> => {
    const { host, pathname: path } = new URL(eni);
    const request = { method: 'GET', path, headers: { host }, body: '' };
    const signing: SigningOptions = { ...who, service: 'kms', region: REGION };
    const headers = await signedHeaders(request, { ...signing, applyChecksum: false });
    return await RawSocket.open({ url: eni, ca: daemon.pems().ca, headers });
  };

  test('a grant can be used through its grant token, and DryRun checks it', async () => {
    const { Arn: KeyId } = await createScene();
    const grant = (await perform('CreateGrant', { KeyId, ...GRANT })) as { GrantToken: string };
    const GrantTokens = [grant.GrantToken];
    await using socket = await open(users['grantee']);
    const encrypt = { KeyId, Plaintext: 'Bw==' };
    expect(await socket.refusal('Encrypt', encrypt)).toBe('AccessDeniedException');
    const dry = { ...encrypt, GrantTokens, DryRun: true };
    expect(await bySocket(socket)('Encrypt', dry)).toBe(
      'DryRunOperationException: The request would have succeeded, but the DryRun option is set.',
    );
    const { result } = await socket.call('Encrypt', { ...encrypt, GrantTokens });
    expect(result).toHaveProperty('CiphertextBlob');
    const { CiphertextBlob } = result ?? {};
    const decrypt = { CiphertextBlob, GrantTokens };
    expect(await socket.refusal('Decrypt', decrypt)).toBe('AccessDeniedException');
    const wrong = { ...encrypt, GrantTokens: ['wrong'] };
    expect(await socket.refusal('Encrypt', wrong)).toBe('AccessDeniedException');
  });

  test('policies apply as they do on the other endpoints', async () => {
    const { Arn: KeyId } = await createScene({ Policy: CONSOLE_POLICY });
    await using admin = await open(users['keyadmin']);
    expect(await bySocket(admin)('DescribeKey', { KeyId })).toBe('done');
    const encrypt = { KeyId, Plaintext: 'Bw==' };
    expect(await admin.refusal('Encrypt', encrypt)).toBe('AccessDeniedException');
    await using user = await open(users['keyuser']);
    expect(await bySocket(user)('Encrypt', encrypt)).toBe('done');
  });
});

/** Requests an access key from the operator socket. */
const issueCredentials = (principal: string, seconds?: number): Promise<Credentials> =>
  callOperator(daemon.home, 'IssueCredentials', { principal, ...(seconds && { seconds }) });
const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

test.each([
  ['keyuser', iam('user/keyuser')],
  ['user/keyuser', iam('user/keyuser')],
  [iam('user/foreigner', OTHER), iam('user/foreigner', OTHER)],
  [iam('root', OTHER), iam('root', OTHER)],
])('the operator acts as %s', async (name, arn) => {
  const answer = await query('sts', { Action: 'GetCallerIdentity' }, await issueCredentials(name));
  expect(answer.get('Arn')).toBe(arn);
});

test.each(['absent', 'role/keyuser', iam('role/absent'), 'arn:aws:s3:::bucket'])(
  'the operator cannot act as %s',
  async (name) => {
    const message = expect.stringContaining(name.replace(/^role\//, 'role ')) as string;
    const refused = { code: 'KeyspanUsage', message };
    await expect(issueCredentials(name)).rejects.toMatchObject(refused);
  },
);

describe('the client library with an access key', () => {
  const connect = (credentials: CredentialSource): Promise<KeyspanClient> =>
    KeyspanClient.connect({ endpoints: [eni], ca: daemon.pems().ca, credentials });

  test('has the permissions of its user', async () => {
    const { Arn: KeyId } = await createScene({ Policy: CONSOLE_POLICY });
    const request = { KeyId, Plaintext: Buffer.of(7) };
    await using user = await connect(users['keyuser'] ?? ROOT);
    const { CiphertextBlob } = await user.kms.encrypt(request);
    await using admin = await connect(async () => users['keyadmin'] ?? ROOT);
    expect((await admin.kms.describeKey(KeyId)).Arn).toBe(KeyId);
    const refused = admin.kms.decrypt({ CiphertextBlob });
    await expect(refused).rejects.toMatchObject({ code: 'AccessDeniedException' });
  });

  test('is refused when its session has expired, and continues with new credentials', async () => {
    const short = await issueCredentials('delegate', 1);
    let given = 0;
    const source = (): Promise<Credentials> =>
      issueCredentials('delegate', (given += 1) === 1 ? 1 : 60);
    await using fixed = await connect(short);
    await using renewed = await connect(source);
    await fixed.kms.listKeys();
    await renewed.kms.listKeys();
    await pause(1_100);
    const expired = {
      code: 'ExpiredTokenException',
      message: 'The security token included in the request is expired',
    };
    await expect(fixed.kms.listKeys()).rejects.toMatchObject(expired);
    await expect(connect(short)).rejects.toMatchObject(expired);
    const all = await Promise.all([renewed.kms.listKeys(), renewed.kms.generateRandom(1)]);
    expect(all.length).toBe(2);
    expect(given).toBe(2);
  });
});

describe('the command line', () => {
  const run = async (
    args: string[],
    env: Record<string, string> = {},
    command = quickKeyspan,
  ): Promise<string> => {
    const { code, stdout, stderr } = await command(args, { home: daemon.home.root, env });
    if (code === 0) return stdout.toString().trim();
    return `${code} ${(JSON.parse(stderr) as { error: { code: string } }).error.code}`;
  };
  const inEnvironment = ({ accessKeyId, secretAccessKey }: Credentials = ROOT) => ({
    AWS_ACCESS_KEY_ID: accessKeyId,
    AWS_SECRET_ACCESS_KEY: secretAccessKey,
  });

  test('calls KMS as the given principal, or as the default principal if none is given', async () => {
    const { Arn: KeyId } = await createScene({ Policy: CONSOLE_POLICY });
    const encrypt = ['call', 'Encrypt', JSON.stringify({ KeyId, Plaintext: 'Bw==' })];
    const nobody = inEnvironment(users['nobody']);
    const outcomes = await Promise.all([
      run([...encrypt, '--as', 'keyuser']),
      run([...encrypt, '--as', iam('user/nobody')]),
      // credentials in the environment are used only with `--as env`
      run(encrypt, nobody),
      run([...encrypt, '--as', 'env'], nobody),
      run([...encrypt, '--as', 'env'], { AWS_ACCESS_KEY_ID: '' }),
      run([...encrypt, '--as', 'role/absent']),
    ]);
    expect(outcomes.map((text) => text.replace(/^\{[^]*/, 'done'))).toEqual([
      'done',
      '254 AccessDeniedException',
      'done',
      '254 AccessDeniedException',
      '252 KeyspanUsage',
      '252 KeyspanUsage',
    ]);
  });

  test('runs the AWS CLI in a role session, and with a profile', { tags: 'aws-cli' }, async () => {
    const trust = buildPolicy('sts:AssumeRole').replace('"Resource":"*"', '"Principal":"*"');
    await query('iam', {
      Action: 'CreateRole',
      RoleName: 'Actor',
      Path: '/a/',
      AssumeRolePolicyDocument: trust,
    });
    const { accessKeyId, secretAccessKey } = users['grantee'] ?? ROOT;
    const file = `${daemon.home.root}/profiles`;
    const keys = `aws_access_key_id=${accessKeyId}\naws_secret_access_key=${secretAccessKey}\n`;
    writeFileSync(file, `[grantee]\n${keys}`);
    const whoAmI = ['sts', 'get-caller-identity', '--query', 'Arn', '--output', 'text'];
    const env = { AWS_SHARED_CREDENTIALS_FILE: file };
    const arns = await Promise.all([
      run(['aws', '--as', 'role/Actor', ...whoAmI], env, keyspan),
      run(['aws', '--profile', 'grantee', ...whoAmI], env, keyspan),
    ]);
    expect(arns).toEqual([`arn:aws:sts::${OWN}:assumed-role/Actor/keyspan`, iam('user/grantee')]);
  });
});
