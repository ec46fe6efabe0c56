import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { ActionAccess } from '../../../src/auth/policies/service-authorization.js';
import {
  ACCOUNT,
  ALICE,
  policy,
  PrincipalsFixture,
  trusting,
} from '../../support/aws/principals-fixture.js';
import { CLOUDHSM_ACCESS, IAM_ACCESS, IAM_REQUESTS } from '../../support/aws/declared-actions.js';
import { listPublishedActions, type PublishedAction } from '../../support/aws/published-actions.js';
import { POLICY_ACTIONS, COMMON_KEYS } from '../../../src/aws/s3/access/permissions.js';

const SERVED = { iam: IAM_ACCESS, cloudhsm: CLOUDHSM_ACCESS };

/** Returns each action that Keyspan serves with its row in AWS's reference. */
const listRows = (service: keyof typeof SERVED): [string, PublishedAction][] =>
  listPublishedActions(service)
    .filter(({ name }) => name in SERVED[service])
    .map((row) => [row.name, row]);

describe.each([
  ['iam' as const, IAM_ACCESS],
  ['cloudhsm' as const, CLOUDHSM_ACCESS],
])("the %s table matches AWS's reference", (service, table) => {
  const ours = new Map<string, ActionAccess>(Object.entries(table));
  test("has only AWS's actions", () => {
    expect([...ours.keys()].toSorted()).toEqual(
      listRows(service)
        .map(([name]) => name)
        .toSorted(),
    );
  });
  test.each(listRows(service))('%s', (action, { resource, keys }) => {
    const { resource: type = '', keys: known = [], isList } = ours.get(action) ?? {};
    expect(known.toSorted()).toEqual(keys);
    // actions that list a path have the resource `*` in the reference, but name the path when they
    // are refused
    if (!isList) expect(type.split(' or ').toSorted().join(' or ')).toBe(resource);
  });
});

test("the table of S3's actions matches AWS's reference", () => {
  const isSpecific = (key: string): boolean => key.startsWith('s3:') && !COMMON_KEYS.includes(key);
  const published = listPublishedActions('s3').flatMap(({ name, resource, keys }) => {
    const [type] = /(?<=^| )(?:bucket|object)(?= |$)/.exec(resource) ?? [];
    // a bucket has no policy before it is created
    if (!type || name === 'CreateBucket') return [];
    const own = keys.map((key) => key.toLowerCase().replace(/tag$/, 'tag/')).filter(isSpecific);
    return [`s3:${name.toLowerCase()}`, type, ...own.sort()].join(' ');
  });
  const ours = POLICY_ACTIONS.map(({ name, resource, keys }) =>
    [name, resource, ...keys.toSorted()].join(' '),
  );
  expect(ours.sort()).toEqual(published.sort());
});

const POLICY = `arn:aws:iam::${ACCOUNT}:policy/p`;
const BOUNDARY = `arn:aws:iam::${ACCOUNT}:policy/bound`;
const Tags = [{ Key: 'team', Value: 'blue' }];
/** A value for every field that an IAM request may have. */
const FIELDS: Readonly<Record<string, unknown>> = {
  UserName: 'bob',
  GroupName: 'staff',
  RoleName: 'reader',
  AWSServiceName: 'cloudhsm.amazonaws.com',
  DeletionTaskId: 'task/aws-service-role/cloudhsm.amazonaws.com/reader/1',
  PolicyName: 'p',
  InstanceProfileName: 'web',
  PolicyArn: POLICY,
  PermissionsBoundary: BOUNDARY,
  PolicyDocument: policy('*'),
  AssumeRolePolicyDocument: trusting(ACCOUNT),
  AccessKeyId: 'AKIAIOSFODNN7EXAMPLE',
  Status: 'Active',
  VersionId: 'v1',
  Tags,
  TagKeys: ['team'],
  Description: 'reads',
};
/** Appends the tag's name to condition keys that refer to tags. */
const withTagName = (key: string): string => (key.endsWith('Tag') ? `${key}/Team` : key);

describe('what policies are evaluated against', () => {
  let fixture: PrincipalsFixture;
  beforeEach(async () => {
    fixture = await PrincipalsFixture.open();
    const { UserName, RoleName, PolicyDocument, AssumeRolePolicyDocument } = FIELDS;
    await fixture.call('CreatePolicy', { PolicyName: 'bound', PolicyDocument });
    await fixture.call('CreatePolicy', { PolicyName: 'p', PolicyDocument, Tags });
    await fixture.call('CreateUser', { UserName: 'alice' });
    const common = { Tags, PermissionsBoundary: BOUNDARY };
    await fixture.call('CreateUser', { UserName, ...common });
    await fixture.call('CreateRole', { RoleName, AssumeRolePolicyDocument, ...common });
    await fixture.call('CreateInstanceProfile', { InstanceProfileName: 'web', Tags });
  });
  afterEach(() => fixture[Symbol.asyncDispose]());

  /** Gives Alice a policy that allows nothing and explicitly denies requests that have the key. */
  const denyWith = (key: string): Promise<unknown> =>
    fixture.call('PutUserPolicy', {
      UserName: 'alice',
      PolicyName: 'deny',
      PolicyDocument: policy('iam:*', {
        Effect: 'Deny',
        Condition: { Null: { [withTagName(key)]: 'false' } },
      }),
    });

  const keys = [...new Set(listRows('iam').flatMap(([, row]) => row.keys))];
  test.each(keys)('%s is present for exactly the actions that AWS lists', async (key) => {
    await denyWith(key);
    const wrong: string[] = [];
    for (const [action, row] of listRows('iam')) {
      if (!(action in IAM_REQUESTS)) continue;
      const fields = Object.keys(IAM_REQUESTS[action] ?? {});
      const params = fields.flatMap((name) => (name in FIELDS ? [[name, FIELDS[name]]] : []));
      const refusal = await fixture.refused(action, Object.fromEntries(params), ALICE);
      const isNew = /^Create(User|Role|ServiceLinkedRole|Policy|InstanceProfile)$/.test(action);
      // a resource that is being created has no tags yet
      const isWanted = row.keys.includes(key) && !(isNew && key.endsWith(':ResourceTag'));
      if (refusal.includes('explicit deny') !== isWanted) wrong.push(`${action}: ${refusal}`);
    }
    expect(wrong).toEqual([]);
  });

  const create = { RoleName: 'new', AssumeRolePolicyDocument: trusting(ACCOUNT) };
  const add = { InstanceProfileName: 'web', RoleName: 'reader' };
  const refusals = async (
    action: string,
    params: object,
    ...allowed: string[]
  ): Promise<string> => {
    const PolicyDocument = policy(allowed);
    await fixture.call('PutUserPolicy', { UserName: 'alice', PolicyName: 'deny', PolicyDocument });
    return await fixture.refused(action, params, ALICE);
  };

  test('creating a resource with tags needs permission to tag it, and passing a role needs iam:PassRole', async () => {
    const denied = (action: string, resource: string): string =>
      `AccessDeniedException: User: ${ALICE.arn} is not authorized to perform: ${action} on ` +
      `resource: arn:aws:iam::${ACCOUNT}:${resource} because no identity-based policy allows ` +
      `the ${action} action`;
    expect(await refusals('CreateRole', { ...create, Tags }, 'iam:CreateRole')).toBe(
      denied('iam:TagRole', 'role/new'),
    );
    await fixture.call('CreateRole', create, ALICE);
    const adding = 'iam:AddRoleToInstanceProfile';
    expect(await refusals('AddRoleToInstanceProfile', add, adding)).toBe(
      denied('iam:PassRole', 'role/reader'),
    );
  });

  test.each([
    ['iam:PassedToService', 'ec2.amazonaws.com'],
    ['iam:AssociatedResourceArn', `arn:aws:ec2:*:${ACCOUNT}:instance/*`],
  ])('a role is passed to EC2 instances: %s', async (key, value) => {
    const allowFor = async (wanted: string): Promise<void> => {
      const Condition = { StringEquals: { [key]: wanted } };
      const PolicyDocument = JSON.stringify({
        Version: '2012-10-17',
        Statement: [
          { Effect: 'Allow', Action: 'iam:AddRoleToInstanceProfile', Resource: '*' },
          { Effect: 'Allow', Action: 'iam:PassRole', Resource: '*', Condition },
        ],
      });
      const named = { UserName: 'alice', PolicyName: 'deny' };
      await fixture.call('PutUserPolicy', { ...named, PolicyDocument });
    };
    await allowFor('another');
    expect(await fixture.refused('AddRoleToInstanceProfile', add, ALICE)).toContain('iam:PassRole');
    await allowFor(value);
    await fixture.call('AddRoleToInstanceProfile', add, ALICE);
  });

  test("a new user's ARN uses the path in the request, even if the name is already taken", async () => {
    const PolicyDocument = policy('iam:CreateUser', {
      Resource: `arn:aws:iam::${ACCOUNT}:user/team/*`,
    });
    await fixture.call('PutUserPolicy', {
      UserName: 'alice',
      PolicyName: 'deny',
      PolicyDocument,
    });
    const bob = { UserName: 'bob', Path: '/team/' };
    expect(await fixture.refused('CreateUser', bob, ALICE)).toMatch(/^EntityAlreadyExists/);
  });
});
