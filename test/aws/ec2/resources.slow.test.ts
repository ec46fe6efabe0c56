// @module-tag python
// @module-tag long
import { describe, expect, test } from 'vitest';
import { awsCli } from '../../support/aws/aws-cli.js';
import type { Ec2Answer } from '../../support/aws/ec2-client.js';
import {
  account,
  ec2,
  expectCodes,
  newGroup,
  pick,
  post,
  tagged,
  useEc2,
} from '../../support/aws/ec2-scene.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';

useEc2();

describe('VPCs and subnets', () => {
  test('a VPC comes with three defaults, which go with it', async () => {
    const VpcId = await ec2.create('Vpc', { CidrBlock: '10.1.2.3/16' });
    expect(await ec2.list('Vpcs')).toMatchObject([
      { VpcId, CidrBlock: '10.1.0.0/16', IsDefault: false },
    ]);
    expect(await ec2.count()).toEqual({
      Vpcs: 1,
      SecurityGroups: 1,
      SecurityGroupRules: 2,
      RouteTables: 1,
      NetworkAcls: 1,
    });
    const [{ GroupId } = {}] = await ec2.list('SecurityGroups');
    expect(await ec2.code('DeleteSecurityGroup', { GroupId })).toBe('CannotDelete');
    // the most that one commit has to delete
    const IpRanges = Array.from({ length: 59 }, (_, at) => ({ CidrIp: `10.9.${at}.0/24` }));
    const rules = {
      GroupId,
      IpPermissions: [{ IpProtocol: 'udp', FromPort: 1, ToPort: 2, IpRanges }],
    };
    await ec2.call('AuthorizeSecurityGroupIngress', rules);
    await ec2.call('AuthorizeSecurityGroupEgress', rules);
    const more = { GroupId, IpProtocol: '-1', CidrIp: '10.8.0.0/16' };
    expect(await ec2.code('AuthorizeSecurityGroupIngress', more)).toBe(
      'RulesPerSecurityGroupLimitExceeded',
    );
    await ec2.call('DeleteVpc', { VpcId });
    expect(await ec2.count()).toEqual({});
  });

  test("bad blocks, zones and ids get EC2's errors", async () => {
    const { VpcId } = await ec2.createNetwork('a');
    const subnet = (CidrBlock: string, code: string, more = {}) =>
      ['CreateSubnet', { VpcId, CidrBlock, ...more }, code] as const;
    await expectCodes([
      ...['10.0.0.0', '10.0.0.0/33', '10.0.0.256/16', '010.0.0.0/16', '::/0', ''].map(
        (CidrBlock) => ['CreateVpc', { CidrBlock }, 'InvalidParameterValue'] as const,
      ),
      ...['10.0.0.0/8', '10.0.0.0/29', '127.1.0.0/16', '169.254.0.0/16'].map(
        (CidrBlock) => ['CreateVpc', { CidrBlock }, 'InvalidVpc.Range'] as const,
      ),
      ['CreateVpc', { CidrBlock: '10.0.0.0/16', AmazonProvidedIpv6CidrBlock: true }, 'Unsupported'],
      subnet('10.42.0.0/24', 'InvalidSubnet.Conflict'),
      subnet('10.43.0.0/24', 'InvalidSubnet.Range'),
      subnet('10.42.1.0/29', 'InvalidSubnet.Range'),
      subnet('10.42.1.0/24', 'InvalidParameterValue', { AvailabilityZone: 'us-east-1a' }),
      subnet('10.42.1.0/24', 'Unsupported', { Ipv6CidrBlock: '2001:db8::/64' }),
      subnet('10.42.1.0/24', 'InvalidVpcID.NotFound', { VpcId: 'vpc-0123abcd' }),
      ['AssociateVpcCidrBlock', { VpcId, CidrBlock: '10.42.8.0/24' }, 'CidrConflict'],
      ['DescribeSubnets', { SubnetIds: ['subnet-0123abcd'] }, 'InvalidSubnetID.NotFound'],
      ['DescribeSubnets', { SubnetIds: [VpcId] }, 'InvalidSubnetID.Malformed'],
      ['DeleteVpc', { VpcId }, 'DependencyViolation'],
      ['ModifyVpcAttribute', { VpcId }, 'MissingParameter'],
    ]);
  });

  test('concurrent requests never exceed a quota or share a block', async () => {
    const repeat = (form: string): Promise<string[]> =>
      Promise.all(Array.from({ length: 8 }, () => post(`Version=2016-11-15&${form}`)));
    const count = (answers: string[], text: string): number =>
      answers.filter((one) => one.includes(text)).length;
    const vpcs = await repeat('Action=CreateVpc&CidrBlock=10.0.0.0/16');
    expect([count(vpcs, '<vpc>'), count(vpcs, 'VpcLimitExceeded')]).toEqual([5, 3]);
    const [, id] = /<vpcId>(.*?)</.exec(vpcs.join()) ?? [];
    const subnets = await repeat(`Action=CreateSubnet&CidrBlock=10.0.0.0/24&VpcId=${id}`);
    expect([count(subnets, '<subnet>'), count(subnets, 'InvalidSubnet.Conflict')]).toEqual([1, 7]);
  });

  test('a secondary block holds subnets, which spread over the zones', async () => {
    const { VpcId } = await ec2.createNetwork('a');
    const { CidrBlockAssociation } = await ec2.call('AssociateVpcCidrBlock', {
      VpcId,
      CidrBlock: '10.43.0.0/16',
    });
    const { AssociationId } = CidrBlockAssociation as Ec2Answer;
    const SubnetId = await ec2.create('Subnet', { VpcId, CidrBlock: '10.43.0.0/24' });
    expect(await ec2.list('Subnets', { 'cidr-block': ['10.43.*'] })).toMatchObject([
      { SubnetId, AvailabilityZone: `${ec2.region}b`, AvailableIpAddressCount: 251 },
    ]);
    expect(await ec2.code('DisassociateVpcCidrBlock', { AssociationId })).toBe(
      'DependencyViolation',
    );
    await ec2.call('DeleteSubnet', { SubnetId });
    await ec2.call('DisassociateVpcCidrBlock', { AssociationId });
    expect(
      await ec2.list('Vpcs', { 'cidr-block-association.cidr-block': ['10.43.0.0/16'] }),
    ).toEqual([]);
  });

  test('ClassicLink, which old Terraform providers ask about, is off', async () => {
    const [{ VpcId }] = [await ec2.createNetwork(''), await ec2.createNetwork('')];
    expect(await ec2.call('DescribeVpcClassicLink', { VpcIds: [VpcId] })).toEqual({
      Vpcs: [{ VpcId, ClassicLinkEnabled: false }],
    });
    expect(await ec2.call('DescribeVpcClassicLinkDnsSupport', { VpcIds: [VpcId] })).toEqual({
      Vpcs: [{ VpcId, ClassicLinkDnsSupported: false }],
    });
  });

  test('a default VPC is created on request, and its groups go by name', async () => {
    const group = { GroupName: 'web', Description: 'web' };
    expect(await ec2.code('DeleteSecurityGroup', { GroupName: 'web' })).toBe('VPCIdNotSpecified');
    await ec2.call('CreateDefaultVpc');
    expect(await ec2.code('CreateDefaultVpc')).toBe('DefaultVpcAlreadyExists');
    expect(await ec2.list('Subnets', { 'default-for-az': ['true'] })).toHaveLength(3);
    await ec2.call('CreateSecurityGroup', group);
    await ec2.call('AuthorizeSecurityGroupIngress', {
      GroupName: 'default',
      SourceSecurityGroupName: 'web',
    });
    expect(await ec2.code('DeleteSecurityGroup', { GroupName: 'web' })).toBe('DependencyViolation');
  });

  test('the default VPC appears once when requests ask for it, as if it had always been there', async () => {
    expect(await ec2.list('Vpcs', { isDefault: ['false'] })).toEqual([]);
    expect(await ec2.count()).toEqual({});
    expect(await ec2.list('Subnets', { 'default-for-az': ['true'] })).toHaveLength(3);
    expect(await ec2.list('Vpcs', { isDefault: ['true'] })).toHaveLength(1);
    expect(await ec2.count()).toMatchObject({ Vpcs: 1, Subnets: 3 });
  });

  test.for([
    ['DescribeAccountAttributes', { AttributeNames: ['default-vpc'] }],
    ['DescribeSecurityGroups', { GroupNames: ['default'] }],
  ] as const)('%s finds the default VPC in an empty account', async ([action, params]) => {
    const answer = JSON.stringify(await ec2.call(action, params));
    const [{ VpcId = 'no VPC' } = {}] = await ec2.list('Vpcs');
    expect(answer).toContain(VpcId);
  });

  test('a deleted default subnet can be created again, in the first free block', async () => {
    const zone = { AvailabilityZone: `${ec2.region}b` };
    await ec2.list('Vpcs', { 'is-default': ['true'] });
    await expectCodes([
      ['CreateDefaultSubnet', zone, 'DefaultSubnetAlreadyExistsInAvailabilityZone'],
      ['CreateDefaultSubnet', { AvailabilityZone: `${ec2.region}z` }, 'InvalidParameterValue'],
      ['CreateDefaultSubnet', { ...zone, Ipv6Native: true }, 'Unsupported'],
    ]);
    const [{ SubnetId, VpcId, CidrBlock } = {}] = await ec2.list('Subnets', {
      'availability-zone': [zone.AvailabilityZone],
    });
    await ec2.call('DeleteSubnet', { SubnetId });
    await ec2.create('Subnet', { VpcId, CidrBlock });
    expect(await ec2.call('CreateDefaultSubnet', zone)).toMatchObject({
      Subnet: {
        ...zone,
        CidrBlock: '172.31.48.0/20',
        DefaultForAz: true,
        MapPublicIpOnLaunch: true,
      },
    });
  });

  test("a group without a VPC goes into the default VPC, which does not get the group's tags", async () => {
    const group = { GroupName: 'web', Description: 'web', ...tagged('security-group', { a: 'b' }) };
    expect(await ec2.code('CreateSecurityGroup', { ...group, DryRun: true })).toBe(
      'DryRunOperation',
    );
    expect(await ec2.count()).toEqual({});
    await ec2.call('CreateSecurityGroup', group);
    expect(await ec2.list('Tags')).toMatchObject([{ ResourceType: 'security-group' }]);
  });
});

test('security groups have rules', async () => {
  const { VpcId } = await ec2.createNetwork('');
  const [GroupId, peer] = [await newGroup(VpcId, 'hsm'), await newGroup(VpcId, 'clients')];
  const foreign = await newGroup((await ec2.createNetwork('')).VpcId, 'clients');
  const ports = { IpProtocol: '6', FromPort: 2223, ToPort: 2225 };
  const allow = (permission: object): object => ({
    GroupId,
    IpPermissions: [{ ...ports, ...permission }],
  });
  const IpRanges = [{ CidrIp: '10.42.0.0/16', Description: 'the VPC' }];
  await ec2.call(
    'AuthorizeSecurityGroupIngress',
    allow({ IpRanges, UserIdGroupPairs: [{ GroupId: peer }] }),
  );
  expect(await ec2.list('SecurityGroups', { 'ip-permission.group-id': [peer] })).toMatchObject([
    {
      IpPermissions: [
        { ...ports, IpProtocol: 'tcp', IpRanges, UserIdGroupPairs: [{ GroupId: peer }] },
      ],
      IpPermissionsEgress: [{ IpProtocol: '-1', IpRanges: [{ CidrIp: '0.0.0.0/0' }] }],
    },
  ]);
  await expectCodes([
    [
      'AuthorizeSecurityGroupIngress',
      allow({ IpRanges: [{ CidrIp: '10.1.0.0/16' }, ...IpRanges] }),
      'InvalidPermission.Duplicate',
    ],
    [
      'RevokeSecurityGroupIngress',
      allow({ IpRanges: [{ CidrIp: '10.1.0.0/16' }] }),
      'InvalidPermission.NotFound',
    ],
    ['RevokeSecurityGroupEgress', allow({ IpRanges }), 'InvalidPermission.NotFound'],
    ['AuthorizeSecurityGroupIngress', allow({ IpRanges, FromPort: 3000 }), 'InvalidParameterValue'],
    [
      'AuthorizeSecurityGroupIngress',
      allow({ IpRanges, IpProtocol: 'http' }),
      'InvalidParameterValue',
    ],
    ['AuthorizeSecurityGroupIngress', allow({}), 'MissingParameter'],
    [
      'AuthorizeSecurityGroupIngress',
      allow({ UserIdGroupPairs: [{ GroupId: foreign }] }),
      'InvalidGroup.NotFound',
    ],
    [
      'CreateSecurityGroup',
      { VpcId, GroupName: 'HSM', Description: 'x' },
      'InvalidGroup.Duplicate',
    ],
    ['CreateSecurityGroup', { VpcId, GroupName: 'a<b', Description: 'x' }, 'InvalidParameterValue'],
    ['DeleteSecurityGroup', { GroupId: peer }, 'DependencyViolation'],
  ]);
  const rules = await ec2.list('SecurityGroupRules', { 'group-id': [GroupId] });
  const { SecurityGroupRuleId } = rules.find((rule) => rule['ReferencedGroupInfo']) ?? {};
  const SecurityGroupRule = { IpProtocol: 'icmp', FromPort: 8, ToPort: -1, CidrIpv6: '::/0' };
  await ec2.call('ModifySecurityGroupRules', {
    GroupId,
    SecurityGroupRules: [{ SecurityGroupRuleId, SecurityGroupRule }],
  });
  const SecurityGroupRuleDescriptions = [{ SecurityGroupRuleId, Description: 'ping' }];
  await ec2.call('UpdateSecurityGroupRuleDescriptionsIngress', {
    GroupId,
    SecurityGroupRuleDescriptions,
  });
  expect(
    await ec2.call('DescribeSecurityGroupRules', { SecurityGroupRuleIds: [SecurityGroupRuleId] }),
  ).toMatchObject({
    SecurityGroupRules: [{ ...SecurityGroupRule, Description: 'ping', IsEgress: false }],
  });
  await ec2.call('DeleteSecurityGroup', { GroupId: peer });
});

test('interfaces use up the addresses of their subnet', async () => {
  const {
    VpcId,
    SubnetIds: [SubnetId],
  } = await ec2.createNetwork('a');
  const GroupId = await newGroup(VpcId, 'clients');
  const at = (PrivateIpAddress: string, code: string) =>
    ['CreateNetworkInterface', { SubnetId, PrivateIpAddress }, code] as const;
  const NetworkInterfaceId = await ec2.create('NetworkInterface', {
    SubnetId,
    PrivateIpAddress: '10.42.0.4',
    Groups: [GroupId],
  });
  await expectCodes([
    at('10.42.0.4', 'InvalidIPAddress.InUse'),
    ...['10.42.0.3', '10.42.0.15', '10.42.1.4', 'x'].map((one) => at(one, 'InvalidParameterValue')),
    [
      'CreateNetworkInterface',
      { SubnetId, SecondaryPrivateIpAddressCount: 10 },
      'InsufficientFreeAddressesInSubnet',
    ],
    ['DeleteSubnet', { SubnetId }, 'DependencyViolation'],
    ['DeleteSecurityGroup', { GroupId }, 'DependencyViolation'],
  ]);
  await ec2.create('NetworkInterface', { SubnetId, SecondaryPrivateIpAddressCount: 9 });
  const addresses = (await ec2.list('NetworkInterfaces')).flatMap(
    (one) => one['PrivateIpAddresses'] as Ec2Answer[],
  );
  expect(new Set(pick(addresses, 'PrivateIpAddress'))).toEqual(
    new Set(Array.from({ length: 11 }, (_, host) => `10.42.0.${host + 4}`)),
  );
  await ec2.call('DeleteNetworkInterface', { NetworkInterfaceId });
  expect(await ec2.list('Subnets')).toMatchObject([{ AvailableIpAddressCount: 1 }]);
});

test('gateways, routes and network ACLs refer to each other as on AWS', async () => {
  const {
    VpcId,
    SubnetIds: [SubnetId],
  } = await ec2.createNetwork('a');
  const [InternetGatewayId, RouteTableId, NetworkAclId] = [
    await ec2.create('InternetGateway'),
    await ec2.create('RouteTable', { VpcId }),
    await ec2.create('NetworkAcl', { VpcId }),
  ];
  const route = { RouteTableId, DestinationCidrBlock: '0.0.0.0/0' };
  expect(await ec2.code('CreateRoute', { ...route, GatewayId: InternetGatewayId })).toBe(
    'InvalidParameterValue',
  );
  await ec2.call('AttachInternetGateway', { InternetGatewayId, VpcId });
  const { AllocationId } = await ec2.call('AllocateAddress');
  const NatGatewayId = await ec2.create('NatGateway', { SubnetId, AllocationId });
  await ec2.call('CreateRoute', { ...route, NatGatewayId });
  await ec2.call('AssociateRouteTable', { RouteTableId, SubnetId });
  const entry = {
    NetworkAclId,
    RuleNumber: 1,
    Egress: false,
    Protocol: '6',
    RuleAction: 'allow',
    CidrBlock: '0.0.0.0/0',
  };
  await ec2.call('CreateNetworkAclEntry', { ...entry, PortRange: { From: 22, To: 22 } });
  await expectCodes([
    ['CreateRoute', { ...route, GatewayId: InternetGatewayId }, 'RouteAlreadyExists'],
    ['CreateRoute', { ...route, TransitGatewayId: 'tgw-1' }, 'UnknownParameter'],
    [
      'DeleteRoute',
      { RouteTableId, DestinationCidrBlock: '10.42.0.0/16' },
      'InvalidParameterValue',
    ],
    ['DeleteRoute', { RouteTableId, DestinationCidrBlock: '10.1.0.0/16' }, 'InvalidRoute.NotFound'],
    ['DeleteRouteTable', { RouteTableId }, 'DependencyViolation'],
    ['DeleteInternetGateway', { InternetGatewayId }, 'DependencyViolation'],
    ['DetachInternetGateway', { InternetGatewayId, VpcId }, 'DependencyViolation'],
    ['AttachInternetGateway', { InternetGatewayId, VpcId }, 'Resource.AlreadyAssociated'],
    ['CreateNatGateway', { SubnetId, AllocationId }, 'Resource.AlreadyAssociated'],
    ['ReleaseAddress', { AllocationId }, 'InvalidIPAddress.InUse'],
    ['DeleteSubnet', { SubnetId }, 'DependencyViolation'],
    ['CreateNetworkAclEntry', { ...entry, Protocol: '-1' }, 'NetworkAclEntryAlreadyExists'],
    ['ReplaceNetworkAclEntry', entry, 'MissingParameter'],
    [
      'DeleteNetworkAclEntry',
      { NetworkAclId, RuleNumber: 1, Egress: true },
      'InvalidNetworkAclEntry.NotFound',
    ],
  ]);
  await ec2.call('DeleteNatGateway', { NatGatewayId });
  await ec2.call('ReleaseAddress', { AllocationId });
  await ec2.call('DeleteSubnet', { SubnetId });
  expect(await ec2.list('RouteTables', { 'route.state': ['blackhole'] })).toMatchObject([
    { RouteTableId, Associations: [] },
  ]);
  await ec2.call('ReplaceRoute', { ...route, GatewayId: InternetGatewayId });
  expect(await ec2.list('RouteTables', { 'route.state': ['blackhole'] })).toEqual([]);
});

test("the manual's examples run as printed", { tags: 'aws-cli' }, async () => {
  const PATH = `${await awsCli()}:${withoutNpm().PATH}`;
  const env = { PATH, KEYSPAN_HOME: account.daemon.home.root, AWS_EC2_METADATA_DISABLED: 'true' };
  const sections = ['creating-a-cluster', 'creating-a-cluster-in-a-vpc'];
  const pages = sections.map((section) => `docs/guides/cloudhsm-api.md#${section}`);
  await expectWalkthrough(pages, (script) =>
    outputIn(temporaryDirectory(), ['bash', '-euo', 'pipefail', '-c', script], env),
  );
});
