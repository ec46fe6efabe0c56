// @module-tag python
import { expect, test } from 'vitest';
import { callOperator } from '../../../../src/installation/operator-client.js';
import type { Ec2Answer } from '../../../support/aws/ec2-client.js';
import { account, ec2, expectCodes, newGroup, useEc2 } from '../../../support/aws/ec2-scene.js';
import { ACCOUNT, OTHER_ACCOUNT } from '../../../support/aws/s3-scene.js';

useEc2();

const aws = (name: string): string => `com.amazonaws.${ec2.region}.${name}`;
const remove = async (id: string): Promise<unknown> =>
  (await ec2.call('DeleteVpcEndpoints', { VpcEndpointIds: [id] }))['Unsuccessful'];

test("a gateway endpoint is a route to its service's prefix list", async () => {
  const { VpcId, SubnetIds } = await ec2.createNetwork('a');
  const table = await ec2.create('RouteTable', { VpcId });
  const s3 = { VpcId, ServiceName: aws('s3'), RouteTableIds: [table] };
  const id = await ec2.create('VpcEndpoint', s3);
  const [{ PrefixListId } = {}] = await ec2.list('PrefixLists', {
    'prefix-list-name': [aws('s3')],
  });
  const routed = () => ec2.list('RouteTables', { 'route.gateway-id': [id] });
  expect(await routed()).toMatchObject([
    { Routes: [{}, { DestinationPrefixListId: PrefixListId }] },
  ]);
  await expectCodes([
    ['CreateVpcEndpoint', s3, 'RouteAlreadyExists'],
    ['CreateVpcEndpoint', { VpcId, ServiceName: aws('s3'), SubnetIds }, 'InvalidParameter'],
    ['CreateVpcEndpoint', { VpcId, ServiceName: aws('kms') }, 'InvalidParameter'],
    ['CreateVpcEndpoint', { VpcId, ServiceName: aws('kmz') }, 'InvalidServiceName'],
    ['ModifyVpcEndpoint', { VpcEndpointId: id, PolicyDocument: '{}' }, 'InvalidPolicyDocument'],
    ['ModifyVpcEndpoint', { VpcEndpointId: id, PolicyDocument: 'null' }, 'InvalidPolicyDocument'],
    ['ModifyVpcEndpoint', { VpcEndpointId: id, IpAddressType: 'ipv6' }, 'Unsupported'],
  ]);
  await ec2.call('ModifyVpcEndpoint', { VpcEndpointId: id, RemoveRouteTableIds: [table] });
  expect(await routed()).toEqual([]);
  await ec2.call('DeleteRouteTable', { RouteTableId: table });
  await ec2.call('DeleteSubnet', { SubnetId: SubnetIds[0] });
  await expect(ec2.call('DeleteVpc', { VpcId })).rejects.toThrow(id);
  expect(await remove(id)).toEqual([]);
  expect(await remove(id)).toMatchObject([{ Error: { Code: 'InvalidVpcEndpoint.NotFound' } }]);
  await ec2.call('DeleteVpc', { VpcId });
});

test('an interface endpoint has an interface in each subnet, which it keeps in use', async () => {
  const { VpcId, SubnetIds } = await ec2.createNetwork('aab');
  const [first, sameZone, second] = SubnetIds;
  const GroupId = await newGroup(VpcId, 'endpoints');
  const kms = { VpcId, ServiceName: aws('kms'), VpcEndpointType: 'Interface' };
  await expect(ec2.create('VpcEndpoint', kms)).rejects.toThrow('enableDnsHostnames');
  await ec2.call('ModifyVpcAttribute', { VpcId, EnableDnsHostnames: { Value: true } });
  const id = await ec2.create('VpcEndpoint', {
    ...kms,
    SubnetIds: [first],
    SecurityGroupIds: [GroupId],
  });
  await expectCodes([
    ['CreateVpcEndpoint', kms, 'InvalidParameter'],
    [
      'CreateVpcEndpoint',
      { ...kms, ServiceName: aws('s3'), PrivateDnsEnabled: true },
      'InvalidParameter',
    ],
    [
      'ModifyVpcEndpoint',
      { VpcEndpointId: id, AddSubnetIds: [sameZone] },
      'DuplicateSubnetsInSameZone',
    ],
    ['DeleteSubnet', { SubnetId: first }, 'DependencyViolation'],
    ['DeleteSecurityGroup', { GroupId }, 'DependencyViolation'],
  ]);
  await ec2.call('ModifyVpcEndpoint', {
    VpcEndpointId: id,
    AddSubnetIds: [second],
    RemoveSubnetIds: [first],
  });
  expect(await ec2.list('NetworkInterfaces')).toMatchObject([
    { SubnetId: second, InterfaceType: 'vpc_endpoint', Groups: [{ GroupId }] },
  ]);
  const DnsEntries = [{}, {}, { DnsName: `kms.${ec2.region}.amazonaws.com` }];
  expect(await ec2.list('VpcEndpoints')).toMatchObject([{ State: 'available', DnsEntries }]);
  await remove(id);
  expect(await ec2.list('NetworkInterfaces')).toEqual([]);
});

test("another account needs a service's permission and acceptance", async () => {
  const { home } = account.daemon;
  const accounts = { [OTHER_ACCOUNT]: { accessKeys: [{ id: 'other', secret: 'other' }] } };
  await callOperator(home, 'Seed', { path: account.daemon.writeSeed({ accounts }) });
  const asOther = (action: string, params: object) =>
    ec2.call(action, params, { accessKeyId: 'other', secretAccessKey: 'other' });
  const balancer = `arn:aws:elasticloadbalancing:${ec2.region}:${ACCOUNT}:loadbalancer/net/a`;
  const wanted = { NetworkLoadBalancerArns: [`${balancer}/0123456789abcdef`] };
  const created = await ec2.call('CreateVpcEndpointServiceConfiguration', wanted);
  const { ServiceId, ServiceName } = created['ServiceConfiguration'] as Ec2Answer;
  await expectCodes([
    ['CreateVpcEndpointServiceConfiguration', wanted, 'InvalidParameter'],
    [
      'CreateVpcEndpointServiceConfiguration',
      { NetworkLoadBalancerArns: [balancer] },
      'InvalidParameter',
    ],
    [
      'ModifyVpcEndpointServicePermissions',
      { ServiceId, AddAllowedPrincipals: ['bob'] },
      'InvalidPrincipal',
    ],
  ]);

  const { VpcId } = (await asOther('CreateVpc', { CidrBlock: '10.0.0.0/16' }))['Vpc'] as Ec2Answer;
  const connect = () =>
    asOther('CreateVpcEndpoint', { VpcId, ServiceName, VpcEndpointType: 'Interface' });
  await expect(connect()).rejects.toThrow(/^InvalidServiceName/);
  const AddAllowedPrincipals = [`arn:aws:iam::${OTHER_ACCOUNT}:root`];
  await ec2.call('ModifyVpcEndpointServicePermissions', { ServiceId, AddAllowedPrincipals });
  const { VpcEndpointId, State } = (await connect())['VpcEndpoint'] as Ec2Answer;
  expect(State).toBe('pendingAcceptance');
  const connection = { ServiceId, VpcEndpointIds: [VpcEndpointId] };
  await ec2.call('AcceptVpcEndpointConnections', connection);
  expect(await ec2.list('VpcEndpointConnections')).toMatchObject([
    { VpcEndpointOwner: OTHER_ACCOUNT, VpcEndpointState: 'available' },
  ]);
  expect(await ec2.list('VpcEndpoints')).toEqual([]);

  const removeService = () =>
    ec2.call('DeleteVpcEndpointServiceConfigurations', { ServiceIds: [ServiceId] });
  expect(await removeService()).toMatchObject({
    Unsuccessful: [{ Error: { Code: 'ExistingVpcEndpointConnections' } }],
  });
  await ec2.call('RejectVpcEndpointConnections', connection);
  expect(await removeService()).toEqual({ Unsuccessful: [] });
  expect(await asOther('DescribeVpcEndpoints', {})).toMatchObject({
    VpcEndpoints: [{ State: 'rejected' }],
  });
});
