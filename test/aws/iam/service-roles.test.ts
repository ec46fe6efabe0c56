import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  listAwsManagedPolicies,
  awsManagedDocument,
} from '../../../src/auth/policies/aws-managed.js';
import {
  ACCOUNT,
  ALICE,
  policy,
  PrincipalsFixture,
  trusting,
} from '../../support/aws/principals-fixture.js';

const service = { AWSServiceName: 'cloudhsm.amazonaws.com' } as const;
const role = { RoleName: 'AWSServiceRoleForCloudHSM' };
const ARN = `arn:aws:iam::${ACCOUNT}:role/aws-service-role/cloudhsm.amazonaws.com/${role.RoleName}`;
const PolicyArn = 'arn:aws:iam::aws:policy/aws-service-role/CloudHSMServiceRolePolicy';

let fixture: PrincipalsFixture;
beforeEach(async () => {
  fixture = await PrincipalsFixture.open();
});
afterEach(() => fixture[Symbol.asyncDispose]());

describe('a service-linked role', () => {
  test("has AWS's name, trust and policy, and exists once", async () => {
    expect(await fixture.call('CreateServiceLinkedRole', service)).toMatchObject({
      Role: { Arn: ARN, AssumeRolePolicyDocument: expect.stringContaining('cloudhsm.') as string },
    });
    expect(await fixture.call('ListAttachedRolePolicies', role)).toMatchObject({
      AttachedPolicies: [{ PolicyArn }],
    });
    expect(await fixture.refused('CreateServiceLinkedRole', service)).toMatch(
      /^InvalidInput: Service role name AWSServiceRoleForCloudHSM has been taken in this account/,
    );
  });

  test('is created once by concurrent requests of its service', async () => {
    const link = (): Promise<void> =>
      fixture.directory.linkService(ACCOUNT, service.AWSServiceName, 0);
    await Promise.all([link(), link()]);
    expect(await fixture.call('ListRoles')).toMatchObject({ Roles: [{ Arn: ARN }] });
  });

  test('takes a description and tags, and no other change', async () => {
    await fixture.call('CreateServiceLinkedRole', service);
    const changes = { Description: 'logs', Tags: [{ Key: 'team', Value: 'hsm' }] };
    await fixture.call('UpdateRole', { ...role, ...changes });
    await fixture.call('TagRole', { ...role, ...changes });
    expect(await fixture.call('GetRole', role)).toMatchObject({ Role: changes });
    for (const [action, params] of [
      ['DeleteRole', {}],
      ['DetachRolePolicy', { PolicyArn }],
      ['PutRolePolicy', { PolicyName: 'p', PolicyDocument: policy('*') }],
      ['PutRolePermissionsBoundary', { PermissionsBoundary: PolicyArn }],
      ['UpdateAssumeRolePolicy', { PolicyDocument: trusting(ACCOUNT) }],
      ['UpdateRole', { MaxSessionDuration: 7_200 }],
    ] as const) {
      expect(await fixture.refused(action, { ...role, ...params })).toMatch(/^UnmodifiableEntity/);
    }
  });

  test('is deleted by a task whose status outlives it', async () => {
    await fixture.call('CreateServiceLinkedRole', service);
    const task = await fixture.call('DeleteServiceLinkedRole', role);
    const status = 'GetServiceLinkedRoleDeletionStatus';
    expect(await fixture.call(status, task)).toEqual({ Status: 'SUCCEEDED' });
    expect(await fixture.refused('DeleteServiceLinkedRole', role)).toMatch(/^NoSuchEntity/);
    const other = { DeletionTaskId: `${task['DeletionTaskId']}0` };
    expect(await fixture.refused(status, other)).toMatch(/^NoSuchEntity/);
    expect(await fixture.refused(status, { DeletionTaskId: 'x' })).toMatch(/^InvalidInput/);
  });

  test('can be allowed for one service, as in the CloudHSM user guide', async () => {
    const Condition = { StringEquals: { 'iam:AWSServiceName': service.AWSServiceName } };
    const PolicyDocument = policy('iam:CreateServiceLinkedRole', { Condition, Resource: ARN });
    await fixture.call('CreateUser', { UserName: 'alice' });
    await fixture.call('PutUserPolicy', { UserName: 'alice', PolicyName: 'p', PolicyDocument });
    await fixture.call('CreateServiceLinkedRole', service, ALICE);
    const kms = { AWSServiceName: 'cks.kms.amazonaws.com' };
    expect(await fixture.refused('CreateServiceLinkedRole', kms, ALICE)).toMatch(/^AccessDenied/);
  });

  test.each([
    [
      'CreateServiceLinkedRole',
      { AWSServiceName: 'sqs.amazonaws.com' },
      /Cannot find Service Link/,
    ],
    ['CreateServiceLinkedRole', { ...service, CustomSuffix: 'a' }, /^InvalidInput: Custom suffix/],
    ['DeleteServiceLinkedRole', { RoleName: 'app' }, /^InvalidInput: .* not a service-linked/],
    ['AttachRolePolicy', { RoleName: 'app', PolicyArn }, /^PolicyNotAttachable/],
  ])('%s refuses %j', async (action, params, refusal) => {
    const AssumeRolePolicyDocument = trusting(ACCOUNT);
    await fixture.call('CreateRole', { RoleName: 'app', AssumeRolePolicyDocument });
    expect(await fixture.refused(action, params)).toMatch(refusal);
  });
});

describe('AWS managed policies', () => {
  test('are all valid', () => {
    expect(listAwsManagedPolicies().length).toBeGreaterThan(1_500);
    for (const arn of listAwsManagedPolicies()) expect(awsManagedDocument(arn)).toBeDefined();
  });

  test('have their path, one version and no tags', async () => {
    const { Policies } = await fixture.call('ListPolicies', { PathPrefix: '/job-function/' });
    const Arn = 'arn:aws:iam::aws:policy/job-function/Billing';
    expect(Policies).toContainEqual(expect.objectContaining({ Path: '/job-function/', Arn }));
    expect(await fixture.call('ListPolicyVersions', { PolicyArn })).toMatchObject({
      Versions: [{ VersionId: 'v1', IsDefaultVersion: true }],
    });
    expect(await fixture.call('ListPolicyTags', { PolicyArn })).toMatchObject({ Tags: [] });
  });
});
