// @module-tag python
import { expect, test } from 'vitest';
import type { Ec2Answer } from '../../support/aws/ec2-client.js';
import { ec2, expectCodes, pick, useEc2 } from '../../support/aws/ec2-scene.js';

useEc2();

test('tags are added, replaced and deleted, and select resources', async () => {
  const { VpcId, SubnetIds } = await ec2.createNetwork();
  const [first = '', second = ''] = SubnetIds;
  const tag = (Resources: string[], Value: string): object => ({
    Resources,
    Tags: [{ Key: 'tier', Value }],
  });
  const find = async (value: string): Promise<string[]> =>
    pick(await ec2.list('Subnets', { 'tag:tier': [value] }), 'SubnetId');
  await ec2.call('CreateTags', tag(SubnetIds, 'private'));
  await ec2.call('CreateTags', tag([second], 'public'));
  expect([await find('private'), await find('public')]).toEqual([[first], [second]]);
  await ec2.call('DeleteTags', tag(SubnetIds, 'public'));
  const Tags = Array.from({ length: 50 }, (_, at) => ({ Key: `key-${at}`, Value: '' }));
  await expectCodes([
    ['CreateTags', { Resources: [VpcId, first], Tags }, 'TagLimitExceeded'],
    ['CreateTags', tag([VpcId, 'nonsense'], 'private'), 'InvalidID'],
  ]);
  expect(await ec2.list('Tags')).toEqual([
    { ResourceId: first, ResourceType: 'subnet', Key: 'tier', Value: 'private' },
  ]);
});

test('a subnet can be created in each listed zone, and changed', async () => {
  const zones = await ec2.list('AvailabilityZones', { state: ['available'] });
  const VpcId = await ec2.create('Vpc', { CidrBlock: '10.1.0.0/16' });
  for (const [at, { ZoneName: AvailabilityZone }] of zones.entries()) {
    await ec2.create('Subnet', { VpcId, AvailabilityZone, CidrBlock: `10.1.${at}.0/24` });
  }
  const subnets = await ec2.list('Subnets');
  expect(pick(subnets, 'AvailabilityZoneId')).toEqual(pick(zones, 'ZoneId'));
  const [{ SubnetId } = {}] = subnets;
  await ec2.call('ModifySubnetAttribute', { SubnetId, MapPublicIpOnLaunch: { Value: true } });
  const changed = (await ec2.list('Subnets')).filter((one) => one['MapPublicIpOnLaunch']);
  expect(changed).toMatchObject([{ SubnetId }]);
});

test("a subnet's route table and ACL can be deleted once it has left them", async () => {
  const { VpcId, SubnetIds } = await ec2.createNetwork('a');
  const RouteTableId = await ec2.create('RouteTable', { VpcId });
  const routed = await ec2.call('AssociateRouteTable', { RouteTableId, SubnetId: SubnetIds[0] });
  const [standard = {}] = await ec2.list('NetworkAcls');
  const [association = {}] = standard['Associations'] as Ec2Answer[];
  const NetworkAclId = await ec2.create('NetworkAcl', { VpcId });
  const { NewAssociationId } = await ec2.call('ReplaceNetworkAclAssociation', {
    NetworkAclId,
    AssociationId: association['NetworkAclAssociationId'],
  });
  await expectCodes([
    ['DeleteRouteTable', { RouteTableId }, 'DependencyViolation'],
    ['DeleteNetworkAcl', { NetworkAclId }, 'DependencyViolation'],
    ['DeleteNetworkAcl', { NetworkAclId: standard['NetworkAclId'] }, 'InvalidParameterValue'],
  ]);
  await ec2.call('DisassociateRouteTable', { AssociationId: routed['AssociationId'] });
  await ec2.call('ReplaceNetworkAclAssociation', {
    NetworkAclId: standard['NetworkAclId'],
    AssociationId: NewAssociationId,
  });
  await ec2.call('DeleteRouteTable', { RouteTableId });
  await ec2.call('DeleteNetworkAcl', { NetworkAclId });
  expect(await ec2.count()).toMatchObject({ RouteTables: 1, NetworkAcls: 1 });
});
