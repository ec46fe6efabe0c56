import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { seedPrincipals } from '../../../src/auth/directory/seed.js';
import { ACCOUNT, ALICE, policy, PrincipalsFixture } from '../../support/aws/principals-fixture.js';

const group = { GroupName: 'admins' };
const member = { ...group, UserName: 'alice' };
const inline = { ...group, PolicyName: 'list' };
const attached = { ...group, PolicyArn: 'arn:aws:iam::aws:policy/IAMReadOnlyAccess' };

let fixture: PrincipalsFixture;
beforeEach(async () => {
  fixture = await PrincipalsFixture.open();
  await fixture.call('CreateUser', { UserName: 'alice' });
  await fixture.call('CreateGroup', { ...group, Path: '/hsm/' });
  await fixture.call('AddUserToGroup', member);
});
afterEach(() => fixture[Symbol.asyncDispose]());

const isAllowed = (): Promise<boolean> =>
  fixture.call('ListUsers', {}, ALICE).then(
    () => true,
    (error: unknown) => {
      expect(error).toMatchObject({ code: 'AccessDeniedException' });
      return false;
    },
  );

describe("a group's policies", () => {
  test('apply from the very next request, and so does their removal', async () => {
    const PolicyDocument = policy('iam:ListUsers');
    const steps = [
      ['PutGroupPolicy', { ...inline, PolicyDocument }, true],
      ['DeleteGroupPolicy', inline, false],
      ['AttachGroupPolicy', attached, true],
      ['RemoveUserFromGroup', member, false],
      ['AddUserToGroup', member, true],
      ['DetachGroupPolicy', attached, false],
    ] as const;
    expect(await isAllowed()).toBe(false);
    for (const [action, params, expected] of steps) {
      await fixture.call(action, params);
      expect([action, await isAllowed()]).toEqual([action, expected]);
    }
  });

  test("can deny what the user's own allow, and stay within its boundary", async () => {
    await fixture.call('AttachUserPolicy', { ...attached, UserName: 'alice' });
    const PolicyDocument = policy('iam:ListUsers', { Effect: 'Deny' });
    await fixture.call('PutGroupPolicy', { ...inline, PolicyDocument });
    expect(await fixture.refused('ListUsers', {}, ALICE)).toMatch(/explicit deny in an identity/);
    await fixture.call('PutGroupPolicy', { ...inline, PolicyDocument: policy('*') });
    const PermissionsBoundary = 'arn:aws:iam::aws:policy/AWSCloudHSMFullAccess';
    await fixture.call('PutUserPermissionsBoundary', { UserName: 'alice', PermissionsBoundary });
    expect(await fixture.refused('ListUsers', {}, ALICE)).toMatch(/no permissions boundary/);
  });

  test('survive the renaming of the group and of the user', async () => {
    await fixture.call('AttachGroupPolicy', attached);
    await fixture.call('UpdateGroup', { ...group, NewGroupName: 'owners' });
    expect(await isAllowed()).toBe(true);
    await fixture.call('UpdateUser', { UserName: 'alice', NewUserName: 'bob' });
    expect(await fixture.call('GetGroup', { GroupName: 'OWNERS' })).toMatchObject({
      Group: { Arn: `arn:aws:iam::${ACCOUNT}:group/hsm/owners` },
      Users: [{ UserName: 'bob' }],
    });
    expect(await fixture.refused('GetGroup', group)).toBe(
      'NoSuchEntity: The group with name admins cannot be found.',
    );
  });

  test('are listed, and keep a managed policy from being deleted', async () => {
    const PolicyDocument = policy('kms:*');
    const PolicyArn = `arn:aws:iam::${ACCOUNT}:policy/keys`;
    await fixture.call('CreatePolicy', { PolicyName: 'keys', PolicyDocument });
    await fixture.call('AttachGroupPolicy', { ...group, PolicyArn });
    await fixture.call('PutGroupPolicy', { ...inline, PolicyDocument });
    expect(await fixture.call('GetGroupPolicy', inline)).toMatchObject(inline);
    expect(await fixture.call('ListGroupPolicies', group)).toMatchObject({ PolicyNames: ['list'] });
    expect(await fixture.call('ListAttachedGroupPolicies', group)).toMatchObject({
      AttachedPolicies: [{ PolicyName: 'keys', PolicyArn }],
    });
    expect(await fixture.call('ListEntitiesForPolicy', { PolicyArn })).toMatchObject({
      PolicyGroups: [group],
      PolicyUsers: [],
    });
    expect(await fixture.refused('DeletePolicy', { PolicyArn })).toMatch(/^DeleteConflict/);
  });
});

test('groups are listed by path and by member, in pages', async () => {
  await fixture.call('CreateGroup', { GroupName: 'Auditors' });
  const first = await fixture.call('ListGroups', { MaxItems: 1 });
  expect(first).toMatchObject({ Groups: [group], IsTruncated: true });
  expect(await fixture.call('ListGroups', { Marker: first['Marker'] })).toMatchObject({
    Groups: [{ GroupName: 'Auditors', GroupId: expect.stringMatching(/^AGPA\w{17}$/) as string }],
  });
  const only = { Groups: [group], IsTruncated: false };
  expect(await fixture.call('ListGroups', { PathPrefix: '/hsm' })).toMatchObject(only);
  expect(await fixture.call('ListGroupsForUser', member)).toMatchObject(only);
});

test('names are unique, ignoring case', async () => {
  const taken = 'EntityAlreadyExists: Group with name Admins already exists.';
  expect(await fixture.refused('CreateGroup', { GroupName: 'Admins' })).toBe(taken);
  await fixture.call('CreateGroup', { GroupName: 'other' });
  const renaming = { GroupName: 'other', NewGroupName: 'Admins' };
  expect(await fixture.refused('UpdateGroup', renaming)).toBe(taken);
});

test('only an empty group, and only a user without groups, can be deleted', async () => {
  const must = 'DeleteConflict: Cannot delete entity, must';
  await fixture.call('PutGroupPolicy', { ...inline, PolicyDocument: policy('*') });
  await fixture.call('AttachGroupPolicy', attached);
  expect(await fixture.refused('DeleteUser', member)).toBe(
    `${must} remove users from group first.`,
  );
  for (const [what, action, params] of [
    ['remove users from group', 'RemoveUserFromGroup', member],
    ['delete policies', 'DeleteGroupPolicy', inline],
    ['detach all policies', 'DetachGroupPolicy', attached],
  ] as const) {
    expect(await fixture.refused('DeleteGroup', group)).toBe(`${must} ${what} first.`);
    await fixture.call(action, params);
  }
  await fixture.call('DeleteGroup', group);
  await fixture.call('DeleteUser', member);
});

test('of two daemons, one cannot delete a group while the other adds a member', async () => {
  await fixture.call('RemoveUserFromGroup', member);
  const other = await fixture.another();
  const results = await Promise.allSettled([
    fixture.call('AddUserToGroup', member),
    other.call('DeleteGroup', group),
  ]);
  expect(results.map(({ status }) => status).toSorted()).toEqual(['fulfilled', 'rejected']);
  await other[Symbol.asyncDispose]();
});

test("has AWS's quotas", async () => {
  const names = Array.from({ length: LIMITS.iam_groups_max - 1 }, (_, at) => `g${at}`);
  const groups = names.map((name) => ({ account: ACCOUNT, name }));
  await seedPrincipals(fixture.directory, { groups }, 0);
  const exceeded = 'LimitExceededException: Cannot exceed quota for';
  expect(await fixture.refused('CreateGroup', { GroupName: 'last' })).toBe(
    `${exceeded} GroupsPerAccount: 300`,
  );
  for (const GroupName of [...names.slice(0, 9), 'admins']) {
    await fixture.call('AddUserToGroup', { ...member, GroupName });
  }
  expect(await fixture.refused('AddUserToGroup', { ...member, GroupName: 'g9' })).toBe(
    `${exceeded} GroupsPerUser: 10`,
  );
  const PolicyDocument = policy('*', { Sid: 'x'.repeat(5_120) });
  expect(await fixture.refused('PutGroupPolicy', { ...inline, PolicyDocument })).toBe(
    'LimitExceededException: Maximum policy size of 5120 bytes exceeded for group admins',
  );
});

test('a seed creates groups with their members, and nothing if a group is unknown', async () => {
  const groups = [{ account: ACCOUNT, name: 'readers', attached: [attached.PolicyArn] }];
  const seed = (...names: string[]): Promise<void> =>
    seedPrincipals(
      fixture.directory,
      { groups, users: [{ account: ACCOUNT, name: 'alice', groups: names }] },
      0,
    );
  await expect(seed('raeders')).rejects.toThrow('user alice: The group with name raeders cannot');
  expect(fixture.directory.group(ACCOUNT, 'readers')).toBeUndefined();
  await seed('Readers', 'admins');
  expect(await isAllowed()).toBe(true);
  const { modRevision } = fixture.directory.user(ACCOUNT, 'alice') ?? {};
  await seed('Readers', 'admins');
  expect(fixture.directory.user(ACCOUNT, 'alice')).toMatchObject({ modRevision });
  await seed('admins');
  expect(await isAllowed()).toBe(false);
});
