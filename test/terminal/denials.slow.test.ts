// @module-tag python
import { S3 } from '@aws-sdk/client-s3';
import { beforeAll, describe, expect, test } from 'vitest';
import type { DenialExplanation, PolicyFix } from '../../src/protocol/aws/policy-explanation.js';
import { awsRequest } from '../support/aws/aws-request.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { Ec2Client } from '../support/aws/ec2-client.js';
import { useCommands } from '../support/daemon/everyday.js';
import { policy, trusting } from '../support/aws/principals-fixture.js';
import { query, type QueryParams } from '../support/aws/query-client.js';
import type { SigningOptions } from '../support/aws/sigv4-signer.js';

const { daemon, run, text } = useCommands();
const ACCOUNT = '123456789012';
const ROOT = `arn:aws:iam::${ACCOUNT}:root`;
const OTHER_ROOT = 'arn:aws:iam::444455556666:root';
const NOTHING = policy('kms:GenerateRandom');

let url = '';
beforeAll(async () => void (url = (await daemon.status()).endpoints.aws));
let names = 0;
const newName = (): string => `name${(names += 1)}`;
const document = (Statement: readonly object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement });
const iam = (action: string, params: QueryParams, who?: SigningOptions) =>
  query(url, 'iam', action, params, who);

/** Calls KMS as the root of an account. */
const admin = async (action: string, params: object, root = ROOT) =>
  JSON.parse(await text(['call', action, JSON.stringify(params), '--as', root]));

async function call(target: string, service: string, body: object, who: SigningOptions) {
  const { status, text: answer } = await awsRequest(url, { target, service, body, ...who });
  if (status !== 200) throw new Error(answer);
}
const kms = (action: string, body: object, who: SigningOptions) =>
  call(`TrentService.${action}`, 'kms', body, who);
const encrypt = (KeyId: string, who: SigningOptions, EncryptionContext = {}) =>
  kms('Encrypt', { KeyId, Plaintext: 'AA==', EncryptionContext }, who);

async function newKey(statements: readonly object[] = [], root = ROOT): Promise<string> {
  const own = { Effect: 'Allow', Principal: { AWS: root }, Action: 'kms:*Policy', Resource: '*' };
  const Policy = statements.length > 0 ? document([own, ...statements]) : undefined;
  return (await admin('CreateKey', { Policy }, root)).KeyMetadata.Arn;
}

async function newUser(own?: string, boundary?: string) {
  const UserName = newName();
  const arn = (await iam('CreateUser', { UserName })).one('Arn');
  if (own) await iam('PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument: own });
  if (boundary) {
    const made = await iam('CreatePolicy', { PolicyName: UserName, PolicyDocument: boundary });
    await iam('PutUserPermissionsBoundary', { UserName, PermissionsBoundary: made.one('Arn') });
  }
  const key = await iam('CreateAccessKey', { UserName });
  return { arn, accessKeyId: key.one('AccessKeyId'), secretAccessKey: key.one('SecretAccessKey') };
}

async function newRole(trusted: string): Promise<string> {
  const params = {
    RoleName: newName(),
    Path: '/team/',
    AssumeRolePolicyDocument: trusting(trusted),
  };
  return (await iam('CreateRole', params)).one('Arn');
}

async function assume(RoleArn: string, who: SigningOptions, more: QueryParams = {}) {
  const params = { RoleArn, RoleSessionName: 'one', ...more };
  const session = await query(url, 'sts', 'AssumeRole', params, who);
  const [accessKeyId, secretAccessKey] = [
    session.one('AccessKeyId'),
    session.one('SecretAccessKey'),
  ];
  return { accessKeyId, secretAccessKey, sessionToken: session.one('SessionToken') };
}

async function s3(who: SigningOptions | string): Promise<S3> {
  const credentials =
    typeof who === 'string'
      ? await callOperator(daemon.home, 'IssueCredentials', { principal: who })
      : who;
  const config = { endpoint: url, region: 'us-east-1', forcePathStyle: true, maxAttempts: 1 };
  return new S3({ ...config, credentials: { ...credentials } as never });
}

let seen = '';
/** Makes a request that must be denied, and returns the advice of `audit tail --denied`. */
async function denied(request: () => Promise<unknown>) {
  await expect(request()).rejects.toSatisfy((error) =>
    /AccessDenied|UnauthorizedOperation|InvalidSignature/.test(`${error.code} ${error}`),
  );
  const last = () => text('audit tail --denied -n 1 --json');
  await expect.poll(last, { interval: 10, timeout: 20_000 }).not.toBe(seen);
  seen = await last();
  const denial: DenialExplanation = JSON.parse(seen).additionalEventData.denial;
  return { ...denial, shown: await text('audit tail --denied -n 1') };
}

/** Adds a statement to the policy that the advice names, as a user would. */
async function apply({ where, statement }: PolicyFix): Promise<void> {
  const arn = where.slice(where.indexOf('arn:'));
  const name = arn.slice(arn.lastIndexOf('/') + 1);
  const added = (before: string): string => document([...JSON.parse(before).Statement, statement]);
  if (where.startsWith('the key policy')) {
    const root = `arn:aws:iam::${arn.split(':')[4]}:root`;
    const { Policy } = await admin('GetKeyPolicy', { KeyId: arn }, root);
    await admin('PutKeyPolicy', { KeyId: arn, Policy: added(Policy) }, root);
  } else if (where.startsWith('the bucket policy')) {
    const Bucket = arn.slice(arn.lastIndexOf(':') + 1);
    await (await s3(OTHER_ROOT)).putBucketPolicy({ Bucket, Policy: document([statement]) });
  } else if (where.startsWith('the trust policy')) {
    const before = (await iam('GetRole', { RoleName: name })).document('AssumeRolePolicyDocument');
    const PolicyDocument = added(JSON.stringify(before));
    await iam('UpdateAssumeRolePolicy', { RoleName: name, PolicyDocument });
  } else if (where.startsWith('the permissions boundary')) {
    const PolicyArn = `arn:aws:iam::${ACCOUNT}:policy/${name}`;
    await iam('CreatePolicyVersion', {
      PolicyArn,
      PolicyDocument: added(NOTHING),
      SetAsDefault: true,
    });
  } else {
    expect(where).toMatch(/^an identity policy of /);
    const kind = arn.includes(':role/') ? 'Role' : 'User';
    const params = { PolicyName: newName(), PolicyDocument: document([statement]) };
    await iam(`Put${kind}Policy`, { [`${kind}Name`]: name, ...params });
  }
}

/** Checks that the suggested statements turn a denial into a success. */
async function repair(request: () => Promise<unknown>, ...policies: string[]) {
  const advice = await denied(request);
  expect(advice.fixes.map((fix) => fix.policy.split(/[ -]/)[0])).toEqual(policies);
  for (const fix of advice.fixes) await apply(fix);
  await request();
  return advice;
}

test('a log without denials says so', async () => {
  const stderr = 'No denied request was found.\n';
  expect(await run('audit tail --denied')).toEqual({ code: 0, stdout: '', stderr });
});

describe('the suggested statements allow a request that was denied by', () => {
  test('the lack of an identity policy', async () => {
    const [key, user] = [await newKey(), await newUser()];
    const { shown } = await repair(() => encrypt(key, user), 'identity');
    expect(shown.split('\n')).toEqual([
      expect.stringMatching(
        /Z {2}123456789012:user\/name\d+ {2}Encrypt {2}key\/\S+ {2}AccessDenied$/,
      ),
      '  The key policy leaves the decision to IAM, and no identity policy of the caller allows ' +
        'kms:Encrypt.',
      `  To allow it, add to an identity policy of ${user.arn}:`,
      `    {"Effect":"Allow","Action":"kms:Encrypt","Resource":"${key}"}`,
      "  This is the key's ARN in Keyspan. In a policy for AWS, use the key's ARN on AWS.",
    ]);
  });

  test('a missing action, and keep the conditions of the nearest statement', async () => {
    const Condition = { StringEquals: { 'kms:EncryptionContext:team': 'post' } };
    const [key, user] = [await newKey(), await newUser(policy('kms:Decrypt', { Condition }))];
    const { fixes } = await repair(() => encrypt(key, user, { team: 'post' }), 'identity');
    expect(fixes[0]?.statement.Condition).toEqual(Condition);
  });

  test('a statement that selects other keys by their alias', async () => {
    const Condition = { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': 'alias/other' } };
    const [key, user] = [await newKey(), await newUser(policy('kms:Encrypt', { Condition }))];
    await repair(() => encrypt(key, user), 'identity');
  });

  test('a permissions boundary', async () => {
    const [key, user] = [await newKey(), await newUser(policy('kms:*'), NOTHING)];
    await repair(() => encrypt(key, user), 'permissions');
  });

  test("both sides of another account's key", async () => {
    const [key, user] = [await newKey([], OTHER_ROOT), await newUser()];
    const { reason } = await repair(() => encrypt(key, user), 'resource', 'identity');
    expect(reason).toMatch(/key policy in account 444455556666 .* needs both sides/);
  });

  test("a role's policies and its session policy", async () => {
    const [key, user] = [await newKey(), await newUser()];
    const role = await newRole(user.arn);
    const { fixes } = await denied(async () =>
      encrypt(key, await assume(role, user, { Policy: NOTHING })),
    );
    const [own, session] = fixes as [PolicyFix, PolicyFix];
    expect(session.where).toBe(`the session policy, when you next assume ${role}`);
    await apply(own);
    await encrypt(key, await assume(role, user, { Policy: document([session.statement]) }));
  });

  test('both permissions of an alias, of a key with tags, and of ReEncrypt', async () => {
    const [from, to, user] = [await newKey(), await newKey(), await newUser(policy('kms:Put*'))];
    const alias = { AliasName: 'alias/hers', TargetKeyId: from };
    await repair(() => kms('CreateAlias', alias, user), 'identity', 'identity');
    const Tags = [{ TagKey: 'a', TagValue: 'b' }];
    await repair(() => kms('CreateKey', { Tags }, user), 'identity', 'identity');
    const creator = await newUser(policy(['kms:CreateKey', 'kms:Put*']));
    await repair(() => kms('CreateKey', { Tags }, creator), 'identity');
    const { CiphertextBlob } = await admin('Encrypt', { KeyId: from, Plaintext: 'AA==' });
    const params = { CiphertextBlob, DestinationKeyId: to };
    await repair(() => kms('ReEncrypt', params, user), 'identity', 'identity');
  });

  test('the rules for retiring a grant', async () => {
    const [KeyId, user] = [await newKey(), await newUser()];
    const grant = { KeyId, GranteePrincipal: OTHER_ROOT, Operations: ['Decrypt'] };
    const { GrantId } = await admin('CreateGrant', grant);
    await repair(() => kms('RetireGrant', { KeyId, GrantId }, user), 'identity');
  });

  test('a trust policy', async () => {
    const [role, user] = [await newRole(OTHER_ROOT), await newUser()];
    const tagged = () => assume(role, user, { Tags: [{ Key: 'a', Value: 'b' }] });
    const { fixes } = await repair(tagged, 'resource');
    expect(fixes[0]?.statement.Action).toEqual(['sts:AssumeRole', 'sts:TagSession']);
  });

  test('IAM', async () => {
    const user = await newUser();
    const params = { UserName: 'made', Tags: [{ Key: 'a', Value: 'b' }] };
    await repair(() => iam('CreateUser', params, user), 'identity');
  });

  test('EC2', async () => {
    using ec2 = new Ec2Client(() => url);
    const [user, VpcId] = [await newUser(), await ec2.create('Vpc', { CidrBlock: '10.42.0.0/16' })];
    const TagSpecifications = [{ ResourceType: 'subnet', Tags: [{ Key: 'a', Value: 'b' }] }];
    const subnet = { VpcId, CidrBlock: '10.42.0.0/28', TagSpecifications };
    const { fixes } = await repair(
      () => ec2.call('CreateSubnet', subnet, user),
      'identity',
      'identity',
    );
    expect(fixes[1]?.statement).toMatchObject({
      Action: ['ec2:CreateSubnet', 'ec2:CreateTags'],
      Resource: expect.stringMatching(/:subnet\/\*$/),
    });
  });

  test("S3, in the caller's account and in another", async () => {
    await (await s3(ROOT)).createBucket({ Bucket: 'ours' });
    await (await s3(OTHER_ROOT)).createBucket({ Bucket: 'theirs' });
    const user = await s3(await newUser());
    const put = (Bucket: string) => () => user.putObject({ Bucket, Key: 'a/*${b}', Body: 'c' });
    await repair(put('ours'), 'identity');
    await repair(put('theirs'), 'resource', 'identity');
  });

  test('CloudHSM', async () => {
    const user = await newUser();
    const TagList = [{ Key: 'a', Value: 'b' }];
    const body = { HsmType: 'hsm2m.medium', Mode: 'FIPS', SubnetIds: ['subnet-0aaaaaaa'], TagList };
    const create = () => call('BaldrApiService.CreateCluster', 'cloudhsm', body, user);
    // the permission in EC2 is checked only after those of CloudHSM
    const { fixes } = await denied(create);
    expect(fixes.map((fix) => fix.policy)).toEqual(Array(2).fill('identity-based policy'));
    for (const fix of fixes) await apply(fix);
    await repair(create, 'identity');
  });
});

test('no statement is suggested that would bypass a condition', async () => {
  const user = await newUser(policy('kms:*'));
  const Condition = { StringEquals: { 'kms:EncryptionContext:team': 'post' } };
  const grant = { Effect: 'Allow', Principal: { AWS: user.arn }, Resource: '*' };
  const key = await newKey([{ ...grant, Sid: 'Post', Action: 'kms:*', Condition }]);
  const { reason, fixes, shown } = await denied(() => encrypt(key, user, { team: 'sales' }));
  expect(reason).toContain('Statement 2 "Post" of the key policy fails on StringEquals');
  expect(reason).toContain('team "post": the request has "sales"');
  expect(fixes).toEqual([]);
  expect(shown).toMatch(/make the request meet the condition, or change the condition\.$/);
});

describe('no statement can allow a request', () => {
  async function hopeless(request: () => Promise<unknown>): Promise<string> {
    const { fixes, shown, reason } = await denied(request);
    expect([fixes, shown.split('\n').at(-1)]).toEqual([[], '  No added statement can allow it.']);
    return reason;
  }

  test('that a statement denies', async () => {
    const user = await newUser(policy('kms:Encrypt', { Sid: 'Never', Effect: 'Deny' }));
    const key = await newKey();
    expect(await hopeless(() => encrypt(key, user))).toMatch(
      /^Statement 1 "Never" of an identity policy explicitly denies kms:Encrypt\./,
    );
  });

  test('that manages a key of another account, or uses one that does not exist', async () => {
    const KeyId = await newKey([], OTHER_ROOT);
    expect(await hopeless(() => kms('DisableKey', { KeyId }, {}))).toContain("within the key's");
    const missing = KeyId.replace(/.{12}$/, '0'.repeat(12));
    expect(await hopeless(() => encrypt(missing, {}))).toContain('does not exist');
  });

  test('that uses an AWS managed key directly', async () => {
    const { KeyMetadata } = await admin('DescribeKey', { KeyId: 'alias/aws/s3' });
    expect(await hopeless(() => encrypt(KeyMetadata.Arn, {}))).toContain('AWS managed key');
  });

  test('for a role that does not exist', async () => {
    const user = await newUser();
    const role = `arn:aws:iam::${ACCOUNT}:role/none`;
    expect(await hopeless(() => assume(role, user))).toBe(`There is no role ${role}.`);
  });

  test('with a wrong secret', async () => {
    const user = { ...(await newUser()), secretAccessKey: 'wrong' };
    const { shown } = await denied(() => kms('ListKeys', {}, user));
    expect(shown).toMatch(
      /InvalidSignatureException\n[^]*its credentials were refused\.\n.*keyspan env/,
    );
  });
});

test('without --denied, a denial is one line as before', async () => {
  const lines = (await text('audit tail -n 1000')).split('\n');
  expect(lines.filter((line) => line.endsWith('AccessDenied')).length).toBeGreaterThan(10);
  expect(lines.filter((line) => !/^\d{4}-/.test(line) || line.includes('Effect'))).toEqual([]);
});
