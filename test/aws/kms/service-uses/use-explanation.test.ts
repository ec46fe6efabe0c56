import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { readPrincipal } from '../../../../src/auth/principal.js';
import { policyHandlers } from '../../../../src/operator/policy-actions.js';
import { SERVICE_USES } from '../../../../src/protocol/aws/service-uses.js';
import { ACCOUNT, PrincipalsFixture, trusting } from '../../../support/aws/principals-fixture.js';
import {
  KmsFixture,
  OTHER_ACCOUNT,
  OTHER_ROOT,
  REGION,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const APP = `arn:aws:iam::${ACCOUNT}:role/app`;
const QUEUE = `arn:aws:sqs:${REGION}:${ACCOUNT}:orders`;
const TOPIC = `arn:aws:sns:${REGION}:${ACCOUNT}:news`;
const RULE = `arn:aws:events:${REGION}:${ACCOUNT}:rule/`;
const SECRET = `arn:aws:secretsmanager:${REGION}:${ACCOUNT}:secret:`;
const TABLE = `arn:aws:dynamodb:${REGION}:${ACCOUNT}:table/orders`;
const QUEUE_KEY = 'kms:EncryptionContext:aws:sqs:arn';
const SCALING = 'role/aws-service-role/autoscaling.amazonaws.com/AWSServiceRoleForAutoScaling';

let accounts: PrincipalsFixture;
let at: KmsFixture;
beforeEach(async () => {
  accounts = await PrincipalsFixture.open();
  at = await KmsFixture.open(undefined, undefined, { identities: accounts.directory });
  const AssumeRolePolicyDocument = trusting(ROOT.principal.arn);
  await accounts.call('CreateRole', { RoleName: 'app', AssumeRolePolicyDocument });
});
afterEach(async () => {
  await at[Symbol.asyncDispose]();
  await accounts[Symbol.asyncDispose]();
});

const handlers = () =>
  policyHandlers({ kms: at.kms }, { callers: accounts, account: ACCOUNT }, REGION);
const ask = (question: object) => handlers().PolicyExplainUse({ conditions: {}, ...question });

const allow = (Principal: unknown, fields: object = {}) => ({
  Effect: 'Allow',
  Principal,
  Action: 'kms:*',
  Resource: '*',
  ...fields,
});
const deny = (fields: object) => allow('*', { Effect: 'Deny', Action: 'kms:Decrypt', ...fields });
const when = (operator: string, key: string, value: string) => ({
  Condition: { [operator]: { [key]: value } },
});
const toPolicy = (Statement: object[]) => JSON.stringify({ Version: '2012-10-17', Statement });
const withRoot = (statements: object[], owner = ROOT) =>
  toPolicy([allow({ AWS: owner.principal.arn }), ...statements]);
const createKey = async (statements: object[] = [], owner = ROOT) =>
  (await at.createKey({ Policy: withRoot(statements, owner) }, owner)).Arn;

const QUESTIONS = Object.entries(SERVICE_USES).flatMap(([use, { by = {} }]) =>
  [undefined, ...Object.keys(by)].map((service) => ({ use, by: service, principal: APP })),
);

describe.each([
  ['its own', ROOT],
  ["another account's", OTHER_ROOT],
])('with %s key, the advice repairs', (_, owner) => {
  test.each(QUESTIONS)('$use by $by', async (question) => {
    const key = await createKey([], owner);
    const before = await ask({ ...question, key });
    expect(before).toMatchObject({ answer: 'fails', failure: expect.any(String) });
    const fixes = before.fixes.flatMap(({ statements }) => statements);
    const select = (type: string) =>
      fixes.filter(({ policy }) => policy === type).map(({ statement }) => statement);
    const Policy = withRoot(select('resource-based policy'), owner);
    await at.call('PutKeyPolicy', { KeyId: key, Policy }, owner);
    const own = select('identity-based policy');
    // neither a service nor its linked role has policies that can be changed
    expect(question.by ? own : []).toEqual([]);
    if (own.length > 0) {
      const PolicyDocument = toPolicy(own);
      await accounts.call('PutRolePolicy', { RoleName: 'app', PolicyName: 'p', PolicyDocument });
    }
    for (const { grant } of before.fixes) if (grant) await at.call('CreateGrant', grant);
    expect(await ask({ ...question, key })).toMatchObject({ answer: 'works', fixes: [] });
    for (const { statements, grant, remarks } of before.fixes) {
      const isLimited = !grant && statements.every(({ statement }) => statement.Condition);
      expect(remarks.some((remark) => remark.includes('unrestricted'))).toBe(!isLimited);
    }
  });
});

test("a service's statement is limited to its source and its resource", async () => {
  const question = { use: 'sqs.send', by: 'sns', key: await createKey() };
  const { fixes } = await ask({ ...question, resource: QUEUE, source: TOPIC });
  expect(fixes.flatMap(({ statements }) => statements.map((fix) => fix.statement))).toEqual([
    allow(
      { Service: 'sns.amazonaws.com' },
      {
        Action: ['kms:GenerateDataKey', 'kms:Decrypt'],
        Condition: {
          StringEquals: { 'aws:SourceAccount': ACCOUNT, [QUEUE_KEY]: QUEUE },
          ArnLike: { 'aws:SourceArn': TOPIC },
        },
      },
    ),
  ]);
});

const bySns = (fields: object) => [allow({ Service: 'sns.amazonaws.com' }, fields)];
const byEvents = (fields: object) => [allow({ Service: 'events.amazonaws.com' }, fields)];
const byApp = (fields: object = {}) => [allow({ AWS: APP }, fields)];
const TO_QUEUE = { use: 'sqs.send', by: 'sns' };
const TO_TOPIC = { use: 'sns.publish', by: 'events' };
const OF_ACCOUNT = when('StringEquals', 'aws:SourceAccount', ACCOUNT);
const viaService = (name: string) =>
  when('StringEquals', 'kms:ViaService', `${name}.${REGION}.amazonaws.com`);
const without = (Action: string) => [...byApp(), deny({ Principal: { AWS: APP }, Action })];

test.each<[string, object, object[], string?]>([
  ['works', TO_QUEUE, bySns(OF_ACCOUNT)],
  ['works', TO_QUEUE, bySns(when('ArnLike', QUEUE_KEY, `arn:aws:sqs:*:${ACCOUNT}:*`))],
  ['fails', TO_QUEUE, bySns(when('ArnLike', QUEUE_KEY, `arn:aws:sqs:*:${OTHER_ACCOUNT}:*`))],
  ['unknown', TO_QUEUE, bySns(when('ArnLike', QUEUE_KEY, 'arn:aws:sqs:*:*:ord*')), '--resource'],
  ['unknown', TO_QUEUE, bySns(when('StringNotEquals', QUEUE_KEY, QUEUE)), '--resource'],
  ['works', { ...TO_QUEUE, resource: QUEUE }, bySns(when('StringEquals', QUEUE_KEY, QUEUE))],
  ['fails', { ...TO_QUEUE, resource: `${QUEUE}2` }, bySns(when('StringEquals', QUEUE_KEY, QUEUE))],
  ['unknown', TO_QUEUE, bySns(when('ArnEquals', 'aws:SourceArn', TOPIC)), '--source'],
  ['fails', { ...TO_QUEUE, source: TOPIC.replace(ACCOUNT, OTHER_ACCOUNT) }, bySns(OF_ACCOUNT)],
  ['unknown', TO_QUEUE, bySns(viaService('sqs')), 'kms:ViaService'],
  ['unknown', TO_QUEUE, bySns(when('IpAddress', 'aws:SourceIp', '10.0.0.0/8')), 'aws:SourceIp'],
  ['fails', TO_QUEUE, bySns(when('StringEquals', 'aws:SourceAcount', ACCOUNT))],
  ['fails', TO_QUEUE, [allow('*', when('StringEquals', 'aws:PrincipalOrgID', 'o-a1b2c3d4e5'))]],
  ['works', TO_QUEUE, [...bySns({}), deny(when('Bool', 'aws:SecureTransport', 'false'))]],
  ['unknown', TO_QUEUE, [...bySns({}), deny(when('Null', 'aws:SourceVpc', 'true'))], 'SourceVpc'],
  [
    'works',
    { ...TO_QUEUE, conditions: { 'aws:SourceVpc': ['vpc-1'] } },
    [...bySns({}), deny(when('Null', 'aws:SourceVpc', 'true'))],
  ],
  ['unknown', { ...TO_TOPIC, source: `${RULE}nightly` }, byEvents(OF_ACCOUNT), 'SourceAccount'],
  ['works', { ...TO_TOPIC, source: `${RULE}bus/nightly` }, byEvents(OF_ACCOUNT)],
  ['unknown', TO_QUEUE, bySns(when('StringEquals', 'aws:SourceOrgID', 'o-a1b2c3d4e5')), 'OrgID'],
  ['unknown', { use: 'sqs.receive' }, byApp(when('StringLike', 'aws:PrincipalOrgID', 'o-*'))],
  ['works', { use: 'ebs.launch' }, without('kms:Decrypt')],
  ['unknown', { use: 'ebs.launch' }, without('kms:ReEncrypt*')],
  ['fails', { use: 'ebs.launch-encrypted' }, without('kms:ReEncrypt*')],
  ['fails', { use: 'ebs.attach' }, [...byApp(), deny({ Action: 'kms:Decrypt' })]],
  ['fails', { use: 'ebs.copy' }, byApp(viaService('ebs'))],
  ['fails', { use: 'ebs.copy' }, byApp(when('Null', 'kms:EncryptionContext:aws:ebs:id', 'false'))],
  ['works', { use: 'rds.create' }, byApp(viaService('rds'))],
  ['unknown', { use: 'rds.create' }, byApp(when('Null', 'kms:RetiringPrincipal', 'true'))],
  ['unknown', { use: 'eks.create' }, byApp(viaService('eks')), 'kms:ViaService'],
  ['unknown', { use: 'ssm.write' }, without('kms:GenerateDataKey')],
  ['works', { use: 'secret.write' }, without('kms:Decrypt')],
  ['fails', { use: 'secret.create' }, without('kms:Decrypt')],
])('%s: %j with %j', async (answer, question, statements, named = '') => {
  const found = await ask({ ...question, principal: APP, key: await createKey(statements) });
  expect(found.answer).toBe(answer);
  expect(JSON.stringify(found.calls)).toContain(named);
});

test('a grant counts, and its constraint may need the resource', async () => {
  const key = await createKey();
  const Constraints = { EncryptionContextSubset: { 'aws:sqs:arn': QUEUE } };
  const grant = { KeyId: key, GranteePrincipal: APP, Operations: ['Decrypt'], Constraints };
  await at.call('CreateGrant', grant);
  const answers = [QUEUE, undefined, `${QUEUE}2`].map(async (resource) => {
    return (await ask({ use: 'sqs.receive', principal: APP, key, resource })).answer;
  });
  expect(await Promise.all(answers)).toEqual(['works', 'unknown', 'fails']);
});

test("a service's grant counts for its source", async () => {
  const key = await createKey();
  await at.call('CreateGrant', {
    KeyId: key,
    GranteeServicePrincipal: 'sns.amazonaws.com',
    RetiringServicePrincipal: 'sns.amazonaws.com',
    Operations: ['GenerateDataKey', 'Decrypt'],
    Constraints: { SourceArn: TOPIC },
  });
  const answers = [TOPIC, undefined, `${TOPIC}2`].map(async (source) => {
    return (await ask({ ...TO_QUEUE, key, resource: QUEUE, source })).answer;
  });
  expect(await Promise.all(answers)).toEqual(['works', 'unknown', 'fails']);
});

test('a key must be enabled, symmetric, and in the region of its resource', async () => {
  const key = await createKey(bySns({}));
  const far = await ask({ ...TO_QUEUE, key, resource: QUEUE.replace(REGION, 'ap-south-1') });
  expect(far).toMatchObject({ answer: 'fails', keyProblem: expect.stringContaining('ap-south-1') });
  await at.call('DisableKey', { KeyId: key });
  const disabled = { answer: 'fails', keyProblem: `${key} is disabled.`, fixes: [] };
  expect(await ask({ ...TO_QUEUE, key })).toMatchObject(disabled);
  const kind = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC', Origin: 'EXTERNAL' };
  const { Arn } = await at.createKey({ ...kind, Policy: withRoot(bySns({})) });
  expect((await ask({ ...TO_QUEUE, key: Arn })).keyProblem).toContain('symmetric');
});

test('an AWS managed key is not created, and its policy gets no advice', async () => {
  const key = 'alias/aws/sqs';
  expect((await ask({ use: 'sqs.send', principal: APP, key })).answer).toBe('works');
  const { answer, fixes } = await ask({ ...TO_QUEUE, key });
  expect([answer, fixes]).toMatchObject(['fails', [{ statements: [] }]]);
  const resource = QUEUE.replace(ACCOUNT, OTHER_ACCOUNT);
  expect((await ask({ use: 'sqs.send', principal: APP, key, resource })).answer).toBe('fails');
  expect((await at.call('ListKeys', {})).Keys).toEqual([]);
});

test("a policy file is not taken for that of a foreign caller's own key", async () => {
  const keyPolicy = withRoot([allow({ AWS: `arn:aws:iam::${OTHER_ACCOUNT}:${SCALING}` })]);
  const principal = OTHER_ROOT.principal.arn;
  const { answer, fixes } = await ask({
    use: 'ebs.launch',
    by: 'autoscaling',
    principal,
    keyPolicy,
  });
  expect([answer, fixes]).toMatchObject(['fails', [{ grant: expect.any(Object) }]]);
  const shared = withRoot([allow({ AWS: '999999999999' })], OTHER_ROOT);
  await expect(ask({ ...TO_QUEUE, keyPolicy: shared })).rejects.toThrow('Several accounts');
});

test('a grant that cannot cover a call leaves no doubt, and the advice limits CreateGrant', async () => {
  const key = await createKey();
  const Operations = ['CreateGrant', 'Encrypt'];
  await at.call('CreateGrant', { KeyId: key, GranteePrincipal: APP, Operations });
  const { answer, fixes } = await ask({ use: 'ebs.attach', principal: APP, key });
  const Condition = { BoolIfExists: { 'kms:GrantIsForAWSResource': 'true' } };
  expect([answer, fixes]).toMatchObject([
    'fails',
    [{ statements: [{ statement: { Condition } }] }],
  ]);
});

test('no statement is advised against a Deny', async () => {
  const key = await createKey([deny({ Action: 'kms:Decrypt' })]);
  expect((await ask({ ...TO_QUEUE, key })).fixes).toMatchObject([{ statements: [] }]);
});

test('a policy file belongs to the account that administers it, and has no known tags', async () => {
  const ofOwner = when('StringEquals', 'aws:SourceAccount', OTHER_ACCOUNT);
  const owned = await ask({ ...TO_QUEUE, keyPolicy: withRoot(bySns(ofOwner), OTHER_ROOT) });
  expect(owned).toMatchObject({ answer: 'works', key: expect.stringContaining(OTHER_ACCOUNT) });
  const tagged = allow(undefined, when('StringEquals', 'aws:ResourceTag/team', 'post'));
  const PolicyDocument = toPolicy([tagged]);
  await accounts.call('PutRolePolicy', { RoleName: 'app', PolicyName: 'p', PolicyDocument });
  const question = { use: 'sqs.receive', principal: APP };
  expect((await ask({ ...question, keyPolicy: withRoot([]) })).answer).toBe('unknown');
  expect((await ask({ ...question, key: await createKey() })).answer).toBe('fails');
});

test.each([
  [{ use: 'constructor' }, 'There is no use'],
  [{ use: 'sqs.send' }, 'name the caller with --as'],
  [{ use: 'sqs.send', by: 'cloudwatch' }, '--by takes events, sns, s3'],
  [{ use: 'rds.create', by: 'sns' }, 'takes no --by'],
  [{ use: 'rds.create', principal: APP, resource: QUEUE }, 'takes no --resource'],
  [{ use: 'sqs.send', principal: APP, source: TOPIC }, 'takes no --source'],
  [{ use: 'sqs.send', principal: 'sns.amazonaws.com' }, 'with --by'],
  [{ ...TO_QUEUE, resource: TOPIC }, '--resource must be an ARN such as arn:aws:sqs:'],
  [{ ...TO_QUEUE, source: `${TOPIC}*` }, '--source must be an ARN'],
  [{ use: 'secret.read', principal: APP, resource: `${SECRET}db` }, 'six random characters'],
  [{ use: 'dynamodb.use', principal: APP, resource: `${TABLE}/index/i` }, 'without an index'],
  [{ ...TO_QUEUE, conditions: { 'aws:SourceVpcee': ['x'] } }, 'the nearest is aws:SourceVpce'],
  [{ ...TO_QUEUE, key: undefined }, 'Name a key'],
])('%j is refused', async (question, message) => {
  await expect(ask({ key: await createKey(), ...question })).rejects.toThrow(message);
});

describe('a question about one action', () => {
  const explain = (principal: string, key: string, conditions = {}) =>
    handlers().PolicyExplain({
      principal,
      key,
      action: 'kms:Decrypt',
      encryptionContext: {},
      conditions,
    });

  test('can name a service, which no request can claim to be', async () => {
    const key = await createKey(bySns(OF_ACCOUNT));
    expect((await explain('sns.amazonaws.com', key)).allowed).toBe(true);
    const foreign = { 'aws:SourceArn': [TOPIC.replace(ACCOUNT, OTHER_ACCOUNT)] };
    expect((await explain('sns.amazonaws.com', key, foreign)).allowed).toBe(false);
    const { denial } = await explain('s3.amazonaws.com', key);
    const Principal = { Service: 's3.amazonaws.com' };
    expect(denial?.fixes).toMatchObject([{ statement: { Principal } }]);
    expect(readPrincipal('sns.amazonaws.com')).toBeUndefined();
    const namesake = `arn:aws:iam::${ACCOUNT}:user/sns.amazonaws.com`;
    expect((await explain(namesake, key)).allowed).toBe(false);
  });

  test("advises no change to a service-linked role's policies", async () => {
    const role = `arn:aws:iam::${ACCOUNT}:${SCALING}`;
    const own = await explain(role, await createKey());
    expect(own.denial?.fixes).toMatchObject([{ policy: 'resource-based policy' }]);
    const foreign = await explain(role, await createKey([allow({ AWS: ACCOUNT })], OTHER_ROOT));
    expect(foreign.denial).toMatchObject({ fixes: [], reason: expect.stringContaining('linked') });
  });

  test('takes a call through a service to use TLS', async () => {
    const key = await createKey([
      ...byApp(),
      deny({ ...when('Bool', 'aws:SecureTransport', 'false') }),
    ]);
    const via = { 'kms:ViaService': [`sqs.${REGION}.amazonaws.com`] };
    expect((await explain(APP, key, via)).allowed).toBe(true);
    expect((await explain(APP, key)).allowed).toBe(false);
  });
});
