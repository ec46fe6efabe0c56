import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { LOCAL_ORIGIN } from '../../src/aws/endpoint/service.js';
import { policyHandlers } from '../../src/operator/policy-actions.js';
import type { KmsCaller } from '../../src/aws/kms/requests/request.js';
import { ALICE, allow, KmsFixture, makePolicy, REGION, ROOT } from '../support/kms/kms-fixture.js';
import { ACCOUNT, policy, PrincipalsFixture, trusting } from '../support/aws/principals-fixture.js';

let accounts: PrincipalsFixture;
let at: KmsFixture;
beforeEach(async () => {
  accounts = await PrincipalsFixture.open();
  at = await KmsFixture.open(undefined, undefined, { identities: accounts.directory });
});
afterEach(async () => {
  await at[Symbol.asyncDispose]();
  await accounts[Symbol.asyncDispose]();
});

async function explain(
  principal: string,
  action: string,
  more: { readonly key?: string; readonly conditions?: Record<string, string[]> } = {},
): Promise<string> {
  const handlers = policyHandlers({ kms: at.kms }, { callers: accounts, account: ACCOUNT }, REGION);
  const question = { principal, action, encryptionContext: {}, conditions: {}, ...more };
  const { allowed, reason } = await handlers.PolicyExplain(question);
  return allowed ? 'allowed' : reason.replace(/^.* (?=because|with)/, '');
}

test('explains a request without a key', async () => {
  expect(await explain(ALICE.principal.arn, 'kms:ListKeys')).toMatch(/^because no identity-based/);
});

test("a group's policy decides like the user's own, and is named", async () => {
  const [UserName, GroupName] = ['alice', 'admins'];
  await accounts.call('CreateUser', { UserName });
  await accounts.call('CreateGroup', { GroupName });
  await accounts.call('AddUserToGroup', { GroupName, UserName });
  const PolicyDocument = policy('kms:DescribeKey');
  await accounts.call('PutGroupPolicy', { GroupName, PolicyName: 'keys', PolicyDocument });
  const { KeyId: key } = await at.createKey();
  const action = 'kms:DescribeKey';
  const question = { principal: UserName, action, key, encryptionContext: {}, conditions: {} };
  expect(await at.kms.explain(question, ALICE)).toMatchObject({
    allowed: true,
    policies: [
      { type: 'resource-based policy' },
      { type: 'identity-based policy', group: 'admins' },
    ],
  });
  await at.call('DescribeKey', { KeyId: key }, ALICE);
  const denying = policy(action, { Effect: 'Deny' });
  await accounts.call('PutGroupPolicy', { GroupName, PolicyName: 'no', PolicyDocument: denying });
  const { denial } = await at.kms.explain(question, ALICE);
  expect(denial?.reason).toContain('Statement 1 of a policy of group admins explicitly denies');
  await accounts.call('RemoveUserFromGroup', { GroupName, UserName });
  expect(await explain(UserName, action, { key })).toMatch(/^because no identity-based/);
  expect(await at.refused('DescribeKey', { KeyId: key }, ALICE)).toMatch(/^AccessDenied/);
});

describe('a role session', () => {
  const PATH = '/team/x/';
  const inFolder = `arn:aws:iam::${ACCOUNT}:role${PATH}reader`;
  const session = `arn:aws:sts::${ACCOUNT}:assumed-role/reader/one`;
  const rolePolicy = (PolicyName: string, PolicyDocument: string): Promise<unknown> =>
    accounts.call('PutRolePolicy', { RoleName: 'reader', PolicyName, PolicyDocument });

  beforeEach(async () => {
    await accounts.call('CreateUser', { UserName: 'alice' });
    const AssumeRolePolicyDocument = trusting(ALICE.principal.arn);
    await accounts.call('CreateRole', { RoleName: 'reader', Path: PATH, AssumeRolePolicyDocument });
  });

  async function assumed(Policy?: string): Promise<KmsCaller> {
    const params = { RoleArn: inFolder, RoleSessionName: 'one', ...(Policy && { Policy }) };
    const { Credentials } = await accounts.call('AssumeRole', params, ALICE.principal);
    const { AccessKeyId = '', SessionToken = '' } = { ...(Credentials as object) } as Record<
      string,
      string
    >;
    const key = accounts.sessions.find(AccessKeyId, SessionToken);
    if (!key) throw new Error('no session');
    return { principal: key.principal, region: REGION, origin: LOCAL_ORIGIN };
  }

  /** Returns the explanation for a request, and whether the actual request succeeded. */
  async function explainAndCall(caller: KmsCaller, key: string): Promise<[string, boolean]> {
    const done = at.call('DescribeKey', { KeyId: key }, caller).then(
      () => true,
      () => false,
    );
    return [await explain(session, 'kms:DescribeKey', { key }), await done];
  }

  test('is explained with its session policies', async () => {
    await rolePolicy('all', policy('kms:*'));
    const { KeyId } = await at.createKey();
    expect(await explainAndCall(await assumed(), KeyId)).toEqual(['allowed', true]);
    const refusal = 'because no session policy allows the kms:DescribeKey action';
    expect(await explainAndCall(await assumed(policy('kms:List*')), KeyId)).toEqual([
      refusal,
      false,
    ]);
    // an expired session restricts nothing
    accounts.time.real += 3_600_000;
    expect(await explain(session, 'kms:DescribeKey', { key: KeyId })).toBe('allowed');
  });

  test('is evaluated with the issue time of its token', async () => {
    await rolePolicy('all', policy('kms:*'));
    const { KeyId } = await at.createKey();
    const caller = await assumed();
    accounts.time.real += 1_000;
    // the policy with which IAM's console revokes sessions
    const revoked = new Date(accounts.time.real).toISOString();
    const Condition = { DateLessThan: { 'aws:TokenIssueTime': revoked } };
    await rolePolicy('revoke', policy('*', { Effect: 'Deny', Condition }));
    const refusal = 'with an explicit deny in an identity-based policy';
    expect(await explainAndCall(caller, KeyId)).toEqual([refusal, false]);
    const another = session.replace('one', 'two');
    expect(await explain(another, 'kms:DescribeKey', { key: KeyId })).toBe('allowed');
    expect(await explain(inFolder, 'kms:DescribeKey', { key: KeyId })).toBe('allowed');
  });

  test('is evaluated as a request to the AWS endpoint, without TLS', async () => {
    const Condition = { Bool: { 'aws:SecureTransport': 'false' } };
    await rolePolicy('all', policy('kms:*'));
    await rolePolicy('tls', policy('*', { Effect: 'Deny', Condition }));
    const { KeyId } = await at.createKey();
    const refusal = 'with an explicit deny in an identity-based policy';
    expect(await explainAndCall(await assumed(), KeyId)).toEqual([refusal, false]);
    const conditions = { 'aws:SecureTransport': ['true'] };
    expect(await explain(session, 'kms:DescribeKey', { key: KeyId, conditions })).toBe('allowed');
  });

  test('is identified by its role ARN including the path, in policies and in grants', async () => {
    const caller = await assumed();
    const without = inFolder.replace(PATH, '/');
    for (const [arn, isNamed] of [[inFolder, true] as const, [without, false] as const]) {
      const Policy = makePolicy(allow(ROOT.principal.arn), allow(arn));
      const { KeyId: byPolicy } = await at.createKey({ Policy });
      const { Arn: byGrant } = await at.createKey();
      const grant = { GranteePrincipal: arn, Operations: ['DescribeKey'], RetiringPrincipal: arn };
      const { GrantId } = await at.call('CreateGrant', { KeyId: byGrant, ...grant });
      for (const key of [byPolicy, byGrant]) {
        const [said, done] = await explainAndCall(caller, key);
        expect([arn, said === 'allowed', done]).toEqual([arn, isNamed, isNamed]);
      }
      const retire = at.call('RetireGrant', { KeyId: byGrant, GrantId }, caller);
      if (isNamed) await retire;
      else await expect(retire).rejects.toMatchObject({ code: 'AccessDeniedException' });
    }
  });
});
