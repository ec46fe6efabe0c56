// In CI, states.slow.test.ts and stores.test.ts cover these rules.
// @module-tag aws-cli
// @module-tag jq
// Follows the remedies for a cluster's network, and for its key store.
// @module-tag long
import { expect, test } from 'vitest';
import { REGION } from '../../support/aws/cloudhsm-account.js';
import { AS_ADMIN, ReviewedCluster } from '../../support/review/reviewed-cluster.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { PASSWORD } from '../../support/review/remedy-script.js';

/** The last step of a replacement compares the clusters. */
const expectOldClusterMayGo = (script: string) => `${script}\n[ "$COMPARISON" = 0 ]`;

test('the network', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  const { group, vpc: VpcId, variables } = cluster;
  const ports = `--group-id ${group} --protocol tcp --port 2223-2225`;
  await cluster.createStore();
  const repair = async (...subjects: string[]) => {
    await cluster.repair(subjects);
    await cluster.expectWorking();
  };

  await step("an open range in the rule that also admits the group's members", async () => {
    const clients = { VpcId, GroupName: 'clients', GroupDescription: 'clients' };
    variables.CLIENT_GROUP = await cluster.ec2('CreateSecurityGroup', clients, 'groupId');
    await cluster.shell(`aws ec2 authorize-security-group-ingress ${ports} --cidr 0.0.0.0/0
      aws ec2 authorize-security-group-ingress --group-id ${group} \
        --ip-permissions 'IpProtocol=-1,Ipv6Ranges=[{CidrIpv6=::/0}]'`);
    await repair('open-group');
  });

  await step('a group without its own rules', async () => {
    await cluster.shell(`aws ec2 revoke-security-group-ingress ${ports} --source-group ${group}
      aws ec2 revoke-security-group-egress ${ports} --source-group ${group}`);
    await repair('key-store-unfit: group');
  });

  await step('public subnets, with a table of their own and with the main table', async () => {
    const GatewayId = await cluster.ec2('CreateInternetGateway', {}, 'internetGatewayId');
    await cluster.ec2('AttachInternetGateway', { VpcId, InternetGatewayId: GatewayId });
    const ofVpc = { 'Filter.1.Name': 'vpc-id', 'Filter.1.Value.1': VpcId };
    const main = await cluster.ec2('DescribeRouteTables', ofVpc, 'routeTableId');
    const own = await cluster.ec2('CreateRouteTable', { VpcId }, 'routeTableId');
    await cluster.ec2('AssociateRouteTable', { RouteTableId: own, SubnetId: variables.SUBNET_B });
    for (const RouteTableId of [main, own]) {
      const route = { RouteTableId, GatewayId, DestinationCidrBlock: '0.0.0.0/0' };
      await cluster.ec2('CreateRoute', route);
    }
    await repair(`public-subnet: ${REGION}a`, `public-subnet: ${REGION}b`);
  });

  await step('a full subnet', async () => {
    const subnet = { SubnetId: variables.SUBNET_A };
    const unused = [];
    const ids = { 'SubnetId.1': subnet.SubnetId };
    const free = await cluster.ec2('DescribeSubnets', ids, 'availableIpAddressCount');
    for (let i = 0; i < Number(free); i++) {
      unused.push(await cluster.ec2('CreateNetworkInterface', subnet, 'networkInterfaceId'));
    }
    // the step says to free two addresses
    await cluster.repair([`key-store-unfit: ${REGION}a is full`], (script) =>
      script.replace(
        /.*UNUSED_INTERFACE.*/,
        `for UNUSED_INTERFACE_A in ${unused[0]} ${unused[1]}; do $&; done`,
      ),
    );
    await cluster.expectWorking();
  });
});

test('kmsuser, and mutual TLS', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  await cluster.createStore();

  await step('a locked kmsuser', async () => {
    await cluster.lock('kmsuser');
    await cluster.repair(['user-locked: kmsuser', 'key-store-unfit: locked']);
    await cluster.expectWorking();
  });

  await step('a password that KMS does not know', async () => {
    await cluster.switchStore('Disconnect');
    await cluster.shell(`${AS_ADMIN} user change-password --username kmsuser --role crypto-user \
      --password another-one`);
    expect(await cluster.switchStore('Connect')).toBe('INVALID_CREDENTIALS');
    await cluster.repair(['key-store-unfit: state']);
    await cluster.expectWorking();
  });

  await step('a new password while the store is connected', async () => {
    await cluster.changeKmsUserPassword('behind-its-back');
    // KMS has to log in again only on an HSM that has restarted
    for (const { HsmId: id } of await cluster.account.active(cluster.id, 2)) {
      await cluster.hsms.ask('HsmStop', { id });
      await cluster.hsms.ask('HsmStart', { id });
      await cluster.account.active(cluster.id, 2);
    }
    await cluster.repair(['key-store-unfit: login']);
    await cluster.expectWorking();
  });

  await step('someone who has logged in as kmsuser, with a new password', async () => {
    await cluster.switchStore('Disconnect');
    await cluster.shell(`${AS_ADMIN} user change-password --username kmsuser --role crypto-user \
      --password yet-another`);
    const session = await cluster.logIn('kmsuser', 'crypto-user', 'yet-another');
    expect(await cluster.switchStore('Connect')).toBe('USER_LOGGED_IN');
    await cluster.hsms.ask('UserLogout', { session });
    await cluster.repair(['key-store-unfit: state']);
    await cluster.expectWorking();
  });

  await step('enforced mutual TLS', async () => {
    await cluster.enforceMtls();
    await cluster.repair(['key-store-unfit: mtls']);
    await cluster.expectWorking();
  });
});

test('a deleted subnet, and a locked kmsuser', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  const { account, id, variables } = cluster;
  await cluster.createStore();
  await cluster.switchStore('Disconnect');
  const [, { HsmId }] = await account.active(id, 2);
  await account.deleteHsm(id, { HsmId });
  await account.active(id, 1);
  await cluster.shell('aws ec2 delete-subnet --subnet-id "$SUBNET_B"');
  const subnet = { VpcId: cluster.vpc, CidrBlock: '10.0.9.0/24', AvailabilityZone: `${REGION}b` };
  variables.SUBNET_B = await cluster.ec2('CreateSubnet', subnet, 'subnetId');
  await cluster.lock('kmsuser');
  await cluster.repair([`key-store-unfit: ${REGION}b`], expectOldClusterMayGo);
  await cluster.expectWorking();
});

test('an old restore whose backups have a quorum takes over the store', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  const { account, id: original, variables } = cluster;
  await cluster.createStore();
  await cluster.createUser('carol', 'admin');
  for (const name of ['admin', 'carol']) await cluster.register(name);
  const session = await cluster.logIn('admin');
  for (const service of ['user', 'quorum']) {
    await cluster.hsms.ask('QuorumSetValue', { session, service, value: 2 });
  }
  const SourceBackupId = await cluster.backUp();
  for (const [at, { HsmId }] of (await account.active(original, 2)).entries()) {
    await account.deleteHsm(original, { HsmId });
    const count = async () => (await account.cluster(original)).Hsms.length;
    await expect.poll(count, { timeout: 60_000 }).toBe(1 - at);
  }
  const SubnetIds = [variables.SUBNET_A, variables.SUBNET_B];
  cluster.id = (await account.create({ SourceBackupId, SubnetIds })).ClusterId;
  await account.createHsm(cluster.id);
  await account.active(cluster.id, 1);
  await cluster.configure();
  await cluster.repair(['key-store-unfit: cluster'], expectOldClusterMayGo);
  await cluster.expectWorking();
});

test('--reset-password changes nothing if managing users needs a quorum', MANY_STEPS, async () => {
  const cluster = await ReviewedCluster.start();
  await cluster.createStore();
  await cluster.createUser('carol', 'admin');
  for (const name of ['admin', 'carol']) await cluster.register(name);
  await cluster.shell(`${AS_ADMIN} quorum token-sign set-quorum-value --service user --value 2
    echo ${PASSWORD} > password`);
  const login = ['--admin-password-file', `${cluster.folder}/password`];
  const connect = (...words: string[]) => cluster.keyspan('key-store', 'connect', 'ours', ...words);
  await expect(connect('--reset-password', ...login)).rejects.toThrow('HsmQuorumRequired');
  expect(await cluster.keyspan('key-store', 'list')).toContain(' CONNECTED');

  const withOldPassword = connect('--password-file', `${cluster.folder}/password`);
  await expect.soft(withOldPassword).rejects.toThrow('KMS replaces the password');
  await expect(connect('--reset-password', ...login)).rejects.toThrow(
    `keyspan cluster review ${cluster.id}`,
  );
});

test('a disconnected store does not pass, because its password may be wrong', async () => {
  const cluster = await ReviewedCluster.start();
  const findRule = async () =>
    (await cluster.review()).rules.find(({ id }) => id === 'key-store-unfit');
  await cluster.createStore();
  expect(await findRule()).toMatchObject({ result: 'passed' });
  await cluster.switchStore('Disconnect');
  expect(await findRule()).toMatchObject({
    result: 'not checked',
    reason: expect.stringContaining('DISCONNECTED'),
  });
});
