import { describe, expect, test } from 'vitest';
import {
  ACCOUNT,
  ALICE,
  makeCaller,
  KmsFixture,
  OTHER_ROOT,
  makePolicy,
  REGION,
  ROOT,
} from '../../../support/kms/kms-fixture.js';
import { parsePolicy } from '../../../../src/auth/policies/policy-document.js';
import type { KmsCaller } from '../../../../src/aws/kms/requests/request.js';

const via = (caller: KmsCaller, service: string, region = REGION): KmsCaller => ({
  ...caller,
  origin: { viaService: `${service}.${region}.amazonaws.com` },
});
const BOB = makeCaller(`arn:aws:iam::${ACCOUNT}:user/bob`);
const S3 = 'alias/aws/s3';
const s3Arn = `arn:aws:kms:${REGION}:${ACCOUNT}:${S3}`;
const Plaintext = Buffer.from('x');
const notFound = `NotFoundException: Alias ${s3Arn} is not found.`;

test('a caller who may not describe the key does not create it', async () => {
  const policies = [{ Effect: 'Allow', Action: 'kms:DescribeKey', Resource: '*' }].map((one) =>
    parsePolicy(makePolicy(one), 'identity'),
  );
  await using at = await KmsFixture.withIdentities({
    [BOB.principal.arn]: { policies },
  });
  expect(await at.refused('DescribeKey', { KeyId: S3 }, ALICE)).toBe(notFound);
  expect((await at.call('ListKeys')).Keys).toEqual([]);
  const { KeyMetadata } = await at.call('DescribeKey', { KeyId: S3 }, BOB);
  expect((await at.call('ListKeys')).Keys).toEqual([
    { KeyId: KeyMetadata.KeyId, KeyArn: KeyMetadata.Arn },
  ]);
  expect(await at.refused('DescribeKey', { KeyId: S3 }, ALICE)).toMatch(/^AccessDenied/);
});

describe('an alias of an AWS managed key', () => {
  test('is listed without a key until the key is created', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    for (const AliasName of ['alias/a', 'alias/b']) {
      await at.call('CreateAlias', { AliasName, TargetKeyId: KeyId });
    }
    const listed = async (): Promise<Record<string, unknown>[]> => {
      const found: Record<string, unknown>[] = [];
      let Marker: string | undefined;
      do {
        const page = await at.call('ListAliases', { Limit: 3, Marker });
        found.push(...(page.Aliases as unknown as Record<string, unknown>[]));
        expect(page.Aliases.length).toBeLessThanOrEqual(3);
        Marker = page.NextMarker;
      } while (Marker !== undefined);
      return found;
    };
    const before = await listed();
    const names = before.map((alias) => String(alias['AliasName']));
    expect(names).toEqual(names.toSorted());
    expect(new Set(names).size).toBe(names.length);
    expect(names).toEqual(
      expect.arrayContaining([
        'alias/a',
        'alias/aws/ebs',
        'alias/aws/rds',
        S3,
        'alias/aws/secretsmanager',
        'alias/b',
      ]),
    );
    expect(before.find((alias) => alias['AliasName'] === S3)).toEqual({
      AliasName: S3,
      AliasArn: s3Arn,
    });
    const made = await at.call(
      'GenerateDataKey',
      { KeyId: S3, KeySpec: 'AES_256' },
      via(ROOT, 's3'),
    );
    const after = await listed();
    expect(after.map((alias) => alias['AliasName'])).toEqual(names);
    const target = made.KeyId.split('/').at(-1);
    expect(after.find((alias) => alias['AliasName'] === S3)).toMatchObject({ TargetKeyId: target });
  });

  test('gets its key only through its service', async () => {
    await using at = await KmsFixture.open();
    const request = { KeyId: S3, Plaintext };
    expect(await at.refused('Encrypt', request)).toBe(notFound);
    for (const other of [via(ROOT, 'rds'), via(ROOT, 's3', 'us-east-1')]) {
      expect(await at.refused('Encrypt', request, other)).toBe(notFound);
    }
    expect((await at.call('ListKeys')).Keys).toEqual([]);
    // any principal of the account may use the key through the service, without an identity policy
    const made = await at.call('Encrypt', { KeyId: s3Arn, Plaintext }, via(ALICE, 's3'));
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: S3 });
    expect(KeyMetadata).toMatchObject({
      Arn: made.KeyId,
      KeyManager: 'AWS',
      Enabled: true,
      Description: 'Default key that protects my S3 objects when no other key is defined',
    });
    const { CiphertextBlob } = made;
    expect(await at.refused('Decrypt', { CiphertextBlob })).toMatch(/^AccessDeniedException/);
    expect(await at.refused('Decrypt', { CiphertextBlob }, via(ROOT, 'rds'))).toMatch(/^AccessD/);
    await at.call('Decrypt', { CiphertextBlob }, via(ROOT, 's3'));
  });

  test('also gets its key when it is described', async () => {
    await using at = await KmsFixture.open();
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: 'alias/aws/ebs' });
    expect(KeyMetadata.KeyManager).toBe('AWS');
    expect(await at.refused('DescribeKey', { KeyId: 'alias/aws/none' })).toMatch(/is not found/);
    const policy = await at.call('GetKeyPolicy', { KeyId: KeyMetadata.KeyId });
    expect(policy.Policy).toContain(`ec2.${REGION}.amazonaws.com`);
  });

  test('gets one key per account, even with concurrent requests', async () => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const ask = (kms = at.kms): Promise<{ KeyId: string }> =>
      at.call('Encrypt', { KeyId: S3, Plaintext: Buffer.from('x') }, via(ROOT, 's3'), kms);
    const made = await Promise.all([ask(), ask(), ask(another), ask(another)]);
    expect(new Set(made.map((one) => one.KeyId)).size).toBe(1);
    expect((await at.call('ListKeys')).Keys).toHaveLength(1);
    expect(at.vault.states().filter((state) => state === 'live')).toHaveLength(1);
    const theirs = { KeyId: S3, Plaintext: Buffer.from('x') };
    const other = await at.call('Encrypt', theirs, via(OTHER_ROOT, 's3'));
    expect(other.KeyId).not.toBe(made[0]?.KeyId);
    const foreign = { KeyId: made[0]?.KeyId, Plaintext: Buffer.from('x') };
    expect(await at.refused('Encrypt', foreign, via(OTHER_ROOT, 's3'))).toMatch(/^AccessDenied/);
  });
});

describe("each service's policy", () => {
  const ALL = 'Encrypt GenerateDataKey CreateGrant';
  const METADATA = 'GetKeyPolicy GetKeyRotationStatus ListResourceTags ListKeyPolicies';
  const PARAMS = {
    Encrypt: { Plaintext },
    GenerateDataKey: { KeySpec: 'AES_256' },
    CreateGrant: { GranteePrincipal: ROOT.principal.arn, Operations: ['GenerateDataKey'] },
  };

  async function listAllowed(at: KmsFixture, KeyId: string, actions: string, caller: KmsCaller) {
    const allowed: string[] = [];
    for (const action of actions.split(' ') as (keyof typeof PARAMS)[]) {
      try {
        await at.call(action, { KeyId, ...structuredClone(PARAMS[action]) }, caller);
        allowed.push(action);
      } catch (error) {
        expect(error).toMatchObject({ code: 'AccessDeniedException' });
      }
    }
    return allowed.join(' ');
  }

  test.each([
    ['acm', 'acm', 'auto-acm-4', ''],
    ['backup', 'backup', 'auto-backup-1', 'GenerateDataKey CreateGrant'],
    ['dynamodb', 'dynamodb', 'auto-dynamodb-3', ALL],
    ['ebs', 'ec2', 'auto-ebs-2', ALL],
    ['elasticfilesystem', 'elasticfilesystem', 'auto-elasticfilesystem-1', ALL],
    ['es', 'es', 'auto-es-2', ALL],
    ['fsx', 'fsx', 'auto-fsx-1', ALL],
    ['glue', 'glue', 'auto-glue-1', ALL],
    ['kinesis', 'kinesis', 'auto-kinesis-1', 'Encrypt GenerateDataKey'],
    ['lambda', 'lambda', 'auto-awslambda', ALL],
    ['rds', 'rds', 'auto-rds-2', ALL],
    ['redshift', 'redshift', 'auto-redshift-3', ALL],
    ['redshift', 'redshift-serverless', 'auto-redshift-3', ALL],
    ['s3', 's3', 'auto-s3-2', 'Encrypt GenerateDataKey'],
    ['secretsmanager', 'secretsmanager', 'auto-secretsmanager-2', ALL],
    ['sns', 'sns', 'auto-sns-2', 'GenerateDataKey CreateGrant'],
    ['sqs', 'sqs', 'auto-sqs-1', ALL],
    ['ssm', 'ssm', 'auto-ssm-1', 'Encrypt GenerateDataKey'],
  ])('aws/%s through %s', async (name, service, Id, allowed) => {
    await using at = await KmsFixture.open();
    const { Arn } = (await at.call('DescribeKey', { KeyId: `alias/aws/${name}` })).KeyMetadata;
    const { Policy } = await at.call('GetKeyPolicy', { KeyId: Arn });
    expect(JSON.parse(Policy)).toMatchObject({ Id });
    expect(parsePolicy(Policy, 'key').statements).not.toEqual([]);
    expect(await listAllowed(at, Arn, ALL, ROOT)).toBe('');
    expect(await listAllowed(at, Arn, ALL, via(ALICE, service))).toBe(allowed);
    expect(await listAllowed(at, Arn, ALL, via(OTHER_ROOT, service))).toBe('');
    const readable = name === 'acm' ? 'GetKeyPolicy' : METADATA;
    expect(await listAllowed(at, Arn, METADATA, ROOT)).toBe(readable);
  });

  test('aws/acm allows the grants that ACM creates, and the operator sees all of it', async () => {
    await using at = await KmsFixture.open();
    const { Arn } = (await at.call('DescribeKey', { KeyId: 'alias/aws/acm' }, ALICE)).KeyMetadata;
    const grant = { ...PARAMS.CreateGrant, KeyId: Arn };
    for (const Operations of [['Decrypt'], ['Encrypt', 'ReEncryptFrom', 'ReEncryptTo']]) {
      await at.call('CreateGrant', { ...grant, Operations }, via(ALICE, 'acm'));
    }
    const { inventory } = at.kms;
    expect(inventory.describe(inventory.resolveArn(Arn), () => [])).toMatchObject({
      tags: {},
      rotation: { periodDays: 365 },
      grants: [expect.anything(), expect.anything()],
    });
  });
});

describe('refused changes', () => {
  const Policy = makePolicy();
  test.each<[Parameters<KmsFixture['refused']>[0], object]>([
    ['PutKeyPolicy', { Policy, BypassPolicyLockoutSafetyCheck: true }],
    ['DisableKey', {}],
    ['EnableKey', {}],
    ['UpdateKeyDescription', { Description: 'mine' }],
    ['TagResource', { Tags: [] }],
    ['UntagResource', { TagKeys: [] }],
    ['RotateKeyOnDemand', {}],
  ])('%s', async (action, more) => {
    await using at = await KmsFixture.open();
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: S3 });
    const { KeyId } = KeyMetadata;
    for (const caller of [ROOT, via(ROOT, 's3')]) {
      expect(await at.refused(action, { KeyId, ...more }, caller)).toMatch(
        new RegExp(`^AccessDeniedException: .*kms:${action} on resource: ${KeyMetadata.Arn}`),
      );
    }
  });

  test('moving or deleting the alias, or adding another one', async () => {
    await using at = await KmsFixture.open();
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId: S3 });
    const { KeyId: TargetKeyId } = await at.createKey();
    for (const [action, params] of [
      ['UpdateAlias', { AliasName: S3, TargetKeyId }],
      ['CreateAlias', { AliasName: S3, TargetKeyId }],
      ['DeleteAlias', { AliasName: S3 }],
    ] as const) {
      expect(await at.refused(action, params)).toMatch(/^NotAuthorizedException/);
    }
    const named = { AliasName: 'alias/mine', TargetKeyId: KeyMetadata.KeyId };
    expect(await at.refused('CreateAlias', named)).toMatch(/^AccessDeniedException/);
  });
});

test('an AWS managed key rotates every 365 days', async () => {
  await using at = await KmsFixture.open();
  const { KeyMetadata } = await at.call('DescribeKey', { KeyId: S3 });
  const status = await at.call('GetKeyRotationStatus', { KeyId: KeyMetadata.KeyId });
  expect(status).toMatchObject({
    KeyRotationEnabled: true,
    RotationPeriodInDays: 365,
    NextRotationDate: 1_800_000_000.123 + 365 * 86_400,
  });
  const { KeyId } = KeyMetadata;
  for (const action of [
    'DisableKeyRotation',
    'EnableKeyRotation',
    'ScheduleKeyDeletion',
  ] as const) {
    expect(await at.refused(action, { KeyId })).toMatch(/^AccessDeniedException/);
  }
});
