// @module-tag python
import { describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { REGION } from '../../support/aws/cloudhsm-account.js';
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
import { needsOneMachine, NO_SNAPSHOTS } from '../../support/machines/follower.js';
import { query } from '../../support/aws/query-client.js';

useEc2();

describe('the protocol', () => {
  test('refuses other actions by name', async () => {
    await expect(ec2.call('RunInstances', { MinCount: 1, MaxCount: 1 })).rejects.toThrow(
      /^InvalidAction: Keyspan does not emulate the action RunInstances\./,
    );
  });

  test("reports a wrong signature in EC2's format", async () => {
    const call = ec2.call('DescribeVpcs', {}, { accessKeyId: 'test', secretAccessKey: 'wrong' });
    await expect(call).rejects.toMatchObject({
      status: 401,
      message: expect.stringMatching(/^AuthFailure/) as string,
    });
  });

  test.each([
    ['Action=DescribeVpcs&Colour=red', 'UnknownParameter'],
    ['Action=DescribeVpcs&__proto__.x=1', 'UnknownParameter'],
    ['Action=DescribeVpcs&VpcId=vpc-1', 'UnknownParameter'],
    ['Action=DescribeVpcs&VpcId.first=vpc-1', 'UnknownParameter'],
    [`Action=DescribeVpcs&${'Filter.1.'.repeat(5_000)}Name=a`, 'UnknownParameter'],
    ['Action=DescribeVpcs&Filter.1.Value.1=a', 'MissingParameter'],
    ['Action=DescribeVpcs&MaxResults=many', 'InvalidParameterValue'],
    ['Action=DescribeVpcs&DryRun=yes', 'InvalidParameterValue'],
    ['Action=DescribeVpcs&DryRun=true&DryRun=false', 'MalformedQueryString'],
    ['Action=DescribeVpcs&VpcId.7=vpc-1', 'InvalidVpcID.NotFound'],
    ['Action=constructor', 'InvalidAction'],
    ['Action=CreateVpc', 'MissingParameter'],
  ])('refuses request %#', async (form, code) => {
    expect(await post(`Version=2016-11-15&${form}`)).toMatch(
      new RegExp(`^400 .*\\n<Response><Errors><Error><Code>${code}</Code>`),
    );
  });

  test('keeps names and tags as text', async () => {
    const hostile = '</value><item>&amp; "\' ]]> \r\n é 🔑';
    const VpcId = await ec2.create('Vpc', {
      CidrBlock: '10.0.0.0/16',
      ...tagged('vpc', { [hostile]: hostile }),
    });
    expect(await ec2.list('Vpcs')).toMatchObject([{ Tags: [{ Key: hostile, Value: hostile }] }]);
    await newGroup(VpcId, 'a&lt;b');
    expect(pick(await ec2.list('SecurityGroups'), 'GroupName')).toEqual(['a&lt;b', 'default']);
    await expect(ec2.call('DeleteVpc', { VpcId: '<b>' })).rejects.toThrow('Invalid id: "<b>"');
  });

  test('changes nothing in a dry run', async () => {
    const call = ec2.call('CreateVpc', { CidrBlock: '10.0.0.0/16', DryRun: true });
    await expect(call).rejects.toMatchObject({
      status: 412,
      message: expect.stringMatching(/^DryRunOperation/) as string,
    });
    expect(await ec2.count()).toEqual({});
  });

  test('creates once per client token', async () => {
    const {
      SubnetIds: [SubnetId],
    } = await ec2.createNetwork('a');
    const params = { SubnetId, ClientToken: 'once' };
    expect(await ec2.create('NetworkInterface', params)).toBe(
      await ec2.create('NetworkInterface', params),
    );
    const other = { ...params, Description: 'another' };
    expect(await ec2.code('CreateNetworkInterface', other)).toBe('IdempotentParameterMismatch');
  });

  test('writes audit records', async () => {
    const { VpcId } = await ec2.createNetwork('a');
    const lines = (await account.daemon.auditLog()).split('\n');
    const record = lines.find((line) => line.includes('"CreateSubnet"') && line.includes(VpcId));
    expect(JSON.parse(record ?? '')).toMatchObject({
      eventSource: 'ec2.amazonaws.com',
      awsRegion: ec2.region,
      requestParameters: { vpcId: VpcId, cidrBlock: '10.42.0.0/28' },
      responseElements: { subnet: { vpcId: VpcId } },
      resources: [{ ARN: expect.stringContaining(`:vpc/${VpcId}`) as string }],
    });
  });
});

test("IAM policies decide, with EC2's resources and condition keys", async () => {
  const team = { StringEquals: { 'aws:RequestTag/team': 'red' } };
  const Statement = [
    { Action: 'ec2:CreateVpc', Resource: `arn:aws:ec2:${ec2.region}:*:vpc/*`, Condition: team },
    {
      Action: 'ec2:CreateTags',
      Resource: '*',
      Condition: { StringEquals: { 'ec2:CreateAction': 'CreateVpc' } },
    },
    { Action: 'ec2:CreateSubnet', Resource: 'arn:aws:ec2:*:*:subnet/*' },
    {
      Action: ['ec2:CreateSubnet', 'ec2:DeleteVpc'],
      Resource: '*',
      Condition: { StringEquals: { 'ec2:ResourceTag/team': 'red' } },
    },
  ].map((one) => ({ Effect: 'Allow', ...one }));
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement });
  await query(account.url, 'iam', 'CreateUser', { UserName: 'alice' });
  await query(account.url, 'iam', 'PutUserPolicy', {
    UserName: 'alice',
    PolicyName: 'red',
    PolicyDocument,
  });
  const key = await query(account.url, 'iam', 'CreateAccessKey', { UserName: 'alice' });
  const alice = {
    accessKeyId: key.one('AccessKeyId'),
    secretAccessKey: key.one('SecretAccessKey'),
  };
  const block = { CidrBlock: '10.0.0.0/16' };
  const theirs = await ec2.create('Vpc', block);
  const { Vpc } = await ec2.call(
    'CreateVpc',
    { ...block, ...tagged('vpc', { team: 'red' }) },
    alice,
  );
  const { VpcId } = Vpc as Ec2Answer;
  await ec2.call('CreateSubnet', { VpcId, CidrBlock: '10.0.0.0/24' }, alice);
  for (const [action, params] of [
    ['DescribeVpcs', {}],
    ['CreateVpc', { ...block, DryRun: true }],
    ['CreateSubnet', { VpcId: theirs, CidrBlock: '10.0.0.0/24' }],
    ['CreateSubnet', { VpcId, CidrBlock: '10.0.1.0/24', ...tagged('subnet', { a: 'b' }) }],
    ['CreateTags', { Resources: [theirs], Tags: [{ Key: 'team', Value: 'red' }] }],
    ['DeleteVpc', { VpcId: theirs }],
  ] as const) {
    expect(await ec2.code(action, params, alice), action).toBe('UnauthorizedOperation');
  }
});

test('regions have zones, and their networks are apart', async () => {
  const { VpcId } = await ec2.createNetwork('');
  ec2.region = 'ap-southeast-2';
  expect(await ec2.code('DeleteVpc', { VpcId })).toBe('InvalidVpcID.NotFound');
  const zones = await ec2.list('AvailabilityZones', {
    state: ['available'],
    'opt-in-status': ['opt-in-not-required'],
  });
  expect(pick(zones, 'ZoneName')).toEqual([
    'ap-southeast-2a',
    'ap-southeast-2b',
    'ap-southeast-2c',
  ]);
  expect(zones[1]).toMatchObject({ ZoneId: 'apse2-az2', State: 'available' });
  expect(pick(await ec2.list('Regions', { 'region-name': ['us-east-?'] }), 'RegionName')).toEqual([
    'us-east-1',
    'us-east-2',
  ]);
  await expectCodes([
    ['DescribeAvailabilityZones', { ZoneNames: ['ap-southeast-2z'] }, 'InvalidParameterValue'],
  ]);
});

describe('lists', () => {
  test('are filtered by all filters, and by any value of each', async () => {
    const {
      VpcId,
      SubnetIds: [a = '', b = '', c = ''],
    } = await ec2.createNetwork('abc');
    await ec2.call('CreateTags', {
      Resources: [a, b],
      Tags: [{ Key: 'Tier', Value: 'private' }, { Key: 'x' }],
    });
    await ec2.call('CreateTags', { Resources: [b], Tags: [{ Key: 'Tier', Value: 'pri*' }] });
    const find = async (filters: Record<string, string[]>): Promise<unknown[]> =>
      pick(await ec2.list('Subnets', filters), 'SubnetId');
    expect(await find({ 'tag:Tier': ['pri*'] })).toEqual([a, b].sort());
    expect(await find({ 'tag:Tier': ['pri\\*'] })).toEqual([b]);
    expect(await find({ 'tag:tier': ['*'] })).toEqual([]);
    expect(await find({ 'outpost-arn': ['*'] })).toEqual([]);
    expect(await find({ 'vpc-id': [VpcId], 'availability-zone': ['*a', '*c'] })).toEqual(
      [a, c].sort(),
    );
    await ec2.call('DeleteTags', {
      Resources: [a, b],
      Tags: [{ Key: 'Tier', Value: 'private' }, { Key: 'x' }],
    });
    expect(await ec2.list('Tags')).toEqual([
      { ResourceId: b, ResourceType: 'subnet', Key: 'Tier', Value: 'pri*' },
    ]);
    const many = Array.from({ length: 201 }, (_, at) => String(at));
    await expectCodes([
      [
        'DescribeSubnets',
        { Filters: [{ Name: 'colour', Values: ['red'] }] },
        'InvalidParameterValue',
      ],
      ['DescribeSubnets', { Filters: [{ Name: 'state', Values: many }] }, 'FilterLimitExceeded'],
      [
        'CreateTags',
        { Resources: [a], Tags: many.slice(0, 51).map((Key) => ({ Key })) },
        'TagLimitExceeded',
      ],
      ['CreateTags', { Resources: [a], Tags: [{ Key: 'aws:x' }] }, 'InvalidParameterValue'],
      ['CreateTags', { Resources: [c, 'i-0123abcd'], Tags: [{ Key: 'x' }] }, 'InvalidID'],
      ['CreateRouteTable', { VpcId, ...tagged('vpc', { a: 'b' }) }, 'InvalidParameterValue'],
    ]);
    expect(await find({ 'tag-key': ['x'] })).toEqual([]);
  });

  test('come in pages, even if the last item of a page is deleted', async () => {
    const { SubnetIds } = await ec2.createNetwork('abcabca');
    const first = await ec2.call('DescribeSubnets', { MaxResults: 5 });
    const page = pick(first['Subnets'] as Ec2Answer[], 'SubnetId');
    await ec2.call('DeleteSubnet', { SubnetId: page.at(-1) });
    const second = await ec2.call('DescribeSubnets', {
      MaxResults: 5,
      NextToken: first['NextToken'],
    });
    expect([...page, ...pick(second['Subnets'] as Ec2Answer[], 'SubnetId')]).toEqual(
      SubnetIds.toSorted(),
    );
    expect([page.length, second['NextToken']]).toEqual([5, undefined]);
    await expectCodes([
      ['DescribeSubnets', { NextToken: 'nonsense' }, 'InvalidPaginationToken'],
      ['DescribeSubnets', { MaxResults: 4 }, 'InvalidParameterValue'],
      ['DescribeSubnets', { MaxResults: 5, SubnetIds: [page[0]] }, 'InvalidParameterCombination'],
    ]);
  });
});

test('a snapshot restores the networks, except those that clusters use', async () => {
  needsOneMachine(NO_SNAPSHOTS);
  const operate = callOperator.bind(undefined, account.daemon.home);
  const [deleted, used] = [await ec2.createNetwork(), await ec2.createNetwork()];
  const { id } = await callOperator(account.daemon.home, 'SnapshotTake');
  for (const SubnetId of deleted.SubnetIds) await ec2.call('DeleteSubnet', { SubnetId });
  const [, usedAndNew] = [await ec2.createNetwork(), await ec2.createNetwork()];
  const later = await ec2.create('Subnet', { VpcId: used.VpcId, CidrBlock: '10.42.9.0/24' });
  const client = account.client;
  account.client = account.in(ec2.region);
  await account.create({ SubnetIds: [later] });
  const { ClusterId } = await account.create({ SubnetIds: usedAndNew.SubnetIds });
  await operate('SnapshotRestore', { id });
  expect(pick(await ec2.list('Subnets'), 'SubnetId')).toEqual(
    [...deleted.SubnetIds, ...used.SubnetIds, later, ...usedAndNew.SubnetIds].sort(),
  );
  expect(await ec2.count()).toMatchObject({ Vpcs: 3, SecurityGroups: 5 });

  // the group of a cluster that was deleted since the snapshot does not come back
  const second = await callOperator(account.daemon.home, 'SnapshotTake');
  await account.delete(ClusterId);
  expect(await ec2.count()).toMatchObject({ Vpcs: 3, SecurityGroups: 4 });
  await operate('SnapshotRestore', { id: second.id });
  expect(await ec2.count()).toMatchObject({ Vpcs: 3, SecurityGroups: 4 });
  account.client.destroy();
  account.client = client;
});

test('a daemon that is killed among CreateCluster or DeleteCluster calls leaves no group behind', async () => {
  ec2.region = REGION;
  const { SubnetIds } = await ec2.createNetwork();
  /** Kills the daemon as the first call returns, while it works on the others. */
  async function killAmong(calls: Promise<unknown>[]): Promise<(string | undefined)[]> {
    const ended = Promise.allSettled(calls);
    await Promise.race(calls);
    await account.daemon.kill();
    await ended;
    await account.up();
    const clusters = (await account.clusters()).filter(({ State }) => State !== 'DELETED');
    const groups = await ec2.list('SecurityGroups', { 'group-name': ['cloudhsm-*'] });
    expect(pick(groups, 'GroupId')).toEqual(clusters.map((one) => one.SecurityGroup ?? '').sort());
    return clusters.map(({ ClusterId }) => ClusterId);
  }
  await account.create({ SubnetIds });
  const ids = await killAmong([1, 2, 3].map(() => account.create({ SubnetIds })));
  expect(ids.length).toBeGreaterThan(1);
  const left = await killAmong(ids.map((id) => account.delete(id)));
  expect(left.length).toBeLessThan(ids.length);
});
