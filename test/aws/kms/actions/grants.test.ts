import { describe, expect, test, vi } from 'vitest';
import { systemClock } from '../../../../src/core/clock.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { RecordCache } from '../../../../src/aws/kms/cache/record-cache.js';
import { parsePolicy } from '../../../../src/auth/policies/policy-document.js';
import { GrantReader } from '../../../../src/aws/kms/grants/grant-index.js';
import { grantRemovals } from '../../../../src/aws/kms/actions/grants.js';
import type { KmsContext } from '../../../../src/aws/kms/requests/request.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  makeCaller,
  KmsFixture,
  OTHER_ROOT,
  makePolicy,
  REGION,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const iam = (name: string): string => `arn:aws:iam::${ACCOUNT}:${name}`;
const BOB = makeCaller(iam('user/bob'));
const CAROL = makeCaller(iam('user/carol'));
const alice = ALICE.principal.arn;
const base = { GranteePrincipal: alice, Operations: ['Decrypt', 'Encrypt'] };
const Plaintext = (): Uint8Array => Buffer.from('secret');

describe('CreateGrant', () => {
  test('allows only the grantee to use the key', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const { GrantId, GrantToken } = await at.call('CreateGrant', { KeyId, ...base });
    expect(GrantId).toMatch(/^[0-9a-f]{64}$/);
    expect(GrantToken).toMatch(/^[\w-]{100,}$/);
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE);
    await at.call('Decrypt', { CiphertextBlob }, ALICE);
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() }, BOB)).toMatch(
      /^AccessDeniedException: .* because no identity-based policy allows the kms:Encrypt action$/,
    );
    expect(await at.refused('DescribeKey', { KeyId }, ALICE)).toBe(
      `AccessDeniedException: User: ${alice} is not authorized to perform: kms:DescribeKey on ` +
        `resource: ${Arn} because no identity-based policy allows the kms:DescribeKey action`,
    );
  });

  test('without a name creates another grant each time', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const first = await at.call('CreateGrant', { KeyId, ...base });
    const second = await at.call('CreateGrant', { KeyId, ...base });
    expect(second.GrantId).not.toBe(first.GrantId);
  });

  test('with a name creates one grant per key and terms', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const { KeyId: other } = await at.createKey();
    const named = { ...base, Name: 'a/b' };
    const first = await at.call('CreateGrant', { KeyId, ...named });
    const again = await at.call('CreateGrant', { KeyId, ...named, Operations: named.Operations });
    expect(again.GrantId).toBe(first.GrantId);
    expect(again.GrantToken).not.toBe(first.GrantToken);
    const turned = { ...named, Operations: ['Encrypt', 'Decrypt'] };
    expect((await at.call('CreateGrant', { KeyId, ...turned })).GrantId).toBe(first.GrantId);
    const others = [
      await at.call('CreateGrant', { KeyId: other, ...named }),
      await at.call('CreateGrant', { KeyId, ...named, Operations: ['Decrypt'] }),
      await at.call('CreateGrant', { KeyId, ...named, Name: 'a/c' }),
      await at.call('CreateGrant', { KeyId, ...named, GranteePrincipal: BOB.principal.arn }),
    ];
    const ids = new Set([first, ...others].map(({ GrantId }) => GrantId));
    expect(ids.size).toBe(5);
    await at.call('RevokeGrant', { KeyId, GrantId: first.GrantId });
    expect((await at.call('CreateGrant', { KeyId, ...named })).GrantId).toBe(first.GrantId);
  });

  test('with one name succeeds once for two concurrent requests on two daemons', async () => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const { KeyId } = await at.createKey();
    const named = { KeyId, ...base, Name: 'a' };
    const made = await Promise.all([
      at.call('CreateGrant', named),
      at.call('CreateGrant', named, ROOT, another),
      at.call('CreateGrant', named),
      at.call('CreateGrant', named, ROOT, another),
    ]);
    expect(new Set(made.map(({ GrantId }) => GrantId)).size).toBe(1);
    expect((await at.call('ListGrants', { KeyId })).Grants).toHaveLength(1);
  });

  test("is refused if the key's state does not allow it", async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    await at.call('DisableKey', { KeyId });
    expect(await at.refused('CreateGrant', { KeyId, ...base })).toBe(
      `DisabledException: ${Arn} is disabled.`,
    );
  });

  test.each<[string, object, RegExp]>([
    [
      'an operation that the key does not support',
      { Operations: ['Sign'] },
      /^ValidationException: Operations \[Sign\] .* a symmetric KMS key .* \[CreateGrant, /,
    ],
    [
      'an unknown operation',
      { Operations: ['PutKeyPolicy'] },
      /^ValidationException: 1 validation/,
    ],
    ['an alias', { KeyId: 'alias/a' }, /^InvalidArnException/],
    ['an invalid grantee', { GranteePrincipal: 'alice' }, /^InvalidArnException: ARN does not/],
    ['eleven tokens', { GrantTokens: Array(11).fill('a') }, /^ValidationException: 1 validation/],
  ])('refuses %s', async (_, given, refusal) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
    expect(await at.refused('CreateGrant', { KeyId, ...base, ...given })).toMatch(refusal);
  });

  test("on a key of another account needs that key's permission", async () => {
    await using at = await KmsFixture.open();
    const other = OTHER_ROOT.principal.arn;
    const Policy = makePolicy(allow(ROOT.principal.arn), allow(other, 'kms:CreateGrant'));
    const { Arn } = await at.createKey({ Policy });
    const { Arn: closed } = await at.createKey();
    await at.call('CreateGrant', { KeyId: Arn, ...base }, OTHER_ROOT);
    const { Grants } = await at.call('ListGrants', { KeyId: Arn });
    expect(Grants).toMatchObject([{ IssuingAccount: other, GranteePrincipal: alice }]);
    expect(await at.refused('CreateGrant', { KeyId: closed, ...base }, OTHER_ROOT)).toMatch(
      /kms:CreateGrant on this resource because the resource does not exist in this Region/,
    );
  });

  test.each([
    [{ GranteeServicePrincipal: 's3' }, 'granteeServicePrincipal'],
    [{ Constraints: { SourceArn: 'arn:aws:s3:::bucket' } }, 'constraints.sourceArn'],
  ])("%o violates the API's constraints", async (given, field) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    expect(await at.refused('CreateGrant', { KeyId, ...base, ...given })).toContain(`'${field}'`);
  });

  test('a dry run creates nothing, and reports refusals', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const dry = { KeyId, ...base, DryRun: true };
    expect(await at.refused('CreateGrant', dry)).toBe(
      'DryRunOperationException: The request would have succeeded, but the DryRun option is set.',
    );
    expect(await at.refused('CreateGrant', { ...dry, Operations: ['Sign'] })).toMatch(
      /^ValidationException/,
    );
    expect((await at.call('ListGrants', { KeyId })).Grants).toEqual([]);
  });
});

const ofService = (
  name: string,
  SourceArn = `arn:aws:dynamodb:${REGION}:${ACCOUNT}:table/a`,
): object => ({
  GranteePrincipal: undefined,
  GranteeServicePrincipal: name,
  RetiringServicePrincipal: name,
  Constraints: { SourceArn },
});

/** A condition on CreateGrant, with a request that meets it and one that does not. */
const CONDITIONS: [string, object, object, object][] = [
  [
    'kms:GrantOperations',
    { 'ForAllValues:StringEquals': { 'kms:GrantOperations': ['Decrypt', 'Encrypt'] } },
    {},
    { Operations: ['Decrypt', 'DescribeKey'] },
  ],
  [
    'kms:GranteePrincipal',
    { StringEquals: { 'kms:GranteePrincipal': alice } },
    {},
    { GranteePrincipal: BOB.principal.arn },
  ],
  [
    'kms:RetiringPrincipal',
    { StringEquals: { 'kms:RetiringPrincipal': CAROL.principal.arn } },
    { RetiringPrincipal: CAROL.principal.arn },
    {},
  ],
  [
    'kms:GrantConstraintType',
    { StringEquals: { 'kms:GrantConstraintType': 'EncryptionContextSubset' } },
    { Constraints: { EncryptionContextSubset: { a: 'b' } } },
    { Constraints: { EncryptionContextEquals: { a: 'b' } } },
  ],
  [
    'kms:GranteeServicePrincipal',
    { StringLike: { 'kms:GranteeServicePrincipal': 'dynamodb.*' } },
    ofService('dynamodb.amazonaws.com'),
    ofService('s3.amazonaws.com'),
  ],
  [
    'kms:GranteePrincipal, which a service is not',
    { Null: { 'kms:GranteePrincipal': 'true', 'kms:RetiringPrincipal': 'true' } },
    ofService('dynamodb.amazonaws.com'),
    {},
  ],
  [
    'kms:RetiringServicePrincipal and kms:GrantConstraintSourceArn',
    {
      StringEquals: { 'kms:RetiringServicePrincipal': 's3.amazonaws.com' },
      ArnLike: { 'kms:GrantConstraintSourceArn': 'arn:aws:dynamodb:*:*:table/*' },
      // this key describes only encryption context constraints
      Null: { 'kms:GrantConstraintType': 'true' },
    },
    ofService('s3.amazonaws.com'),
    ofService('s3.amazonaws.com', `arn:aws:rds:${REGION}:${ACCOUNT}:db:a`),
  ],
  [
    'kms:EncryptionContext of the constraint',
    { StringEquals: { 'kms:EncryptionContext:a': 'b' } },
    { Constraints: { EncryptionContextSubset: { a: 'b' } } },
    { Constraints: { EncryptionContextSubset: { a: 'c' } } },
  ],
];

describe('conditions on grants', () => {
  test.each(CONDITIONS)('%s', async (_, Condition, met, unmet) => {
    await using at = await KmsFixture.open();
    const may = { ...allow(BOB.principal.arn, 'kms:CreateGrant'), Condition };
    const { KeyId } = await at.createKey({ Policy: makePolicy(allow(ROOT.principal.arn), may) });
    await at.call('CreateGrant', { KeyId, ...base, ...met }, BOB);
    expect(await at.refused('CreateGrant', { KeyId, ...base, ...unmet }, BOB)).toMatch(
      /^AccessDeniedException: .*kms:CreateGrant/,
    );
  });

  test('kms:GrantIsForAWSResource: whether a service creates, lists or revokes them', async () => {
    await using at = await KmsFixture.open();
    const Action = ['kms:CreateGrant', 'kms:ListGrants', 'kms:RevokeGrant'];
    const Condition = { Bool: { 'kms:GrantIsForAWSResource': 'true' } };
    const may = { ...allow(BOB.principal.arn, Action), Condition };
    const { KeyId } = await at.createKey({ Policy: makePolicy(allow(ROOT.principal.arn), may) });
    const service = { ...BOB, origin: { viaService: 's3.eu-central-1.amazonaws.com' } };
    const { GrantId } = await at.call('CreateGrant', { KeyId, ...base }, service);
    await at.call('ListGrants', { KeyId }, service);
    const refused = [
      await at.refused('CreateGrant', { KeyId, ...base }, BOB),
      await at.refused('ListGrants', { KeyId }, BOB),
      await at.refused('RevokeGrant', { KeyId, GrantId }, BOB),
    ];
    for (const one of refused) expect(one).toMatch(/^AccessDeniedException/);
    await at.call('RevokeGrant', { KeyId, GrantId }, service);
  });
});

describe('RevokeGrant', () => {
  test('takes effect for the next request', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const { GrantId, GrantToken } = await at.call('CreateGrant', { KeyId, ...base });
    const encrypt = { KeyId, Plaintext: Plaintext(), GrantTokens: [GrantToken] };
    await at.call('Encrypt', encrypt, ALICE);
    const dry = { KeyId, GrantId, DryRun: true };
    expect(await at.refused('RevokeGrant', dry)).toMatch(/^DryRunOperationException/);
    expect(await at.call('RevokeGrant', { KeyId: Arn, GrantId })).toEqual({});
    expect(await at.refused('Encrypt', encrypt, ALICE)).toMatch(/^AccessDeniedException/);
    const gone = `NotFoundException: Grant ID ${GrantId} not found`;
    expect(await at.refused('RevokeGrant', { KeyId, GrantId })).toBe(gone);
    await expect(at.call('RetireGrant', { KeyId: Arn, GrantId })).rejects.toMatchObject({
      code: 'AccessDeniedException',
      message: expect.stringContaining(`The key has no grant ${GrantId}.`),
      awsMessage: expect.stringContaining('the resource does not exist in this Region'),
    });
    expect(await at.refused('RetireGrant', { GrantToken })).toBe(gone);
  });

  test('needs the permission, and works in every state', async () => {
    await using at = await KmsFixture.open();
    const Policy = makePolicy(
      allow(ROOT.principal.arn),
      allow(BOB.principal.arn, 'kms:RevokeGrant'),
    );
    const { KeyId } = await at.createKey({ Policy });
    const RetiringPrincipal = CAROL.principal.arn;
    const { GrantId } = await at.call('CreateGrant', { KeyId, ...base, RetiringPrincipal });
    await at.call('DisableKey', { KeyId });
    for (const caller of [ALICE, CAROL]) {
      expect(await at.refused('RevokeGrant', { KeyId, GrantId }, caller)).toMatch(
        /^AccessDeniedException: .*kms:RevokeGrant/,
      );
    }
    await at.call('RevokeGrant', { KeyId, GrantId }, BOB);
  });

  test('does not find grants of another key', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const { KeyId: other } = await at.createKey();
    const { GrantId } = await at.call('CreateGrant', { KeyId, ...base });
    expect(await at.refused('RevokeGrant', { KeyId: other, GrantId })).toMatch(/^NotFound/);
    expect(await at.refused('RevokeGrant', { KeyId: other, GrantId: `../${GrantId}` })).toMatch(
      /^InvalidGrantIdException/,
    );
  });
});

describe('RetireGrant', () => {
  test.each([['its token'], ['its key and its id']])('by %s', async (by) => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const RetiringPrincipal = CAROL.principal.arn;
    const made = await at.call('CreateGrant', { KeyId, ...base, RetiringPrincipal });
    const { GrantId, GrantToken } = made;
    const which = by === 'its token' ? { GrantToken } : { KeyId: Arn, GrantId };
    expect(await at.refused('RetireGrant', { ...which, DryRun: true }, CAROL)).toMatch(/^DryRun/);
    expect(await at.call('RetireGrant', which, CAROL)).toEqual({});
    expect((await at.call('ListGrants', { KeyId })).Grants).toEqual([]);
    const errorCode = by === 'its token' ? 'NotFoundException' : 'AccessDenied';
    expect(await at.refused('RetireGrant', which, CAROL)).toMatch(new RegExp(`^${errorCode}`));
    const lines = await at.auditLines();
    expect(lines.filter(({ eventName }) => eventName === 'RetireGrant')).toMatchObject([
      { resources: [{ ARN: Arn }], errorCode: 'DryRunOperationException' },
      { resources: [{ ARN: Arn }] },
      { errorCode },
    ]);
  });

  const either =
    'ValidationException: You must specify either a grant token or a key ID and a grant ID.';
  test.each<[object, string]>([
    [{}, either],
    [{ GrantToken: 't', KeyId: 'k' }, either],
    [{ KeyId: 'k' }, either],
    [{ GrantId: 'g' }, either],
    [{ GrantToken: 'a', GrantId: 'g' }, either],
    [
      { GrantToken: 'a' },
      'InvalidGrantTokenException: the grant token did not come from CreateGrant',
    ],
    [
      { KeyId: 'k', GrantId: 'g' },
      "NotFoundException: RetireGrant needs the key's ARN, which DescribeKey returns for 'k'.",
    ],
  ])('refuses %j', async (params, refusal) => {
    await using at = await KmsFixture.open();
    expect(await at.refused('RetireGrant', params)).toBe(refusal);
  });

  test.each<[string, object]>([
    ['the key', { StringEquals: { 'aws:ResourceTag/Team': 'post' } }],
    ["the key's aliases", { 'ForAnyValue:StringEquals': { 'kms:ResourceAliases': 'alias/a' } }],
    ["the grant's constraint", { StringEquals: { 'kms:EncryptionContext:a': 'b' } }],
    [
      'the constraint type',
      { StringEquals: { 'kms:GrantConstraintType': 'EncryptionContextSubset' } },
    ],
  ])("the caller's account may deny it by %s", async (_, Condition) => {
    const denied = { Effect: 'Deny', Action: 'kms:RetireGrant', Resource: '*', Condition };
    const policies = [parsePolicy(makePolicy(denied), 'identity')];
    await using at = await KmsFixture.withIdentities({ [CAROL.principal.arn]: { policies } });
    const { KeyId } = await at.createKey({ Tags: [{ TagKey: 'Team', TagValue: 'post' }] });
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
    const Constraints = { EncryptionContextSubset: { a: 'b' } };
    const grant = { KeyId, ...base, Constraints, RetiringPrincipal: CAROL.principal.arn };
    const { GrantToken } = await at.call('CreateGrant', grant);
    expect(await at.refused('RetireGrant', { GrantToken }, CAROL)).toMatch(
      /with an explicit deny in an identity-based policy$/,
    );
  });

  test('a token is valid in the region of its key', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const { GrantToken } = await at.call('CreateGrant', { KeyId, ...base });
    const elsewhere = makeCaller(ROOT.principal.arn, 'us-east-1');
    expect(await at.refused('RetireGrant', { GrantToken }, elsewhere)).toMatch(/^NotFound/);
  });
});

describe('with eventual consistency', () => {
  const grantDelayMs = 60_000;

  test('a token works immediately; creating and revoking the grant take effect later', async () => {
    await using at = await KmsFixture.open(undefined, undefined, { grantDelayMs });
    const { KeyId } = await at.createKey();
    const { GrantId, GrantToken } = await at.call('CreateGrant', { KeyId, ...base });
    const use = (GrantTokens: string[] = []): object => ({
      KeyId,
      Plaintext: Plaintext(),
      GrantTokens,
    });
    const { CiphertextBlob } = await at.call('Encrypt', use([GrantToken]), ALICE);
    await at.call('Decrypt', { CiphertextBlob, GrantTokens: [GrantToken] }, ALICE);
    expect(await at.refused('Encrypt', use(), ALICE)).toMatch(/^AccessDenied/);
    expect(await at.refused('Encrypt', use([GrantToken]), BOB)).toMatch(/^AccessDenied/);
    at.time.simulated += grantDelayMs - 1;
    expect(await at.refused('Encrypt', use(), ALICE)).toMatch(/^AccessDenied/);
    at.time.simulated += 1;
    await at.call('Encrypt', use(), ALICE);
    await at.call('RevokeGrant', { KeyId, GrantId });
    expect((await at.call('ListGrants', { KeyId })).Grants).toEqual([]);
    expect(await at.refused('RevokeGrant', { KeyId, GrantId })).toMatch(/^NotFound/);
    at.time.simulated += grantDelayMs - 1;
    await at.call('Encrypt', use(), ALICE);
    at.time.simulated += 1;
    expect(await at.refused('Encrypt', use(), ALICE)).toMatch(/^AccessDenied/);
    expect(await at.refused('Encrypt', use([GrantToken]), ALICE)).toMatch(/^AccessDenied/);
  });

  test('moving the clock back does not start a delay again', async () => {
    await using at = await KmsFixture.open(undefined, undefined, { grantDelayMs });
    const { KeyId } = await at.createKey();
    const use = { KeyId, Plaintext: Plaintext() };
    const skipDelayAndReturn = (): void => {
      at.time.simulated += grantDelayMs;
      at.moveClockBack(grantDelayMs);
    };
    skipDelayAndReturn();
    const { GrantId } = await at.call('CreateGrant', { KeyId, ...base });
    expect(await at.refused('Encrypt', use, ALICE)).toMatch(/^AccessDenied/);
    skipDelayAndReturn();
    await at.call('Encrypt', use, ALICE);
    await at.call('RevokeGrant', { KeyId, GrantId });
    await at.call('Encrypt', use, ALICE);
    skipDelayAndReturn();
    expect(await at.refused('Encrypt', use, ALICE)).toMatch(/^AccessDenied/);
  });

  test('a name can be reused immediately, and revoked grants are deleted with the next change', async () => {
    await using at = await KmsFixture.open(undefined, undefined, { grantDelayMs });
    const { KeyId } = await at.createKey();
    const named = { KeyId, ...base, Name: 'a' };
    const first = await at.call('CreateGrant', named);
    await at.call('RevokeGrant', { KeyId, GrantId: first.GrantId });
    const second = await at.call('CreateGrant', named);
    expect(second.GrantId).not.toBe(first.GrantId);
    const stored = async (): Promise<number> => (await at.store.range('kms/grant/')).entries.length;
    expect(await stored()).toBe(2);
    at.time.simulated += grantDelayMs;
    await at.call('CreateGrant', { KeyId, ...base });
    expect(await stored()).toBe(2);
    expect((await at.call('CreateGrant', named)).GrantId).toBe(second.GrantId);
  });
});

test('the grants of a deleted key are deleted in batches, with their names', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const { KeyId: other } = await at.createKey();
  await at.call('CreateGrant', { KeyId: other, ...base, Name: 'a' });
  for (let n = 0; n < 150; n += 1) {
    await at.call('CreateGrant', { KeyId, ...base, ...(n % 2 === 0 && { Name: `n${n}` }) });
  }
  await using records = await RecordCache.open(at.store, systemClock());
  const key = records
    .keys(ACCOUNT, REGION, { after: undefined, limit: 2 })
    .find(({ id }) => id === KeyId);
  if (!key) throw new Error('the key does not exist');
  const parts = [...grantRemovals({ records } as KmsContext, key)];
  expect(parts).toHaveLength(150);
  for (const part of parts) {
    expect(part.compares.length + part.writes.length).toBeLessThanOrEqual(3);
    await at.store.commit(part);
  }
  const left = async (prefix: string): Promise<number> =>
    (await at.store.range(prefix)).entries.length;
  expect([await left('kms/grant/'), await left('kms-grant-name/')]).toEqual([1, 1]);
});

test('a key has a quota of grants', async () => {
  await using at = await KmsFixture.open();
  const { KeyId, Arn } = await at.createKey();
  const count = vi.spyOn(GrantReader.prototype, 'count');
  try {
    count.mockReturnValue(LIMITS.kms_grants_per_key_max);
    expect(await at.refused('CreateGrant', { KeyId, ...base })).toBe(
      `LimitExceededException: A KMS key can have at most 50000 grants: ${Arn}`,
    );
    count.mockReturnValue(LIMITS.kms_grants_per_key_max - 1);
    await at.call('CreateGrant', { KeyId, ...base });
  } finally {
    count.mockRestore();
  }
});
