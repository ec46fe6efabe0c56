import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { seedPrincipals } from '../../../src/auth/directory/seed.js';
import {
  ACCOUNT,
  policy,
  PrincipalsFixture,
  trusting,
} from '../../support/aws/principals-fixture.js';

let fixture: PrincipalsFixture;
beforeEach(async () => {
  fixture = await PrincipalsFixture.open({ rootMayAssume: true });
});
afterEach(() => fixture[Symbol.asyncDispose]());

const TRUST = { AssumeRolePolicyDocument: trusting(ACCOUNT) };
const USER = { UserName: 'alice' };

test.for(['User', 'Group', 'Role'])(
  "the name of a %s's inline policy ignores case",
  async (kind) => {
    const holder = { [`${kind}Name`]: 'app' };
    await fixture.call(`Create${kind}`, { ...holder, ...TRUST });
    const put = (PolicyName: string, action: string) =>
      fixture.call(`Put${kind}Policy`, { ...holder, PolicyName, PolicyDocument: policy(action) });
    await put('UseKeys', 'kms:*');
    await put('usekeys', 'kms:Encrypt');
    expect(await fixture.call(`List${kind}Policies`, holder)).toMatchObject({
      PolicyNames: ['UseKeys'],
    });
    const found = await fixture.call(`Get${kind}Policy`, { ...holder, PolicyName: 'USEKEYS' });
    expect(decodeURIComponent(found.PolicyDocument)).toBe(policy('kms:Encrypt'));
    await fixture.call(`Delete${kind}Policy`, { ...holder, PolicyName: 'useKEYS' });
    expect(await fixture.call(`List${kind}Policies`, holder)).toMatchObject({ PolicyNames: [] });
  },
);

describe('two stored inline policies whose names differ only in case', () => {
  const policies = [
    { name: 'keys', text: policy('kms:Decrypt') },
    { name: 'Keys', text: policy('kms:Encrypt') },
  ];
  const listStored = () => fixture.directory.user(ACCOUNT, 'alice').policies;
  beforeEach(async () => {
    const users = [{ account: ACCOUNT, name: 'alice', policies }];
    await seedPrincipals(fixture.directory, { users }, 0);
  });

  test('are both listed, also on pages of their own', async () => {
    const first = await fixture.call('ListUserPolicies', { ...USER, MaxItems: 1 });
    const second = await fixture.call('ListUserPolicies', { ...USER, Marker: first.Marker });
    expect([first.PolicyNames, second.PolicyNames]).toEqual([['Keys'], ['keys']]);
  });

  test.for(policies)('stay until each is deleted by its exact name: $name', async (deleted) => {
    for (const action of ['GetUserPolicy', 'PutUserPolicy', 'DeleteUserPolicy']) {
      const params = { ...USER, PolicyName: 'KEYS', PolicyDocument: policy('*') };
      expect(await fixture.refused(action, params)).toMatch(/^InvalidInput: .* only in case/);
    }
    await fixture.call('DeleteUserPolicy', { ...USER, PolicyName: deleted.name });
    expect(listStored()).toEqual(policies.filter((stored) => stored !== deleted));
  });
});

test.for([
  [undefined, ['attached', 'bound']],
  ['PermissionsPolicy', ['attached']],
  ['PermissionsBoundary', ['bound']],
])('ListPolicies with the usage %s lists %j', async ([PolicyUsageFilter, expected]) => {
  const create = async (PolicyName: string) =>
    (await fixture.call('CreatePolicy', { PolicyName, PolicyDocument: policy('*') })).Policy.Arn;
  await create('unused');
  await fixture.call('CreateUser', { ...USER, PermissionsBoundary: await create('bound') });
  await fixture.call('AttachUserPolicy', { ...USER, PolicyArn: await create('attached') });
  const { Policies } = await fixture.call('ListPolicies', {
    Scope: 'Local',
    OnlyAttached: true,
    PolicyUsageFilter,
  });
  expect(Policies.map(({ PolicyName }) => PolicyName)).toEqual(expected);
});

test.for<[string, object]>([
  ['Policy', { PolicyName: 'p', PolicyArn: `arn:aws:iam::${ACCOUNT}:policy/p` }],
  ['InstanceProfile', { InstanceProfileName: 'p' }],
])('the tags of a %s keep their case', async ([kind, named]) => {
  const Tags = ['Team', 'team'].map((Key) => ({ Key, Value: 'a' }));
  await fixture.call(`Create${kind}`, { ...named, PolicyDocument: policy('*'), Tags });
  await fixture.call(`Untag${kind}`, { ...named, TagKeys: ['team'] });
  expect(await fixture.call(`List${kind}Tags`, named)).toMatchObject({ Tags: [{ Key: 'Team' }] });
});

const OF_AWS = { PolicyArn: 'arn:aws:iam::aws:policy/AWSKeyManagementServicePowerUser' };
const FOR_ROOT = { PolicyArn: 'arn:aws:iam::aws:policy/root-task/S3UnlockBucketPolicy' };

test.for([
  ['DeleteUserPermissionsBoundary', USER, 'NoSuchEntity'],
  ['AttachUserPolicy', { ...USER, ...FOR_ROOT }, 'PolicyNotAttachable'],
  ['DeletePolicy', OF_AWS, 'AccessDeniedException'],
  ['CreatePolicyVersion', { ...OF_AWS, PolicyDocument: policy('*') }, 'AccessDeniedException'],
  ['TagPolicy', { ...OF_AWS, Tags: [{ Key: 'a', Value: 'b' }] }, 'InvalidInput'],
  ['TagUser', { ...USER, Tags: '' }, 'InvalidInput'],
  ['ListUsers', { MaxItems: 2 ** 31 }, 'SerializationException'],
])('%s %j is refused with %s', async ([action, params, code]) => {
  await fixture.call('CreateUser', USER);
  await expect(fixture.call(action, params)).rejects.toMatchObject({ code });
});

test('AssumeRole gives a PackedPolicySize only for a session with a policy or tags', async () => {
  const { Role } = await fixture.call('CreateRole', { RoleName: 'app', ...TRUST });
  const session = { RoleArn: Role.Arn, RoleSessionName: 'job' };
  expect((await fixture.call('AssumeRole', session)).PackedPolicySize).toBeUndefined();
  const limited = await fixture.call('AssumeRole', { ...session, Policy: policy('kms:*') });
  expect(limited.PackedPolicySize).toBeGreaterThan(0);
});
