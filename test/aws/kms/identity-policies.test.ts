import { describe, expect, test } from 'vitest';
import type { IamIdentity } from '../../../src/auth/policies/identities.js';
import { parsePolicy, type PolicyDocument } from '../../../src/auth/policies/policy-document.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  makeCaller,
  KmsFixture,
  newCall,
  OTHER_ACCOUNT,
  OTHER_ROOT,
  makePolicy,
  REGION,
  ROOT,
} from '../../support/kms/kms-fixture.js';

const alice = ALICE.principal.arn;
const root = ROOT.principal.arn;
const BOB = makeCaller(`arn:aws:iam::${OTHER_ACCOUNT}:user/bob`);
const SESSION = makeCaller(`arn:aws:sts::${ACCOUNT}:assumed-role/Deploy/one`);
const ROLE = `arn:aws:iam::${ACCOUNT}:role/Deploy`;
const Plaintext = (): Buffer => Buffer.from('x');

const may = (Action: string | string[], rest: object = {}): object => ({
  Effect: 'Allow',
  Action,
  Resource: '*',
  ...rest,
});
const mayNot = (Action: string): object => ({ ...may(Action), Effect: 'Deny' });
const document = (...statements: object[]): PolicyDocument =>
  parsePolicy(makePolicy(...statements), 'identity');
const buildIdentity = (...statements: object[]): Partial<IamIdentity> => ({
  policies: [document(...statements)],
});

const TAG = { TagKey: 'Team', TagValue: 'post' };
const because = (reason: string): RegExp =>
  new RegExp(`^AccessDeniedException: User: .* ${reason}$`);

describe('a key that delegates to its account', () => {
  test("can be used with the account's permission", async () => {
    await using at = await KmsFixture.withIdentities({
      [alice]: buildIdentity(may('kms:Encrypt')),
    });
    const { KeyId } = await at.createKey();
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE);
    expect(await at.refused('DisableKey', { KeyId }, ALICE)).toMatch(
      because('because no identity-based policy allows the kms:DisableKey action'),
    );
  });

  test('is matched by its ARN in identity policies', async () => {
    const known: Record<string, Partial<IamIdentity>> = {};
    await using at = await KmsFixture.withIdentities(known);
    const one = await at.createKey();
    const other = await at.createKey();
    known[alice] = buildIdentity(may('kms:*', { Resource: one.Arn }));
    await at.call('DescribeKey', { KeyId: one.KeyId }, ALICE);
    expect(await at.refused('DescribeKey', { KeyId: other.KeyId }, ALICE)).toMatch(/^AccessDenied/);
  });

  test('supports conditions on principal and key tags', async () => {
    const same = { StringEquals: { 'aws:ResourceTag/Team': '${aws:PrincipalTag/Team}' } };
    const policies = [document(may('kms:Encrypt', { Condition: same }))];
    await using at = await KmsFixture.withIdentities({
      [alice]: { policies, tags: new Map([['team', 'post']]) },
      [SESSION.principal.arn]: { policies },
    });
    const createTaggedKey = async (TagValue: string): Promise<object> => {
      const { KeyId } = await at.createKey({ Tags: [{ TagKey: 'Team', TagValue }] });
      return { KeyId, Plaintext: Plaintext() };
    };
    await at.call('Encrypt', await createTaggedKey('post'), ALICE);
    expect(await at.refused('Encrypt', await createTaggedKey('mail'), ALICE)).toMatch(
      /^AccessDenied/,
    );
    expect(await at.refused('Encrypt', await createTaggedKey('post'), SESSION)).toMatch(
      /^AccessDenied/,
    );
  });

  test('is identified by its aliases', async () => {
    const named = { 'ForAnyValue:StringLike': { 'kms:ResourceAliases': 'alias/post/*' } };
    const identity = buildIdentity(may('kms:DescribeKey', { Condition: named }));
    await using at = await KmsFixture.withIdentities({ [alice]: identity });
    const { KeyId } = await at.createKey();
    await at.call('CreateAlias', { AliasName: 'alias/other', TargetKeyId: KeyId });
    expect(await at.refused('DescribeKey', { KeyId }, ALICE)).toMatch(/^AccessDenied/);
    await at.call('CreateAlias', { AliasName: 'alias/post/a', TargetKeyId: KeyId });
    await at.call('DescribeKey', { KeyId }, ALICE);
  });
});

describe("the caller's own policies", () => {
  test('allow nothing if the key does not delegate to the account', async () => {
    await using at = await KmsFixture.withIdentities({ [alice]: buildIdentity(may('kms:*')) });
    const Policy = makePolicy(allow(SESSION.principal.arn));
    const { KeyId } = await at.createKey({ Policy, BypassPolicyLockoutSafetyCheck: true });
    expect(await at.refused('DescribeKey', { KeyId }, ALICE)).toMatch(
      because('because no resource-based policy allows the kms:DescribeKey action'),
    );
  });

  test('can deny what the key allows', async () => {
    await using at = await KmsFixture.withIdentities({ [alice]: buildIdentity(mayNot('kms:De*')) });
    const { KeyId } = await at.createKey({ Policy: makePolicy(allow(root), allow(alice)) });
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE);
    expect(await at.refused('DescribeKey', { KeyId }, ALICE)).toMatch(
      because('with an explicit deny in an identity-based policy'),
    );
  });

  test('restrict a session, in addition to session policies', async () => {
    await using at = await KmsFixture.withIdentities({
      [SESSION.principal.arn]: {
        boundary: document(may(['kms:Encrypt', 'kms:DescribeKey', 'kms:EnableKey'])),
        session: [document(may(['kms:Encrypt', 'kms:DisableKey']), mayNot('kms:EnableKey'))],
      },
    });
    const { KeyId } = await at.createKey({ Policy: makePolicy(allow(root), allow(ROLE)) });
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, SESSION);
    expect(await at.refused('DisableKey', { KeyId }, SESSION)).toMatch(
      because('because no permissions boundary allows the kms:DisableKey action'),
    );
    expect(await at.refused('DescribeKey', { KeyId }, SESSION)).toMatch(
      because('because no session policy allows the kms:DescribeKey action'),
    );
    expect(await at.refused('EnableKey', { KeyId }, SESSION)).toMatch(
      because('with an explicit deny in a session policy'),
    );
  });

  test('are also required for a key of another account', async () => {
    const known: Record<string, Partial<IamIdentity>> = {};
    await using at = await KmsFixture.withIdentities(known);
    const Policy = makePolicy(allow(root), allow(OTHER_ROOT.principal.arn));
    const { Arn: KeyId } = await at.createKey({ Policy });
    const request = { KeyId, Plaintext: Plaintext() };
    expect(await at.refused('Encrypt', request, BOB)).toMatch(/because no identity-based policy/);
    known[BOB.principal.arn] = buildIdentity(may('kms:Encrypt'));
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, BOB);
    const { Arn } = await at.createKey();
    expect(await at.refused('Encrypt', { ...request, KeyId: Arn }, BOB)).toMatch(
      /on this resource because the resource does not exist in this Region, no resource-based/,
    );
  });
});

describe('actions without a key', () => {
  test("need the account's permission", async () => {
    await using at = await KmsFixture.withIdentities({
      [alice]: buildIdentity(may(['kms:ListKeys', 'kms:GenerateRandom'])),
    });
    await at.call('ListKeys', {}, ALICE);
    await at.call('GenerateRandom', { NumberOfBytes: 1 }, ALICE);
    expect(await at.refused('ListAliases', {}, ALICE)).toBe(
      `AccessDeniedException: User: ${alice} is not authorized to perform: kms:ListAliases on ` +
        'resource: * because no identity-based policy allows the kms:ListAliases action',
    );
  });

  test.each<[string, object, object, object]>([
    [
      'a spec',
      { StringEquals: { 'kms:KeySpec': 'SYMMETRIC_DEFAULT' } },
      {},
      { KeySpec: 'RSA_2048' },
    ],
    [
      'a usage',
      { StringEquals: { 'kms:KeyUsage': 'ENCRYPT_DECRYPT' } },
      {},
      { KeyUsage: 'SIGN_VERIFY' },
    ],
    ['an origin', { StringEquals: { 'kms:KeyOrigin': 'AWS_KMS' } }, {}, { Origin: 'EXTERNAL' }],
    ['one region', { Bool: { 'kms:MultiRegion': 'false' } }, {}, { MultiRegion: true }],
    [
      'no bypass of the lockout check',
      { Bool: { 'kms:BypassPolicyLockoutSafetyCheck': 'false' } },
      { BypassPolicyLockoutSafetyCheck: false },
      { BypassPolicyLockoutSafetyCheck: true },
    ],
    [
      'no mention of the lockout check',
      { Null: { 'kms:BypassPolicyLockoutSafetyCheck': 'true' } },
      {},
      { BypassPolicyLockoutSafetyCheck: false },
    ],
    ['its own account', { StringEquals: { 'aws:ResourceAccount': ACCOUNT } }, {}, { Tags: [TAG] }],
    [
      'a tag',
      { StringEquals: { 'aws:RequestTag/team': 'post' } },
      { Tags: [{ TagKey: 'Team', TagValue: 'post' }] },
      { Tags: [{ TagKey: 'Team', TagValue: 'mail' }] },
    ],
    [
      'certain tag keys',
      { 'ForAllValues:StringEquals': { 'aws:TagKeys': 'Team' }, Null: { 'aws:TagKeys': 'false' } },
      { Tags: [{ TagKey: 'Team', TagValue: 'post' }] },
      {},
    ],
  ])('a new key must have %s', async (_, Condition, met, unmet) => {
    const tagging = may('kms:TagResource', { Condition: { Null: { 'aws:TagKeys': 'false' } } });
    const isTagged = 'Tags' in met;
    const identity = buildIdentity(
      may('kms:CreateKey', { Condition }),
      ...(isTagged ? [tagging] : []),
    );
    await using at = await KmsFixture.withIdentities({ [alice]: identity });
    await at.createKey(met, ALICE);
    expect(await at.refused('CreateKey', unmet, ALICE)).toMatch(/^AccessDenied/);
  });

  test('a new key with tags needs permission to tag', async () => {
    const keys = `arn:aws:kms:*:${ACCOUNT}:key/*`;
    const Condition = { StringEquals: { 'aws:RequestTag/Team': 'post' } };
    const tagging = may('kms:TagResource', { Resource: keys, Condition });
    const known = { [alice]: buildIdentity(may('kms:CreateKey')) };
    await using at = await KmsFixture.withIdentities(known);
    await at.createKey({ Tags: [] }, ALICE);
    const refusal =
      `AccessDeniedException: User: ${alice} is not authorized to perform: kms:TagResource ` +
      'because no identity-based policy allows the kms:TagResource action';
    expect(await at.refused('CreateKey', { Tags: [TAG] }, ALICE)).toBe(refusal);
    known[alice] = buildIdentity(may('kms:CreateKey'), tagging);
    await at.createKey({ Tags: [TAG] }, ALICE);
    const other = { Tags: [{ ...TAG, TagValue: 'mail' }] };
    expect(await at.refused('CreateKey', other, ALICE)).toBe(refusal);
  });

  test('an alias needs permission for the alias and its key', async () => {
    const known: Record<string, Partial<IamIdentity>> = {};
    await using at = await KmsFixture.withIdentities(known);
    const { KeyId, Arn } = await at.createKey();
    const request = { AliasName: 'alias/a', TargetKeyId: KeyId };
    const alias = `arn:aws:kms:${REGION}:${ACCOUNT}:alias/*`;
    known[alice] = buildIdentity(may('kms:CreateAlias', { Resource: alias }));
    expect(await at.refused('CreateAlias', request, ALICE)).toContain(`on resource: ${Arn} `);
    known[alice] = buildIdentity(may('kms:CreateAlias', { Resource: Arn }));
    expect(await at.refused('CreateAlias', request, ALICE)).toContain(':alias/a because');
    known[alice] = buildIdentity(may('kms:CreateAlias', { Resource: [alias, Arn] }));
    await at.call('CreateAlias', request, ALICE);
  });
});

/** For each action: a condition, a request that meets it, and one that does not. */
const ACTION_CONDITIONS: [string, object, object, object][] = [
  [
    'TagResource',
    { StringEquals: { 'aws:RequestTag/Team': 'post' } },
    { Tags: [{ TagKey: 'team', TagValue: 'post' }] },
    { Tags: [{ TagKey: 'team', TagValue: 'mail' }] },
  ],
  [
    'TagResource',
    {
      'ForAllValues:StringEquals': { 'aws:TagKeys': ['a', 'b'] },
      Null: { 'aws:TagKeys': 'false' },
    },
    { Tags: [{ TagKey: 'a', TagValue: '' }] },
    { Tags: ['a', 'c'].map((TagKey) => ({ TagKey, TagValue: '' })) },
  ],
  [
    'UntagResource',
    { 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'a' } },
    { TagKeys: ['b', 'a'] },
    { TagKeys: ['b'] },
  ],
  [
    'ScheduleKeyDeletion',
    { NumericGreaterThanEquals: { 'kms:ScheduleKeyDeletionPendingWindowInDays': '30' } },
    {},
    { PendingWindowInDays: 29 },
  ],
  [
    'EnableKeyRotation',
    { NumericLessThanEquals: { 'kms:RotationPeriodInDays': '365' } },
    {},
    { RotationPeriodInDays: 366 },
  ],
  [
    'PutKeyPolicy',
    { Null: { 'kms:BypassPolicyLockoutSafetyCheck': 'true' } },
    { Policy: makePolicy(allow(alice)) },
    { Policy: makePolicy(allow(alice)), BypassPolicyLockoutSafetyCheck: true },
  ],
  [
    'CreateGrant',
    { 'ForAllValues:StringEquals': { 'kms:GrantOperations': ['Encrypt'] } },
    { GranteePrincipal: alice, Operations: ['Encrypt'] },
    { GranteePrincipal: alice, Operations: ['Encrypt', 'Decrypt'] },
  ],
  [
    'CreateGrant',
    { StringEquals: { 'kms:GranteePrincipal': alice, 'kms:RetiringPrincipal': root } },
    { GranteePrincipal: alice, RetiringPrincipal: root, Operations: ['Encrypt'] },
    { GranteePrincipal: alice, Operations: ['Encrypt'] },
  ],
  [
    'CreateGrant',
    { StringEquals: { 'kms:GrantConstraintType': 'EncryptionContextSubset' } },
    {
      GranteePrincipal: alice,
      Operations: ['Encrypt'],
      Constraints: { EncryptionContextSubset: { a: 'b' } },
    },
    {
      GranteePrincipal: alice,
      Operations: ['Encrypt'],
      Constraints: { EncryptionContextEquals: { a: 'b' } },
    },
  ],
];

describe('action-specific condition keys', () => {
  test.each(ACTION_CONDITIONS)('%s: %j', async (action, Condition, met, unmet) => {
    await using at = await KmsFixture.open();
    const Action = `kms:${action}`;
    const Policy = makePolicy(allow(root), { ...allow(alice, Action), Condition });
    const { KeyId } = await at.createKey({ Policy });
    expect(await at.refused(action, { KeyId, ...unmet }, ALICE)).toMatch(
      because(`because no identity-based policy allows the ${Action} action`),
    );
    await at.kms.perform(action, { KeyId, ...met }, 'cbor', ALICE, newCall(), 'test');
  });
});

describe('conditions on the connection', () => {
  test.each<[string, object, object, object]>([
    [
      'by a service',
      { StringEquals: { 'kms:ViaService': `s3.${REGION}.amazonaws.com` } },
      { viaService: `s3.${REGION}.amazonaws.com` },
      { viaService: `ec2.${REGION}.amazonaws.com` },
    ],
    [
      'from an address',
      { IpAddress: { 'aws:SourceIp': '127.0.0.0/8' } },
      { sourceIp: '::ffff:127.0.0.1' },
      { sourceIp: '203.0.113.7' },
    ],
    [
      'over TLS',
      { Bool: { 'aws:SecureTransport': 'true' } },
      { isSecure: true },
      { isSecure: false },
    ],
    [
      'from a VPC',
      { StringEquals: { 'aws:SourceVpc': 'vpc-1' } },
      { vpcEndpoint: { vpc: 'vpc-1' } },
      { sourceIp: '127.0.0.1' },
    ],
  ])('%s', async (_, Condition, met, unmet) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({
      Policy: makePolicy(allow(root), { ...allow(alice), Condition }),
    });
    const request = { KeyId, Plaintext: Plaintext() };
    await at.call('Encrypt', { ...request, Plaintext: Plaintext() }, { ...ALICE, origin: met });
    const refusal = await at.refused('Encrypt', request, { ...ALICE, origin: unmet });
    expect(refusal).toMatch(/^AccessDenied/);
  });

  test('conditions use simulated time', async () => {
    await using at = await KmsFixture.open();
    const until = new Date(at.time.simulated + 1_000).toISOString();
    const Condition = { DateLessThan: { 'aws:CurrentTime': until } };
    const Policy = makePolicy(allow(root), { ...allow(alice), Condition });
    const { KeyId } = await at.createKey({ Policy });
    await at.call('DescribeKey', { KeyId }, ALICE);
    at.time.simulated += 1_000;
    expect(await at.refused('DescribeKey', { KeyId }, ALICE)).toMatch(/^AccessDenied/);
  });
});

test('a policy that matches requests without encryption context is refused', async () => {
  await using at = await KmsFixture.open();
  const Condition = { 'ForAllValues:StringEquals': { 'kms:EncryptionContext:team': 'post' } };
  const Policy = makePolicy(allow(root), { ...allow(alice), Condition });
  expect(await at.refused('CreateKey', { Policy })).toMatch(
    /^MalformedPolicyDocumentException: OverlyPermissiveCondition: /,
  );
});
