import { describe, expect, test } from 'vitest';
import type { Events } from '../../../src/audit/events.js';
import { LOCAL_ORIGIN, type AwsCaller } from '../../../src/aws/endpoint/service.js';
import { examineLogKey } from '../../../src/aws/kms/service-uses/log-group-use.js';
import { logsService } from '../../../src/aws/logs/cloudwatch-logs.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import type { KeyspanError } from '../../../src/core/errors.js';
import { getAwsMessage } from '../../../src/core/errors/aws-message.js';
import { ACCOUNT, KmsFixture, OTHER_ROOT, REGION, ROOT } from '../../support/kms/kms-fixture.js';
import { silentLog } from '../../support/silent-log.js';

const LOGS = `logs.${REGION}.amazonaws.com`;
const OWN_ARNS = `arn:aws:logs:${REGION}:${ACCOUNT}`;
const GROUP_ARN = `${OWN_ARNS}:log-group:/app/audit`;
const CONTEXT = 'kms:EncryptionContext:aws:logs:arn';
const BY_NAME = { logGroupName: '/app/audit' };

/** What CloudWatch Logs does with a key: nothing, a note, or a finding with AWS's error. */
type Verdict = 'accepted' | 'noted' | 'AccessDeniedException' | 'InvalidParameterException';

function openLogs({ kms, store }: KmsFixture, { enforce }: { readonly enforce: boolean }) {
  const service = logsService({
    store,
    identities: {
      of: () => ({ policies: [], tags: new Map() }),
      enforcement: { enforce },
    },
    examineKey: (arn, request) => examineLogKey(kms, arn, request),
    listHsms: () => Promise.resolve([]),
    hosts: () => new Map(),
    real: Date.now,
    simulated: Date.now,
    events: { apiCallEvent: () => 0 } as unknown as Events,
    log: silentLog(),
  });
  const caller = { ...ROOT, origin: LOCAL_ORIGIN } as AwsCaller;
  return async (action: string, params: object) => {
    const call: Call = { requestId: '1', deadline: deadlineIn(10_000) };
    try {
      const result = await service.perform(action, params, caller, call);
      return { result, rules: (call.breaches ?? []).map(({ rule }) => rule) };
    } catch (error) {
      return { code: (error as KeyspanError).code, message: getAwsMessage(error as KeyspanError) };
    }
  };
}

/** Gives the key to a new group and to an existing one, with and without enforcement. */
async function expectVerdict(at: KmsFixture, kmsKeyId: string, verdict: Verdict): Promise<void> {
  const isRefused = verdict !== 'accepted' && verdict !== 'noted';
  const notes = verdict === 'noted' ? ['log-group-key-access'] : [];
  for (const enforce of [false, true]) {
    const logs = openLogs(at, { enforce });
    for (const action of ['CreateLogGroup', 'AssociateKmsKey']) {
      if (action === 'AssociateKmsKey') await logs('CreateLogGroup', BY_NAME);
      const outcome = await logs(action, { ...BY_NAME, kmsKeyId });
      const stored = JSON.stringify(await logs('DescribeLogGroups', {}));
      if (enforce && isRefused) expect(outcome).toMatchObject({ code: verdict });
      else expect(outcome).toEqual({ result: {}, rules: isRefused ? ['log-group-key'] : notes });
      expect(stored.includes(kmsKeyId)).toBe(!(enforce && isRefused));
      await logs('DeleteLogGroup', BY_NAME);
    }
  }
}

const allow = (fields: object = {}): object => ({
  Effect: 'Allow',
  Principal: { Service: LOGS },
  Action: [
    'kms:Encrypt*',
    'kms:Decrypt*',
    'kms:ReEncrypt*',
    'kms:GenerateDataKey*',
    'kms:Describe*',
  ],
  Resource: '*',
  ...fields,
});
const deny = (fields: object): object => allow({ Effect: 'Deny', Principal: '*', ...fields });
const when = (operator: string, key: string, value: string): object => ({
  Condition: { [operator]: { [key]: value } },
});

async function createKey(at: KmsFixture, statements: object[], params = {}, caller = ROOT) {
  const owner = allow({ Principal: { AWS: caller.principal.arn }, Action: 'kms:*' });
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [owner, ...statements] });
  return (await at.createKey({ Policy, ...params }, caller)).Arn;
}

const VIA_LOGS = when('StringEquals', 'kms:ViaService', LOGS);
const POLICIES: Partial<Record<Verdict, Record<string, object[]>>> = {
  accepted: {
    'no condition': [allow()],
    'every action': [allow({ Action: 'kms:*' })],
    "the guide's, for one group": [allow(when('ArnEquals', CONTEXT, GROUP_ARN))],
    "the guide's, for an account": [allow(when('ArnLike', CONTEXT, `${OWN_ARNS}:*`))],
    "the guide's, with a statement for the caller": [
      allow(when('ArnLike', CONTEXT, `${OWN_ARNS}:*`)),
      allow({ Principal: { AWS: ROOT.principal.arn }, ...VIA_LOGS }),
    ],
    'actions without wildcards': [
      allow({ Action: ['kms:Encrypt', 'kms:Decrypt', 'kms:ReEncryptFrom', 'kms:ReEncryptTo'] }),
      allow({ Action: ['kms:GenerateDataKey', 'kms:DescribeKey'] }),
    ],
    'a wildcard in ArnEquals': [allow(when('ArnEquals', CONTEXT, 'arn:aws:logs:*:*:log-group:*'))],
    'a prefix in StringLike': [allow(when('StringLike', CONTEXT, `${OWN_ARNS}:log-group:/app/*`))],
    'several services': [allow({ Principal: { Service: ['sns.amazonaws.com', LOGS] } })],
    everyone: [allow({ Principal: '*' })],
    'a Deny of other actions': [allow(), deny({ Action: 'kms:ScheduleKeyDeletion' })],
    'a Deny without TLS': [allow(), deny(when('Bool', 'aws:SecureTransport', 'false'))],
    'a Deny that spares services': [
      allow(),
      deny({
        Action: 'kms:Decrypt',
        Condition: {
          StringNotEquals: { 'aws:PrincipalOrgID': 'o-a1b2c3d4e5' },
          BoolIfExists: { 'aws:PrincipalIsAWSService': 'false' },
        },
      }),
    ],
    'a Deny of all others': [
      allow(),
      deny({ Principal: undefined, NotPrincipal: { Service: LOGS, AWS: ACCOUNT } }),
    ],
  },
  noted: {
    'the global principal': [allow({ Principal: { Service: 'logs.amazonaws.com' } })],
    'kms:ViaService': [allow(VIA_LOGS)],
    'everyone through Logs': [allow({ Principal: { AWS: '*' }, ...VIA_LOGS })],
    'aws:SourceAccount': [allow(when('StringEquals', 'aws:SourceAccount', ACCOUNT))],
    'aws:SourceArn': [allow(when('ArnLike', 'aws:SourceArn', `${OWN_ARNS}:*`))],
    'a policy variable': [allow(when('StringLike', CONTEXT, '*:${aws:SourceAccount}:*'))],
    'only some actions': [allow({ Action: ['kms:GenerateDataKey*', 'kms:Decrypt'] })],
    'a Deny of one action': [allow(), deny({ Action: 'kms:Decrypt' })],
    'a Deny that may apply': [allow(), deny(when('StringNotEquals', 'kms:CallerAccount', ACCOUNT))],
  },
  AccessDeniedException: {
    'only the account': [],
    'only the account, through Logs': [allow({ Principal: { AWS: ACCOUNT }, ...VIA_LOGS })],
    'another region': [allow({ Principal: { Service: 'logs.ap-south-1.amazonaws.com' } })],
    'log delivery': [allow({ Principal: { Service: 'delivery.logs.amazonaws.com' } })],
    'another group': [allow(when('ArnEquals', CONTEXT, `${OWN_ARNS}:log-group:other`))],
    "the group's streams": [allow(when('ArnLike', CONTEXT, `${GROUP_ARN}:*`))],
    'another account': [allow(when('ArnLike', CONTEXT, 'arn:aws:logs:*:999999999999:*'))],
    'only metadata': [allow({ Action: 'kms:Describe*' })],
    'everyone through S3': [
      allow({ Principal: '*', ...when('StringLike', 'kms:ViaService', 's3.*.amazonaws.com') }),
    ],
    'a Deny': [allow(), deny({ Principal: { Service: LOGS } })],
  },
};

describe.each(Object.entries(POLICIES))('a key policy is %s', (verdict, policies) => {
  test.each(Object.entries(policies))('%s', async (_title, statements) => {
    await using at = await KmsFixture.open();
    await expectVerdict(at, await createKey(at, statements), verdict as Verdict);
  });
});

test.each([
  ['without', {}, ['log-key-permission']],
  ['with', { Action: 'kms:*' }, []],
  ['with, only through Logs,', { Action: 'kms:*', ...VIA_LOGS }, []],
])('a caller %s kms:DescribeKey gives a group a key', async (_title, fields, rules) => {
  await using at = await KmsFixture.open();
  const forCaller = allow({ Principal: { AWS: ACCOUNT }, Action: 'kms:Decrypt', ...fields });
  const kmsKeyId = await createKey(at, [allow(), forCaller], {}, OTHER_ROOT);
  const logs = openLogs(at, { enforce: false });
  expect(await logs('CreateLogGroup', { ...BY_NAME, kmsKeyId })).toEqual({ result: {}, rules });
  expect(await logs('AssociateKmsKey', { ...BY_NAME, kmsKeyId })).toEqual({ result: {}, rules });
});

const afterAction = (action: 'DisableKey' | 'ScheduleKeyDeletion') => async (at: KmsFixture) => {
  const KeyId = await createKey(at, [allow()]);
  await at.call(action, { KeyId });
  return KeyId;
};
const withParams = (params: object) => (at: KmsFixture) => createKey(at, [allow()], params);
const byAlias = (statements: object[]) => async (at: KmsFixture) => {
  const TargetKeyId = await createKey(at, statements);
  await at.call('CreateAlias', { AliasName: 'alias/logs', TargetKeyId });
  return `arn:aws:kms:${REGION}:${ACCOUNT}:alias/logs`;
};
const missing = (account: string, resource: string) => () =>
  Promise.resolve(`arn:aws:kms:${REGION}:${account}:${resource}`);
const KEY = 'key/1234abcd-12ab-34cd-56ef-1234567890ab';

test.each<[string, Verdict, (at: KmsFixture) => Promise<string>]>([
  ['a disabled key', 'InvalidParameterException', afterAction('DisableKey')],
  ['a key pending deletion', 'InvalidParameterException', afterAction('ScheduleKeyDeletion')],
  ['a key without material', 'InvalidParameterException', withParams({ Origin: 'EXTERNAL' })],
  ['a multi-Region key', 'accepted', withParams({ MultiRegion: true })],
  ['an alias of a usable key', 'accepted', byAlias([allow()])],
  ['an alias of another key', 'AccessDeniedException', byAlias([])],
  ['a missing key', 'AccessDeniedException', missing(ACCOUNT, KEY)],
  ['a malformed id', 'AccessDeniedException', missing(ACCOUNT, 'key/example')],
  ['a missing alias', 'AccessDeniedException', missing(ACCOUNT, 'alias/aws/logs')],
  ['an unknown key of another account', 'noted', missing('999999999999', KEY)],
  [
    "another account's key",
    'accepted',
    (at) => createKey(at, [allow(), allow({ Principal: { AWS: ACCOUNT } })], {}, OTHER_ROOT),
  ],
  [
    "another region's key",
    'AccessDeniedException',
    (at) => createKey(at, [allow()], {}, { ...ROOT, region: 'ap-south-1' }),
  ],
  [
    'an AWS managed key',
    'AccessDeniedException',
    async (at) => (await at.call('DescribeKey', { KeyId: 'alias/aws/s3' })).KeyMetadata.Arn,
  ],
  [
    'a key with a grant for Logs',
    'noted',
    async (at) => {
      const KeyId = await createKey(at, []);
      await at.call('CreateGrant', {
        KeyId,
        GranteeServicePrincipal: LOGS,
        RetiringServicePrincipal: LOGS,
        Operations: ['Encrypt', 'Decrypt'],
        Constraints: { SourceArn: GROUP_ARN },
      });
      return KeyId;
    },
  ],
])('%s is %s', async (_title, verdict, prepare) => {
  await using at = await KmsFixture.open();
  await expectVerdict(at, await prepare(at), verdict);
});

test("a refusal has AWS's message, and comes after the errors about the group", async () => {
  await using at = await KmsFixture.open();
  const logs = openLogs(at, { enforce: true });
  const params = { ...BY_NAME, kmsKeyId: await createKey(at, []) };
  expect((await logs('AssociateKmsKey', params)).code).toBe('ResourceNotFoundException');
  await logs('CreateLogGroup', BY_NAME);
  expect((await logs('CreateLogGroup', params)).code).toBe('ResourceAlreadyExistsException');
  expect((await logs('AssociateKmsKey', params)).message).toBe(
    `The specified KMS key does not exist or is not allowed to be used with Arn '${GROUP_ARN}'`,
  );
});

test('a key must be a symmetric encryption key, whatever its state', async () => {
  await using at = await KmsFixture.open();
  const hmac = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC', Origin: 'EXTERNAL' };
  const kmsKeyId = await createKey(at, [allow()], hmac);
  const logs = openLogs(at, { enforce: true });
  expect(await logs('CreateLogGroup', { ...BY_NAME, kmsKeyId })).toEqual({
    code: 'InvalidParameterException',
    message: 'The specified KMS key is not a symmetric encryption key.',
  });
});

const INVALID = 'InvalidParameterException';

test.each([
  [BY_NAME, INVALID, /^The specified KMS Key Id could not be found\.$/],
  [{ logGroupName: 'n'.repeat(513) }, INVALID, /^Invalid LogGroup or LogStream, both .* 512\.$/],
  [{ resourceIdentifier: `${GROUP_ARN}?` }, INVALID, /: Value at 'resourceIdentifier' .* pattern/],
  [{ resourceIdentifier: 'audit' }, 'ValidationException', /^Failed to parse audit to ARN$/],
])("AssociateKmsKey refuses bad input in AWS's words (%#)", async (group, code, message) => {
  await using at = await KmsFixture.open();
  const logs = openLogs(at, { enforce: false });
  await logs('CreateLogGroup', BY_NAME);
  const refusal = await logs('AssociateKmsKey', { ...group, kmsKeyId: 'alias/audit' });
  expect(refusal.code).toBe(code);
  expect(refusal.message).toMatch(message);
});
