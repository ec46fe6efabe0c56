import { expect, test } from 'vitest';
import type { IamIdentity } from '../../../src/auth/policies/identities.js';
import { parsePolicy } from '../../../src/auth/policies/policy-document.js';
import type { KmsAction } from '../../../src/protocol/aws/kms.js';
import { listPublishedActions } from '../../support/aws/published-actions.js';
import { ALICE, KmsFixture, makePolicy } from '../../support/kms/kms-fixture.js';

/** These need another kind of key or request, and the tests of those cover their condition keys. */
const OTHER_ACTIONS =
  /KeyStore|Import|Region|Replicate|Pair|Mac$|Sign|Verify|Derive|PublicKey|capsulate/;
const OTHER_KEYS = /RecipientAttestation|MultiRegionKeyType/;
const REFERENCE = listPublishedActions('kms')
  .filter(({ name }) => !OTHER_ACTIONS.test(name))
  .map(({ name, keys }) => ({ name, keys: keys.filter((key) => !OTHER_KEYS.test(key)) }));

const EncryptionContext = { to: 'bob' };
const Tags = [{ TagKey: 'Team', TagValue: 'post' }];
const alias = 'alias/letters';
const use = { KeyId: alias, EncryptionContext };
/** the caller's requests come through an AWS service */
const caller = { ...ALICE, origin: { viaService: 's3.eu-central-1.amazonaws.com' } };

/** Creates a key with all features, and requests that set every relevant parameter. */
async function scene(at: KmsFixture) {
  const { KeyId, Arn } = await at.createKey({ Tags });
  await at.call('CreateAlias', { AliasName: alias, TargetKeyId: KeyId });
  const Plaintext = Buffer.from('x');
  const { CiphertextBlob } = await at.call('Encrypt', { ...use, Plaintext });
  const terms = {
    KeyId,
    Operations: ['Decrypt'],
    Constraints: { EncryptionContextSubset: EncryptionContext },
  };
  const arn = ALICE.principal.arn;
  const principals = { GranteePrincipal: arn, RetiringPrincipal: arn };
  const { GrantId } = await at.call('CreateGrant', { ...terms, ...principals });
  const service = 'dynamodb.amazonaws.com';
  const services = { GranteeServicePrincipal: service, RetiringServicePrincipal: service };
  const SourceArn = 'arn:aws:dynamodb:eu-central-1:111122223333:table/letters';
  const reEncrypt = {
    CiphertextBlob,
    SourceKeyId: alias,
    SourceEncryptionContext: EncryptionContext,
    DestinationKeyId: alias,
    DestinationEncryptionContext: EncryptionContext,
  };
  const requests: Readonly<Record<string, readonly object[]>> = {
    CreateAlias: [{ AliasName: 'alias/other', TargetKeyId: KeyId }],
    CreateGrant: [
      { ...terms, ...principals },
      { ...terms, ...services, Constraints: { SourceArn } },
    ],
    CreateKey: [{ Tags, BypassPolicyLockoutSafetyCheck: true }],
    Decrypt: [{ ...use, CiphertextBlob }],
    DeleteAlias: [{ AliasName: alias }],
    DescribeKey: [{ KeyId: alias }],
    EnableKeyRotation: [{ KeyId, RotationPeriodInDays: 90 }],
    Encrypt: [{ ...use, Plaintext }],
    GenerateDataKey: [{ ...use, KeySpec: 'AES_256' }],
    GenerateDataKeyWithoutPlaintext: [{ ...use, KeySpec: 'AES_256' }],
    GenerateRandom: [{ NumberOfBytes: 1 }],
    ListAliases: [{}],
    ListKeys: [{}],
    ListRetirableGrants: [{ RetiringPrincipal: arn }],
    PutKeyPolicy: [{ KeyId, Policy: makePolicy(), BypassPolicyLockoutSafetyCheck: true }],
    ReEncryptFrom: [reEncrypt],
    ReEncryptTo: [reEncrypt],
    RetireGrant: [{ KeyId: Arn, GrantId }],
    RevokeGrant: [{ KeyId, GrantId }],
    ScheduleKeyDeletion: [{ KeyId, PendingWindowInDays: 7 }],
    TagResource: [{ KeyId, Tags }],
    UntagResource: [{ KeyId, TagKeys: ['Team'] }],
    UpdateAlias: [{ AliasName: alias, TargetKeyId: KeyId }],
    UpdateKeyDescription: [{ KeyId, Description: 'x' }],
  };
  return { requests, KeyId };
}

const whole = (key: string): string => {
  if (key === 'kms:EncryptionContext') return `${key}:to`;
  return key.endsWith('Tag') ? `${key}/Team` : key;
};

/** A new key has no tags yet. */
const isTagOfNewKey = (action: string, key: string): boolean =>
  action === 'CreateKey' && key === 'aws:ResourceTag';

test('each action is authorized with the same condition keys as in AWS', async () => {
  const known: Record<string, Partial<IamIdentity>> = {};
  await using at = await KmsFixture.withIdentities(known);
  const { requests, KeyId } = await scene(at);
  const missing: string[] = [];
  for (const { name: permission, keys } of REFERENCE) {
    for (const key of keys.filter((one) => !isTagOfNewKey(permission, one))) {
      const text = makePolicy(
        // allow the permissions that are checked before the one under test
        { Effect: 'Allow', Action: 'kms:ReEncryptFrom', Resource: '*' },
        { Effect: 'Allow', Action: 'kms:*Alias', Resource: 'arn:aws:kms:*:*:alias/*' },
        {
          Effect: 'Deny',
          Action: `kms:${permission}`,
          Resource: '*',
          Condition: { Null: { [whole(key)]: 'false' } },
        },
      );
      known[ALICE.principal.arn] = { policies: [parsePolicy(text, 'identity')] };
      const action = permission.replace(/^(ReEncrypt)(From|To)$/, '$1') as KmsAction;
      const refusals: string[] = [];
      for (const params of requests[permission] ?? [{ KeyId }]) {
        refusals.push(await at.refused(action, params, caller));
      }
      const isThere = refusals.some((one) => one.includes('with an explicit deny'));
      if (!isThere) missing.push(`${permission} ${key}: ${refusals.join(', ')}`);
    }
  }
  expect(missing).toEqual([]);
});
