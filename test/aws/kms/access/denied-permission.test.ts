// The audit record of a denial says which permission was lacking, so that nobody has to guess it.
import { expect, test } from 'vitest';
import { cachedPolicy } from '../../../../src/auth/policies/policy-document.js';
import { listResourceNames } from '../../../../src/protocol/audit-record.js';
import type { DenialExplanation } from '../../../../src/protocol/aws/policy-explanation.js';
import {
  ACCOUNT,
  ALICE,
  KmsFixture,
  makePolicy,
  REGION,
} from '../../../support/kms/kms-fixture.js';

const NEW_ALIAS = `arn:aws:kms:${REGION}:${ACCOUNT}:alias/new`;
const EVERYTHING = { Effect: 'Allow', Action: 'kms:*', Resource: '*' };
const ON_ANOTHER_KEY = { Bool: { 'kms:ReEncryptOnSameKey': 'false' } };
const BY_ALIAS = { StringEquals: { 'kms:RequestAlias': 'alias/to' } };
const WITHIN_A_WEEK = { NumericLessThan: { 'kms:ScheduleKeyDeletionPendingWindowInDays': 8 } };
const WITH_TAG_KEY = { 'ForAnyValue:StringEquals': { 'aws:TagKeys': 'team' } };
const WITH_TAG = { StringEquals: { 'aws:RequestTag/team': 'red' } };
const FOR_DECRYPTION = { 'ForAnyValue:StringEquals': { 'kms:GrantOperations': 'Decrypt' } };

test.each<[string, string, 'from' | 'to' | 'alias', object]>([
  ['ReEncrypt', 'kms:ReEncryptFrom', 'from', {}],
  ['ReEncrypt', 'kms:ReEncryptTo', 'to', {}],
  ['ReEncrypt', 'kms:ReEncryptTo', 'to', { Condition: ON_ANOTHER_KEY }],
  ['ReEncrypt', 'kms:ReEncryptTo', 'to', { Condition: BY_ALIAS }],
  ['CreateAlias', 'kms:CreateAlias', 'alias', { Resource: NEW_ALIAS }],
  ['CreateAlias', 'kms:CreateAlias', 'to', { Resource: 'arn:aws:kms:*:*:key/*' }],
  ['UpdateAlias', 'kms:UpdateAlias', 'to', { Resource: 'arn:aws:kms:*:*:key/*' }],
  ['Encrypt', 'kms:Encrypt', 'to', { Condition: BY_ALIAS }],
  ['ScheduleKeyDeletion', 'kms:ScheduleKeyDeletion', 'to', { Condition: WITHIN_A_WEEK }],
  ['TagResource', 'kms:TagResource', 'to', { Condition: WITH_TAG_KEY }],
  ['TagResource', 'kms:TagResource', 'to', { Condition: WITH_TAG }],
  ['CreateGrant', 'kms:CreateGrant', 'to', { Condition: FOR_DECRYPTION }],
])('%s lacks %s on "%s" under %j', async (operation, action, place, narrowing) => {
  const deny = { Effect: 'Deny', Action: action, Resource: '*', ...narrowing };
  const policies = [cachedPolicy(makePolicy(EVERYTHING, deny), 'identity')];
  await using at = await KmsFixture.withIdentities({ [ALICE.principal.arn]: { policies } });
  const [{ Arn: from }, { Arn: to }] = [await at.createKey(), await at.createKey()];
  await at.call('CreateAlias', { AliasName: 'alias/to', TargetKeyId: to });
  const Plaintext = Buffer.from('text');
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId: from, Plaintext });
  const params = {
    ReEncrypt: { CiphertextBlob, DestinationKeyId: 'alias/to' },
    CreateAlias: { AliasName: 'alias/new', TargetKeyId: to },
    UpdateAlias: { AliasName: 'alias/to', TargetKeyId: to },
    Encrypt: { KeyId: 'alias/to', Plaintext },
    ScheduleKeyDeletion: { KeyId: to, PendingWindowInDays: 7 },
    TagResource: { KeyId: to, Tags: [{ TagKey: 'team', TagValue: 'red' }] },
    CreateGrant: { KeyId: to, GranteePrincipal: ALICE.principal.arn, Operations: ['Decrypt'] },
  }[operation];
  expect(await at.refused(operation, params, ALICE)).toContain('AccessDeniedException');

  const resource = { from, to, alias: NEW_ALIAS }[place];
  // reading the audit log stops the first one
  await using other = await at.another();
  const explain = (conditions: object) => {
    const question = { principal: ALICE.principal.arn, action, key: resource, conditions };
    return other.explain({ ...question, encryptionContext: {} } as never, ALICE);
  };
  const record = (await at.auditLines()).at(-1) ?? {};
  const { permission } = (record['additionalEventData'] as { denial: DenialExplanation }).denial;
  expect(permission).toMatchObject({ action, resource });
  expect(await explain(permission?.conditions ?? {})).toMatchObject({
    allowed: false,
    reason: expect.stringContaining('explicit deny'),
    action,
    resource,
  });
  const keys = operation === 'ReEncrypt' ? [from, to] : [resource];
  expect(listResourceNames(record)).toEqual(expect.arrayContaining(keys));
});

test('a denial for its time records that time, and a question can give one', async () => {
  const Condition = { DateLessThan: { 'aws:CurrentTime': '2999-01-01T00:00:00Z' } };
  const deny = { Effect: 'Deny', Action: 'kms:ListKeys', Resource: '*', Condition };
  const policies = [cachedPolicy(makePolicy(EVERYTHING, deny), 'identity')];
  await using at = await KmsFixture.withIdentities({ [ALICE.principal.arn]: { policies } });
  const isAllowedAt = async (time: readonly string[]): Promise<boolean> => {
    const question = { action: 'kms:ListKeys', conditions: { 'aws:CurrentTime': time } };
    return (await at.kms.explain({ ...question, encryptionContext: {} } as never, ALICE)).allowed;
  };
  expect(await isAllowedAt(['3000-01-01T00:00:00Z'])).toBe(true);
  expect(await at.refused('ListKeys', {}, ALICE)).toContain('AccessDeniedException');
  const record = (await at.auditLines()).at(-1) ?? {};
  const { permission } = (record['additionalEventData'] as { denial: DenialExplanation }).denial;
  expect(permission?.conditions).toEqual({ 'aws:CurrentTime': [expect.stringMatching(/Z$/)] });
});

test('the permission for a new alias says that no key was checked', async () => {
  const policies = [cachedPolicy(makePolicy(EVERYTHING), 'identity')];
  await using at = await KmsFixture.withIdentities({ [ALICE.principal.arn]: { policies } });
  const question = { action: 'kms:CreateAlias', key: 'alias/new', conditions: {} };
  expect(
    await at.kms.explain({ ...question, encryptionContext: {} } as never, ALICE),
  ).toMatchObject({
    allowed: true,
    resource: NEW_ALIAS,
    reason: expect.stringContaining('on its key, which was not checked'),
  });
});
