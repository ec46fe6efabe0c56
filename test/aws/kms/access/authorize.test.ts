import { describe, expect, test } from 'vitest';
import {
  ALICE,
  allow,
  makeCaller,
  KmsFixture,
  OTHER_ACCOUNT,
  makePolicy,
  REGION,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const alice = ALICE.principal.arn;
const forRoot = allow(ROOT.principal.arn);
const Plaintext = (): Buffer => Buffer.from('x');

describe('a key policy', () => {
  test('allows a principal the actions that it lists', async () => {
    await using at = await KmsFixture.open();
    const Policy = makePolicy(forRoot, allow(alice, ['kms:Encrypt', 'kms:Describe*']));
    const { KeyId, Arn } = await at.createKey({ Policy });
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE);
    await at.call('DescribeKey', { KeyId }, ALICE);
    expect(await at.refused('DisableKey', { KeyId }, ALICE)).toBe(
      `AccessDeniedException: User: ${alice} is not authorized to perform: kms:DisableKey on ` +
        `resource: ${Arn} because no identity-based policy allows the kms:DisableKey action`,
    );
  });

  test('delegates users to IAM by default, which allows nothing yet', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE)).toMatch(
      /because no identity-based policy allows the kms:Encrypt action$/,
    );
  });

  test('that does not name the account allows only the principals that it names', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey({
      Policy: makePolicy(allow(alice)),
      BypassPolicyLockoutSafetyCheck: true,
    });
    const bob = makeCaller(alice.replace('alice', 'bob'));
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() }, bob)).toBe(
      `AccessDeniedException: User: ${bob.principal.arn} is not authorized to perform: ` +
        `kms:Encrypt on resource: ${Arn} because no resource-based policy allows the ` +
        'kms:Encrypt action',
    );
  });

  test('with an explicit deny wins', async () => {
    await using at = await KmsFixture.open();
    const denied = { ...allow(ROOT.principal.arn, 'kms:Encrypt'), Effect: 'Deny' };
    const { KeyId, Arn } = await at.createKey({ Policy: makePolicy(forRoot, denied) });
    expect(await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() })).toBe(
      `AccessDeniedException: User: ${ROOT.principal.arn} is not authorized to perform: ` +
        `kms:Encrypt on resource: ${Arn} with an explicit deny in a resource-based policy`,
    );
  });

  test('allows sessions of a role that it names', async () => {
    await using at = await KmsFixture.open();
    const role = alice.replace('user/alice', 'role/Deploy');
    const { KeyId } = await at.createKey({ Policy: makePolicy(forRoot, allow(role)) });
    const session = makeCaller(alice.replace(/iam.*/, 'sts::111122223333:assumed-role/Deploy/1'));
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, session);
  });
});

/** Conditions on Alice's access, each with a request that meets it and one that does not. */
const CONDITIONS: [string, object, object, object][] = [
  [
    'the encryption context',
    { StringEquals: { 'kms:EncryptionContext:team': 'post' } },
    { EncryptionContext: { team: 'post' } },
    { EncryptionContext: { team: 'other' } },
  ],
  [
    'names of the encryption context',
    {
      'ForAllValues:StringEquals': { 'kms:EncryptionContextKeys': ['team', 'file'] },
      Null: { 'kms:EncryptionContextKeys': 'false' },
    },
    { EncryptionContext: { team: 'post' } },
    {},
  ],
  [
    'the algorithm, also where it is the default',
    { StringEquals: { 'kms:EncryptionAlgorithm': 'SYMMETRIC_DEFAULT' } },
    {},
    { EncryptionAlgorithm: 'RSAES_OAEP_SHA_1' },
  ],
  [
    'the alias of the request',
    { StringLike: { 'kms:RequestAlias': 'alias/post/*' } },
    { KeyId: 'alias/post/a' },
    {},
  ],
];

const MET_CONDITIONS: [string, object][] = [
  ['kms:CallerAccount', { StringEquals: { 'kms:CallerAccount': ALICE.principal.account } }],
  ['kms:KeySpec', { StringEquals: { 'kms:KeySpec': 'SYMMETRIC_DEFAULT' } }],
  ['kms:KeyOrigin', { StringEquals: { 'kms:KeyOrigin': 'AWS_KMS' } }],
  ['kms:MultiRegion', { Bool: { 'kms:MultiRegion': 'false' } }],
  ['aws:PrincipalArn', { ArnLike: { 'aws:PrincipalArn': 'arn:aws:iam::*:user/al*' } }],
  ['aws:RequestedRegion', { StringEquals: { 'aws:RequestedRegion': REGION } }],
];

const UNMET_CONDITIONS: [string, object][] = [
  ['kms:CallerAccount', { StringEquals: { 'kms:CallerAccount': OTHER_ACCOUNT } }],
  ['kms:ViaService', { StringEquals: { 'kms:ViaService': 's3.eu-central-1.amazonaws.com' } }],
];

describe('conditions', () => {
  async function keyWith(at: KmsFixture, Condition: object): Promise<string> {
    const { KeyId } = await at.createKey({
      Policy: makePolicy(forRoot, { ...allow(alice), Condition }),
    });
    await at.call('CreateAlias', { AliasName: 'alias/post/a', TargetKeyId: KeyId });
    return KeyId;
  }

  test.each(CONDITIONS)('include %s', async (_, condition, met, unmet) => {
    await using at = await KmsFixture.open();
    const KeyId = await keyWith(at, condition);
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext(), ...met }, ALICE);
    const refusal = await at.refused('Encrypt', { KeyId, Plaintext: Plaintext(), ...unmet }, ALICE);
    expect(refusal).toMatch(/^AccessDenied/);
  });

  test.each(MET_CONDITIONS)('%s is available', async (_, condition) => {
    await using at = await KmsFixture.open();
    const KeyId = await keyWith(at, condition);
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE);
  });

  test.each(UNMET_CONDITIONS)('%s is compared', async (_, condition) => {
    await using at = await KmsFixture.open();
    const KeyId = await keyWith(at, condition);
    const refusal = await at.refused('Encrypt', { KeyId, Plaintext: Plaintext() }, ALICE);
    expect(refusal).toMatch(/^AccessDenied/);
  });

  test('keys that differ in case do not hide each other', async () => {
    await using at = await KmsFixture.open();
    const Condition = { StringEquals: { 'kms:EncryptionContext:team': 'secret' } };
    const denied = { ...allow('*'), Effect: 'Deny', Action: 'kms:Encrypt', Condition };
    const { KeyId } = await at.createKey({ Policy: makePolicy(forRoot, denied) });
    for (const EncryptionContext of [
      { team: 'secret', TEAM: 'x' },
      { TEAM: 'x', team: 'secret' },
    ]) {
      const request = { KeyId, Plaintext: Plaintext(), EncryptionContext };
      expect(await at.refused('Encrypt', request)).toMatch(/explicit deny/);
    }
  });
});
