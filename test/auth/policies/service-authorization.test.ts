import { readFileSync } from 'node:fs';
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

interface Row {
  readonly resource: string;
  readonly keys: readonly string[];
  readonly actions: string;
}
type Service = 'iam' | 'sts' | 'cloudhsm' | 'kms';
const REFERENCE = JSON.parse(
  readFileSync(new URL('../../vectors/service-authorization.json', import.meta.url), 'utf8'),
) as Record<Service, Row[]>;

/** Returns each action with its row in AWS's reference. */
const listRows = (service: Service): [string, Row][] =>
  REFERENCE[service].flatMap((row) =>
    row.actions.split(' ').map((action): [string, Row] => [action, row]),
  );

describe.each([
  ['iam' as const, IAM_ACCESS],
  ['cloudhsm' as const, CLOUDHSM_ACCESS],
])("the %s table matches AWS's reference", (service, table) => {
  const ours = new Map<string, ActionAccess>(Object.entries(table));
  test('has the same actions', () => {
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

  const keys = [...new Set(REFERENCE.iam.flatMap((row) => row.keys))];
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
