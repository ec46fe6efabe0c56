// Brings a real cluster into the state of each rule. The runbook's test shows that all stay silent
// on a sound one.
import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import { query } from '../../support/aws/query-client.js';
import { QuorumClient } from '../../support/cluster/quorum-client.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const password = 'aPassword1';

test('the review finds each mistake in the life of a cluster', MANY_STEPS, async () => {
  await using account = await CloudHsmAccount.open();
  using authorities = new OpensslAuthorities();
  const hsms = new QuorumClient(account.daemon);
  const [home, folder] = [account.daemon.home.root, temporaryDirectory()];
  const run = async (words: string, env = {}): Promise<string> => {
    const { stdout, stderr } = await quickKeyspan(words.split(' '), { home, env });
    return stdout.toString() || stderr;
  };
  const write = (name: string, content: string): string => {
    writeFileSync(join(folder, name), content);
    return join(folder, name);
  };
  const ec2 = async (action: string, params: object, wanted = 'return'): Promise<string> =>
    (await query(account.url, 'ec2', action, params, { region: REGION })).all(wanted)[0] ?? '';
  const VpcId = await ec2('CreateVpc', { CidrBlock: '10.0.0.0/16' }, 'vpcId');
  const SubnetIds = [];
  for (const [at, zone] of ['a', 'b'].entries()) {
    const subnet = { VpcId, CidrBlock: `10.0.${at}.0/24`, AvailabilityZone: REGION + zone };
    SubnetIds.push(await ec2('CreateSubnet', subnet, 'subnetId'));
  }
  const { ClusterId: cluster = '', SecurityGroup: GroupId } = await account.create({ SubnetIds });
  const review = async (words = cluster): Promise<Review> =>
    JSON.parse(await run(`cluster review ${words} --json`));
  const find = async (words?: string) =>
    (await review(words)).findings.map(({ subject }) => subject);
  const logIn = (username: string, role = 'admin', given = password): Promise<string> =>
    hsms.logIn({ cluster, username, role, password: given } as never);
  const listBackups = async () => (await hsms.ask('BackupList')).backups.map(({ id }) => id);
  await account.createHsm(cluster);

  await step('before initialization', async () => {
    const { Certificates } = await account.claimable(cluster);
    const TrustAnchor = authorities.certify('operator', { extensions: CA });
    const SignedCert = authorities.signRequest(Certificates?.ClusterCsr ?? '', 'operator');
    const [ca, signed] = [write('ca', TrustAnchor), write('signed', SignedCert)];
    const [aws, maker] = ['AWS_CloudHSM_Root-G1', 'liquid_security_certificate'].map(
      (name) => `${home}/public/${name}.crt`,
    );
    const name = (...[a, b, c, d]: (string | undefined)[]): string =>
      `${cluster} --aws-root ${a} --manufacturer-root ${b} --signed-cert ${c} --trust-anchor ${d}`;
    expect((await review(`${cluster} --production`)).missing).toHaveLength(2);
    // OpenSSL signs for 30 days by default
    const expiry = "certificate-expiry: The cluster's certificate";
    expect(await find(name(aws, maker, signed, ca))).toEqual([expiry]);
    expect(await find(name(aws, ca, signed, aws))).toEqual([
      "hsm-identity: the manufacturer's",
      'invalid-claim',
      expiry,
    ]);
    const claim = { ClusterId: cluster, SignedCert, TrustAnchor };
    await account.client.send(new sdk.InitializeClusterCommand(claim));
    expect(await find()).toContain('not-activated');
  });

  await step("the tutorial's cluster gets only advice", async () => {
    await account.activate(cluster, password);
    await eventually(
      async () => (await review()).summary['latest backup']?.match(/^backup/) ?? undefined,
      'a backup',
    );
    const { passed, findings } = await review();
    expect(passed).toBe(true);
    expect(findings.map(({ rule }) => rule).join(' ')).toBe(
      'certificate-expiry one-admin mtls-off no-quorum one-zone no-spare-hsm no-remote-backup',
    );
  });

  await step('the network', async () => {
    const ports = { IpProtocol: 'tcp', FromPort: '2000', ToPort: '2223', CidrIp: '0.0.0.0/0' };
    await ec2('AuthorizeSecurityGroupIngress', { GroupId, ...ports });
    const GatewayId = await ec2('CreateInternetGateway', {}, 'internetGatewayId');
    await ec2('AttachInternetGateway', { VpcId, InternetGatewayId: GatewayId });
    const RouteTableId = await ec2('CreateRouteTable', { VpcId }, 'routeTableId');
    await ec2('CreateRoute', { RouteTableId, GatewayId, DestinationCidrBlock: '0.0.0.0/0' });
    await ec2('AssociateRouteTable', { RouteTableId, SubnetId: SubnetIds[1] });
    const found = (await find()).filter((one) => /^(?:open|public)/.test(one));
    expect(found).toEqual(['open-group', `public-subnet: ${REGION}b`]);
    await ec2('DeleteRoute', { RouteTableId, DestinationCidrBlock: '0.0.0.0/0' });
  });

  const [first] = await listBackups();
  await account.createHsm(cluster, { AvailabilityZone: `${REGION}b` });
  const [, second] = await account.active(cluster, 2);
  const session = await logIn('admin');
  const create = (username: string, role = 'crypto-user') =>
    hsms.ask('UserCreate', { session, username, role, password });

  await step('a key store', async () => {
    await create('kmsuser');
    const params = {
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: cluster,
      TrustAnchorCertificate: authorities.openssl('x509', '-in', 'operator.crt'),
      KeyStorePassword: password,
    };
    await hsms.ask('KmsCall', { action: 'CreateCustomKeyStore', params });
    expect((await find()).filter((one) => /^(?:key-store|mtls)/.test(one))).toEqual([]);
    await hsms.ask('UserDelete', { session, username: 'kmsuser', role: 'crypto-user' });
    expect(await find()).toContain('key-store-unfit: kmsuser');
  });

  await step('keys, from a folder', async () => {
    await create('orders');
    const env = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: `orders:${password}` };
    const cli = (words: string) => run(`cloudhsm-cli key ${words} --cluster-id ${cluster}`, env);
    await cli('generate-asymmetric-pair ec --curve secp256r1 --public-label a --private-label b');
    const kek = 'aes --label kek --key-length-bytes 32 --attributes wrap=true decrypt=true';
    const key = JSON.parse(await cli(`generate-symmetric ${kek}`)).data.key['key-reference'];
    await hsms.ask('KeySetAttribute', { session, key, name: 'trusted', value: true });
    const saved = join(folder, 'saved');
    const live = await find(`${cluster} --save ${saved}`);
    expect(await find(saved)).toEqual(live);
    write('saved/keys', await cli('list --verbose'));
    const added = (await find(saved)).filter((subject) => !live.includes(subject));
    expect(added).toEqual(['trusted-key-decrypts: kek', 'key-exportable: b']);
    rmSync(join(saved, readdirSync(saved).find((name) => name.startsWith('users')) ?? ''));
    expect((await review(`${saved} --production`)).missing).toEqual(['user list']);
  });

  await step('an old backup', async () => {
    expect(await run(`backup show ${first}`)).toMatch(/has gained:\n +users: orders\n +keys: 3\n/);
    await hsms.ask('BackupCreate', { cluster });
    const { ClusterId: restored } = await account.create({ SourceBackupId: first, Mode: 'FIPS' });
    expect(await find(restored)).toEqual(['stale-restore', 'no-remote-backup']);
    const { record } = await hsms.ask('OwnRecordRead');
    expect(record.requests.notes.map(({ subject }) => subject)).toEqual([
      'restoring a backup that lacks keys of its cluster',
      'restoring a backup that lacks users of its cluster',
    ]);
  });

  await step('a degraded HSM that misses a user, and a locked user', async () => {
    const id = second?.HsmId;
    await hsms.ask('HsmStop', { id });
    await create('erin');
    expect(await find()).toContain(`hsm-degraded: ${id}`);
    await hsms.ask('HsmStart', { id });
    await account.active(cluster, 2);
    expect(await find()).toContain('inconsistent: the user erin');
    await create('erin');
    for (let i = 0; i < 6; i++) await logIn('orders', 'crypto-user', 'wrong-one').catch(String);
    expect(await find()).toContain('user-locked: orders');
  });

  await step('quorums', async () => {
    await create('carol', 'admin');
    using own = new TokenSigner();
    using carols = new TokenSigner();
    await hsms.register(session, own);
    await hsms.register(await logIn('carol'), carols);
    await hsms.ask('QuorumSetValue', { session, service: 'cluster', value: 2 });
    expect(await find()).toContain('quorum-bypass: cluster');
    await hsms.ask('QuorumSetValue', { session, service: 'quorum', value: 2 });
    expect(await find()).toContain('no-spare-approver');
    await hsms.ask('UserDelete', { session, username: 'carol', role: 'admin' });
    expect(await find()).toContain('too-few-approvers');
  });

  await step('time', async () => {
    const later = new Date(Date.now() + 40 * 86_400_000).toISOString();
    expect(await find(`${cluster} --at ${later}`)).toEqual(
      expect.arrayContaining([
        "certificate-expiry: The cluster's certificate: fault",
        'no-recent-backup',
      ]),
    );
  });
});
