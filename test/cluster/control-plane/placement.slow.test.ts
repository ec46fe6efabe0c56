// @module-tag python
// @module-tag long
import {
  CreateClusterCommand,
  CreateHsmCommand,
  DescribeBackupsCommand,
} from '@aws-sdk/client-cloudhsm-v2';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { REGION, type CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { Ec2Client } from '../../support/aws/ec2-client.js';
import { needsOneMachine, NO_FAULTS } from '../../support/machines/follower.js';
import { KeyStoreScene } from '../../support/kms/key-store-scene.js';
import { sample } from '../../support/sample.js';
import { step } from '../../support/step.js';

let scene: KeyStoreScene;
let account: CloudHsmAccount;
let ec2: Ec2Client;
let VpcId: string;
/** in the zones a, b and c; the last one has no HSM, and one test deletes it */
let SubnetIds: string[];
let GroupId: string;

beforeAll(async () => {
  ec2 = new Ec2Client(() => account.url);
  scene = await KeyStoreScene.open({ faults: true }, async (opened) => {
    account = opened;
    ({ VpcId, SubnetIds } = await ec2.createNetwork('abc'));
    return SubnetIds;
  });
  GroupId = (await account.cluster(scene.cluster)).SecurityGroup ?? '';
}, 120_000);
afterAll(async () => {
  ec2[Symbol.dispose]();
  await scene[Symbol.asyncDispose]();
});

/** Checks that the HSMs and the interfaces correspond one to one. */
async function expectInterfaces(count: number): Promise<void> {
  const hsms = await account.active(scene.cluster, count);
  const interfaces = await ec2.list('NetworkInterfaces', { 'group-id': [GroupId] });
  expect(
    interfaces.map((one) =>
      [one['NetworkInterfaceId'], one['PrivateIpAddress'], one['SubnetId']].join(),
    ),
  ).toEqual(hsms.map(({ EniId, EniIp, SubnetId }) => [EniId, EniIp, SubnetId].join()).sort());
}

describe('a cluster in the subnets of EC2', () => {
  test('takes its VPC and zones from them, and has a security group', async () => {
    const cluster = await account.cluster(scene.cluster);
    const [a, b, c] = SubnetIds;
    const SubnetMapping = { [`${REGION}a`]: a, [`${REGION}b`]: b, [`${REGION}c`]: c };
    expect(cluster).toMatchObject({ VpcId, SubnetMapping });
    const rules = [
      { IpProtocol: 'tcp', FromPort: 2223, ToPort: 2225, UserIdGroupPairs: [{ GroupId }] },
    ];
    expect(
      await ec2.list('SecurityGroups', { 'group-name': [`cloudhsm-${scene.cluster}-sg`] }),
    ).toMatchObject([{ GroupId, VpcId, IpPermissions: rules, IpPermissionsEgress: rules }]);
    await expectInterfaces(2);
    for (const { EniIp } of cluster.Hsms ?? []) expect(EniIp).toMatch(/^10\.42\.[01]\./);
  });

  test('keeps what it uses from being deleted', async () => {
    const [{ NetworkInterfaceId } = {}] = await ec2.list('NetworkInterfaces', {
      'group-id': [GroupId],
    });
    expect(await ec2.code('DeleteSubnet', { SubnetId: SubnetIds[0] })).toBe('DependencyViolation');
    expect(await ec2.code('DeleteSecurityGroup', { GroupId })).toBe('DependencyViolation');
    expect(await ec2.code('DeleteNetworkInterface', { NetworkInterfaceId })).toBe(
      'InvalidNetworkInterface.InUse',
    );
  });

  test('cannot have unsuitable subnets or addresses', async () => {
    const [a = ''] = SubnetIds;
    const twin = await ec2.create('Subnet', {
      VpcId,
      CidrBlock: '10.42.9.0/24',
      AvailabilityZone: `${REGION}a`,
    });
    const other = await ec2.createNetwork('b');
    const before = await ec2.count();
    const refusal = (message: RegExp): object => ({
      name: 'CloudHsmInvalidRequestException',
      message: expect.stringMatching(message) as string,
    });
    for (const [wanted, message] of [
      [{ SubnetIds: [a, twin] }, /only one per zone/],
      [{ SubnetIds: [a, ...other.SubnetIds] }, /must be in the same VPC/],
      [{ SubnetIds: [a], NetworkType: 'DUALSTACK' }, /IPv6/],
    ] as [object, RegExp][]) {
      await expect(account.create(wanted)).rejects.toMatchObject(refusal(message));
    }
    await expect(account.create({ SubnetIds: [a, 'subnet-0123abcd'] })).rejects.toMatchObject({
      name: 'CloudHsmResourceNotFoundException',
      message: "The subnet ID 'subnet-0123abcd' does not exist",
    });
    for (const IpAddress of ['10.42.1.5', '10.42.0.1', '127.0.0.9']) {
      await expect(account.createHsm(scene.cluster, { IpAddress })).rejects.toMatchObject(
        refusal(/outside the usable range/),
      );
    }
    expect(await ec2.count()).toEqual(before);
  });

  test('cannot be in a subnet of another region, or in a deleted one', async () => {
    const { SubnetIds: own } = await ec2.createNetwork('a');
    const refusal = {
      name: 'CloudHsmResourceNotFoundException',
      message: `The subnet ID '${own[0]}' does not exist`,
    };
    const command = new CreateClusterCommand({
      HsmType: 'hsm2m.medium',
      Mode: 'FIPS',
      SubnetIds: own,
    });
    await expect(account.in('eu-west-1').send(command)).rejects.toMatchObject(refusal);
    await ec2.code('DeleteSubnet', { SubnetId: own[0] });
    await expect(account.client.send(command)).rejects.toMatchObject(refusal);
  });

  test('gives concurrent new HSMs different addresses, until the subnet is full', async () => {
    const filler = { SubnetId: SubnetIds[0], SecondaryPrivateIpAddressCount: 7 };
    const NetworkInterfaceId = await ec2.create('NetworkInterface', filler);
    const results = await Promise.allSettled([1, 2, 3].map(() => account.createHsm(scene.cluster)));
    const hsms = results.flatMap((one) => (one.status === 'fulfilled' ? one.value : []));
    expect(new Set(hsms.map(({ EniIp }) => EniIp)).size).toBe(2);
    expect(results.find(({ status }) => status === 'rejected')).toMatchObject({
      reason: { message: expect.stringMatching(/not have enough free addresses/) as string },
    });
    await expectInterfaces(4);
    for (const { EniIp } of hsms) await account.deleteHsm(scene.cluster, { EniIp });
    await expectInterfaces(2);
    await ec2.call('DeleteNetworkInterface', { NetworkInterfaceId });
  });

  test('passes an interface on to the replacement of an HSM', async () => {
    const [old] = await account.active(scene.cluster, 2);
    const { privateIp } = await scene.operate('HsmWipe', { id: old?.HsmId });
    expect(privateIp).toBe(old?.EniIp);
    await expectInterfaces(2);
  });
});

test("a key store depends on its cluster's network", async () => {
  let store: string;
  const rule = (): object => ({
    GroupId,
    IpPermissions: [
      { IpProtocol: 'tcp', FromPort: 2223, ToPort: 2225, UserIdGroupPairs: [{ GroupId }] },
    ],
  });

  await step("needs the rules of the cluster's group in both directions", async () => {
    const invalid = {
      name: 'CloudHsmClusterInvalidConfigurationException',
      message: expect.stringContaining(GroupId) as string,
    };
    await ec2.call('RevokeSecurityGroupIngress', rule());
    await expect(scene.create()).rejects.toMatchObject(invalid);
    await ec2.call('AuthorizeSecurityGroupIngress', rule());
    store = await scene.create();
    await ec2.call('RevokeSecurityGroupEgress', rule());
    await expect(scene.connect(store)).rejects.toMatchObject(invalid);
    await ec2.call('AuthorizeSecurityGroupEgress', rule());
  });

  await step('needs a free address in each subnet', async () => {
    const filler = { SubnetId: SubnetIds[2], SecondaryPrivateIpAddressCount: 10 };
    const NetworkInterfaceId = await ec2.create('NetworkInterface', filler);
    expect(await scene.connect(store)).toBe('FAILED INSUFFICIENT_FREE_ADDRESSES_IN_SUBNET');
    await ec2.call('DeleteNetworkInterface', { NetworkInterfaceId });
    await scene.disconnect(store);
    expect(await scene.connect(store)).toBe('CONNECTED');
  });

  await step('works while an HSM is killed', async () => {
    const ciphertext = await scene.encrypt((await scene.createKey(store)).KeyId);
    const [{ HsmId: id } = { HsmId: '' }] = await account.active(scene.cluster, 2);
    await scene.operate('HsmKill', { id });
    expect(await scene.decrypt(ciphertext)).toBe('dear bob');
    await scene.operate('HsmStart', { id });
    await expectInterfaces(2);
  });

  await step('needs every subnet, even one without an HSM', async () => {
    await scene.disconnect(store);
    await ec2.call('DeleteSubnet', { SubnetId: SubnetIds[2] });
    expect(await scene.connect(store)).toBe('FAILED SUBNET_NOT_FOUND');
    const create = new CreateHsmCommand({
      ClusterId: scene.cluster,
      AvailabilityZone: `${REGION}c`,
    });
    await expect(account.client.send(create)).rejects.toThrow(/does not exist/);
  });
});

describe('a daemon that is killed leaves no interface behind', () => {
  async function killAt(operation: string, work: () => Promise<unknown>): Promise<void> {
    const rule = { operation, when: 'after', nth: 1, times: 1, action: { do: 'crash' } };
    await scene.operate('FaultAdd', { cluster: scene.cluster, hsm: 'daemon', rule });
    await work().catch(() => undefined);
    await expect
      .poll(
        () =>
          account.clusters().then(
            () => 'up',
            () => 'down',
          ),
        { timeout: 40_000 },
      )
      .toBe('down');
    await account.daemon.kill();
    await account.up({ faults: true });
    scene.connectClient();
  }
  // the other HSM in this zone has an address in the upper half
  const IpAddress = '10.42.0.4';

  test.each(
    sample(
      [
        ['member.committed', 'leave.proved'],
        ['member.adopted', 'member.committed'],
        ['rise.entered', 'member.adopted'],
        ['catch-up.copied', 'member.erased'],
      ],
      2,
    ),
  )('at %s of CreateHsm and %s of DeleteHsm', { timeout: 120_000 }, async (creating, deleting) => {
    needsOneMachine(NO_FAULTS);
    await killAt(creating, () => account.createHsm(scene.cluster, { IpAddress }));
    await expectInterfaces(3);
    await killAt(deleting, () => account.deleteHsm(scene.cluster, { EniIp: IpAddress }));
    await expectInterfaces(2);
  });
});

test('a backup is restored into other subnets, and deleted clusters leave their VPCs', async () => {
  const BackupId = await eventually(async () => {
    const { Backups = [] } = await account.client.send(new DescribeBackupsCommand({}));
    return Backups.find(({ BackupState }) => BackupState === 'READY')?.BackupId;
  }, 'there is a backup');
  const network = await ec2.createNetwork('a');
  const { ClusterId, SecurityGroup } = await account.create({
    SubnetIds: network.SubnetIds,
    SourceBackupId: BackupId,
  });
  const { HsmId } = await account.createHsm(ClusterId);
  await account.active(ClusterId, 1);
  const inVpc = { 'vpc-id': [network.VpcId] };
  expect(await ec2.list('NetworkInterfaces', inVpc)).toMatchObject([
    { Groups: [{ GroupId: SecurityGroup }] },
  ]);
  await account.deleteHsm(ClusterId, { HsmId });
  await account.active(ClusterId, 0);
  await account.delete(ClusterId);
  await ec2.call('DeleteSubnet', { SubnetId: network.SubnetIds[0] });
  await ec2.call('DeleteVpc', { VpcId: network.VpcId });
});

test('a group that is still in use outlives its cluster as an ordinary one', async () => {
  const { SubnetIds: subnets } = await ec2.createNetwork('a');
  const { ClusterId, SecurityGroup: id } = await account.create({ SubnetIds: subnets });
  const NetworkInterfaceId = await ec2.create('NetworkInterface', {
    SubnetId: subnets[0],
    Groups: [id],
  });
  await account.delete(ClusterId);
  await ec2.call('DeleteNetworkInterface', { NetworkInterfaceId });
  await ec2.call('DeleteSecurityGroup', { GroupId: id });
});

test('hsm1.medium is refused as on AWS, and the audit log names the setting', async () => {
  await expect(account.create({ HsmType: 'hsm1.medium' })).rejects.toThrow(
    /^Provided HsmType is not supported\.$/,
  );
  expect(await account.daemon.auditLog()).toMatch(/"reason":"[^"]*allowHsm1/);
});
