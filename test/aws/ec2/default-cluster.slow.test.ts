// @module-tag python
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import { Ec2Client, type Ec2Answer } from '../../support/aws/ec2-client.js';

let account: CloudHsmAccount;
let ec2: Ec2Client;
beforeAll(async () => {
  ec2 = new Ec2Client(() => account.url);
  account = await CloudHsmAccount.open({ cluster: true, hsms: 2 });
});
beforeEach(() => void (ec2.region = REGION));
afterAll(async () => {
  ec2[Symbol.dispose]();
  await account[Symbol.asyncDispose]();
});

async function findCluster() {
  const [{ VpcId, SecurityGroup: GroupId, Hsms = [] } = {}] = await account.clusters();
  return { VpcId, GroupId, Hsms, SubnetId: Hsms[0]?.SubnetId, EniId: Hsms[0]?.EniId };
}

const describe = async (what: string, params: object): Promise<Ec2Answer[]> =>
  (await ec2.call(`Describe${what}`, params))[what] as Ec2Answer[];

test('EC2 agrees with DescribeClusters, also after an HSM is added and removed', async () => {
  const added = await callOperator(account.daemon.home, 'HsmAdd', {});
  const { VpcId, GroupId, Hsms } = await findCluster();
  expect(Hsms).toHaveLength(3);
  for (const { EniId, EniIp = '', SubnetId, AvailabilityZone } of Hsms) {
    const place = { VpcId, SubnetId, AvailabilityZone };
    expect(await describe('NetworkInterfaces', { NetworkInterfaceIds: [EniId] })).toMatchObject([
      { ...place, NetworkInterfaceId: EniId, PrivateIpAddress: EniIp, Groups: [{ GroupId }] },
    ]);
    expect(await describe('Subnets', { SubnetIds: [SubnetId] })).toMatchObject([
      { ...place, CidrBlock: EniIp.replace(/\d+$/, '0/24') },
    ]);
  }
  const rules = [{ FromPort: 2223, ToPort: 2225, UserIdGroupPairs: [{ GroupId }] }];
  expect(await describe('SecurityGroups', { GroupIds: [GroupId] })).toMatchObject([
    { GroupId, VpcId, IpPermissions: rules, IpPermissionsEgress: rules },
  ]);
  expect(await describe('Vpcs', { VpcIds: [VpcId] })).toMatchObject([{ VpcId, IsDefault: false }]);
  expect(
    await ec2.call('DescribeVpcAttribute', { VpcId, Attribute: 'enableDnsSupport' }),
  ).toMatchObject({ EnableDnsSupport: { Value: true } });

  await callOperator(account.daemon.home, 'HsmRemove', { id: added.id });
  const NetworkInterfaceIds = [Hsms.find(({ HsmId }) => HsmId === added.id)?.EniId];
  expect(await ec2.code('DescribeNetworkInterfaces', { NetworkInterfaceIds })).toBe(
    'InvalidNetworkInterfaceID.NotFound',
  );
});

test("lists leave the cluster out, and ids can be mixed with the account's own", async () => {
  const { VpcId = '' } = await findCluster();
  expect(await ec2.count()).toEqual({});
  for (const what of ['Vpcs', 'Subnets', 'SecurityGroups', 'NetworkInterfaces']) {
    expect(await ec2.list(what, { 'vpc-id': [VpcId] })).toEqual([]);
  }
  const own = await ec2.create('Vpc', { CidrBlock: '10.1.0.0/16' });
  const VpcIds = [own, VpcId, VpcId];
  expect(await describe('Vpcs', { VpcIds })).toHaveLength(2);
  const Filters = [{ Name: 'cidr', Values: ['10.1.0.0/16'] }];
  expect(await describe('Vpcs', { VpcIds, Filters })).toMatchObject([{ VpcId: own }]);
  await ec2.call('DeleteVpc', { VpcId: own });
});

test('other accounts and regions do not know the ids', async () => {
  const params = { VpcIds: [(await findCluster()).VpcId] };
  const accounts = { '210987654321': { accessKeys: [{ id: 'other', secret: 'other' }] } };
  await callOperator(account.daemon.home, 'Seed', { path: account.daemon.writeSeed({ accounts }) });
  const stranger = { accessKeyId: 'other', secretAccessKey: 'other' };
  expect(await ec2.code('DescribeVpcs', params, stranger)).toBe('InvalidVpcID.NotFound');
  ec2.region = 'eu-west-1';
  expect(await ec2.code('DescribeVpcs', params)).toBe('InvalidVpcID.NotFound');
});

test('changes are refused', async () => {
  const { VpcId, GroupId, SubnetId, EniId } = await findCluster();
  const changes = {
    DeleteVpc: { VpcId },
    DeleteSubnet: { SubnetId, DryRun: true },
    DeleteSecurityGroup: { GroupId },
    DeleteNetworkInterface: { NetworkInterfaceId: EniId },
    CreateSubnet: { VpcId, CidrBlock: '10.0.0.0/24' },
    CreateSecurityGroup: { VpcId, GroupName: 'mine', Description: 'mine' },
    CreateTags: { Resources: [SubnetId], Tags: [{ Key: 'tier', Value: 'private' }] },
    AuthorizeSecurityGroupIngress: { GroupId, IpProtocol: '-1', CidrIp: '10.0.0.0/8' },
  };
  for (const [action, params] of Object.entries(changes)) {
    expect(await ec2.code(action, params), action).toBe('OperationNotPermitted');
  }
  const ownVpc = await ec2.create('Vpc', { CidrBlock: '10.2.0.0/16' });
  const [own] = await ec2.list('SecurityGroups', { 'vpc-id': [ownVpc] });
  const IpPermissions = [{ IpProtocol: '-1', UserIdGroupPairs: [{ GroupId }] }];
  expect(
    await ec2.code('AuthorizeSecurityGroupIngress', { GroupId: own?.['GroupId'], IpPermissions }),
  ).toBe('InvalidGroup.NotFound');
  await ec2.call('DeleteVpc', { VpcId: ownVpc });
});
