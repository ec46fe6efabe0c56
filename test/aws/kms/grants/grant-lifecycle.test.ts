import { expect, test } from 'vitest';
import { ALICE, KmsFixture } from '../../../support/kms/kms-fixture.js';

const GRANT = { GranteePrincipal: ALICE.principal.arn, Operations: ['Decrypt'] };

test.each(['RevokeGrant', 'RetireGrant'] as const)(
  'after %s, a named grant is not listed, and gets its old id if it is created again',
  async (action) => {
    await using at = await KmsFixture.open();
    const [{ Arn: KeyId }, other] = [await at.createKey(), await at.createKey()];
    const named = { KeyId, ...GRANT, Name: 'reader' };
    const { GrantId } = await at.call('CreateGrant', named);
    await at.call(action, { KeyId, GrantId });
    expect(await at.call('ListGrants', { KeyId, GrantId })).toEqual({
      Grants: [],
      Truncated: false,
    });
    expect(await at.call('CreateGrant', named)).toMatchObject({ GrantId });
    expect(await at.call('CreateGrant', { ...named, KeyId: other.Arn })).not.toMatchObject({
      GrantId,
    });
  },
);

test("RetireGrant with the key's bare id leaves the grant in force", async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const { GrantId } = await at.call('CreateGrant', { KeyId, ...GRANT });
  expect(await at.refused('RetireGrant', { KeyId, GrantId })).toMatch(/^NotFoundException: .* ARN/);
  expect((await at.call('ListGrants', { KeyId })).Grants).toHaveLength(1);
});

test('ListGrants finds the grants of one service', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const grantTo = (GranteeServicePrincipal: string) =>
    at.call('CreateGrant', {
      KeyId,
      GranteeServicePrincipal,
      RetiringPrincipal: ALICE.principal.arn,
      Operations: ['Decrypt'],
      Constraints: { SourceArn: 'arn:aws:sqs:eu-central-1:111122223333:letters' },
    });
  await at.call('CreateGrant', { KeyId, ...GRANT });
  await grantTo('sns.amazonaws.com');
  const { GrantId } = await grantTo('sqs.amazonaws.com');
  const filter = { GranteeServicePrincipal: 'sqs.amazonaws.com' };
  expect(await at.call('ListGrants', { KeyId, ...filter, Limit: 1 })).toMatchObject({
    Grants: [{ GrantId, ...filter }],
    Truncated: false,
  });
});

test('an unknown token changes only the reason of a denial', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const { GrantToken } = await at.call('CreateGrant', { KeyId, ...GRANT });
  const denial = await at.refused('DescribeKey', { KeyId, GrantTokens: [GrantToken] }, ALICE);
  expect(await at.refused('DescribeKey', { KeyId, GrantTokens: ['old'] }, ALICE)).toBe(denial);
  const records = (await at.auditLines()).slice(-2).map((record) => JSON.stringify(record));
  const sentence = 'A token in GrantTokens is unknown, and was ignored.';
  expect(records.map((record) => record.includes(sentence))).toEqual([false, true]);
});
