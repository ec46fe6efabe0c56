// All changes of each of these services take one path, so a few actions stand for the others.
import { ALLOW_ALL, request, type AccountScene } from '../account-scene.js';
import type { Answer } from '../endpoints.js';
import { valueOrCode, type Table } from '../operations.js';
import { RESTORE } from '../saved-states.js';

const USER = { UserName: 'old' };

const IAM_USER: Table<AccountScene> = {
  name: 'an IAM user',
  async prepare({ endpoints, ids }) {
    const policy = { PolicyName: 'new', PolicyDocument: ALLOW_ALL };
    ids.PolicyArn = (await endpoints.iam('CreatePolicy', policy)).one('Arn');
  },
  async observe({ endpoints }) {
    const keys = endpoints.iam('ListAccessKeys', USER);
    const attached = (): Promise<string[]> =>
      endpoints.iam('ListAttachedUserPolicies', USER).then((list) => list.all('PolicyName'));
    return {
      accessKeys: await valueOrCode(keys.then((list) => list.all('AccessKeyId').length)),
      attached: await valueOrCode(attached()),
      policies: (await endpoints.iam('ListPolicies', { Scope: 'Local' })).all('AttachmentCount'),
    };
  },
  operations: [
    request('iam', 'DeleteUser', USER),
    request('iam', 'CreateAccessKey', USER),
    request('iam', 'AttachUserPolicy', ({ PolicyArn }) => ({ ...USER, PolicyArn })),
    request('iam', 'DeletePolicy', ({ PolicyArn }) => ({ PolicyArn })),
    RESTORE,
  ],
};

const VPC: Table<AccountScene> = {
  name: 'a VPC',
  async prepare({ endpoints, ids }) {
    ids.VpcId = (await endpoints.ec2('CreateVpc', { CidrBlock: '10.42.0.0/16' })).one('vpcId');
  },
  observe: async ({ endpoints }) => ({
    vpcs: (await endpoints.ec2('DescribeVpcs')).all('cidrBlock').sort(),
    subnets: (await endpoints.ec2('DescribeSubnets')).all('cidrBlock').sort(),
  }),
  operations: [
    request('ec2', 'CreateSubnet', ({ VpcId }) => ({ VpcId, CidrBlock: '10.42.0.0/28' })),
    request('ec2', 'DeleteVpc', ({ VpcId }) => ({ VpcId })),
  ],
  against: [RESTORE],
};

const GROUP = { logGroupName: 'ours' };

const LOG_GROUP: Table<AccountScene> = {
  name: 'a log group',
  prepare: ({ endpoints }) => endpoints.logs('CreateLogGroup', GROUP),
  async observe({ endpoints }) {
    const { logGroups } = await endpoints.logs('DescribeLogGroups', { logGroupNamePrefix: 'ours' });
    return logGroups.map((group: Answer) => [
      group.retentionInDays,
      group.deletionProtectionEnabled,
    ]);
  },
  operations: [
    request('logs', 'DeleteLogGroup', GROUP),
    request('logs', 'PutLogGroupDeletionProtection', {
      logGroupIdentifier: 'ours',
      deletionProtectionEnabled: true,
    }),
    request('logs', 'PutRetentionPolicy', { ...GROUP, retentionInDays: 7 }),
  ],
};

export const IAM_EC2_AND_LOG_TABLES = [IAM_USER, VPC, LOG_GROUP];
