// @module-tag python
import { CloudHSMV2, paginateDescribeBackups } from '@aws-sdk/client-cloudhsm-v2';
import { KMS } from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CloudHsmAccount, REGION } from '../../support/aws/cloudhsm-account.js';
import { Ec2Client } from '../../support/aws/ec2-client.js';
import { SINGLE_ATTEMPT } from '../../support/aws/single-attempt.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const REMOTE_REGION = 'eu-west-1';
const password = 'changeme-please';

let account: CloudHsmAccount;
let cloudHsm: CloudHSMV2;
let remote: CloudHSMV2;
let kms: KMS;

beforeAll(async () => {
  account = await CloudHsmAccount.open({ requireWaits: true, settings: { allowHsm1: true } });
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const options = { endpoint: account.url, region: REGION, credentials, ...SINGLE_ATTEMPT };
  cloudHsm = new CloudHSMV2(options);
  remote = new CloudHSMV2({ ...options, region: REMOTE_REGION });
  kms = new KMS(options);
});
afterAll(async () => {
  for (const client of [cloudHsm, remote, kms]) client?.destroy();
  await account?.[Symbol.asyncDispose]();
});

function shell(command: string): Promise<string> {
  const env = { ...withoutNpm(), KEYSPAN_HOME: account.daemon.home.root };
  return outputIn(temporaryDirectory(), ['bash', '-ec', command], env);
}

async function readState(id: string, filters = {}): Promise<string | undefined> {
  const Filters = { clusterIds: [id], ...filters };
  return (await cloudHsm.describeClusters({ Filters })).Clusters?.[0]?.State;
}

const twice = async <T>(read: () => Promise<T>): Promise<T[]> => [await read(), await read()];

/** The work that follows a step may outlast the first retry. */
async function expectRetryToSucceed<T>(request: () => Promise<T>, refusal: RegExp): Promise<T> {
  await expect(request()).rejects.toThrow(refusal);
  return await eventually(() => request().catch(() => undefined), 'a retry succeeds');
}

test('only reads that ask about a cluster count, and one is not a wait', async () => {
  const { ClusterId: id = '' } = await account.create();
  await twice(() => readState('cluster-aaaaaaaaaaa'));
  await shell(`keyspan status; keyspan cluster review ${id} || true`);
  expect(await readState(id)).toBe('CREATE_IN_PROGRESS');
  await expect(account.createHsm(id)).rejects.toThrow(/CREATE_IN_PROGRESS/);
  expect(await readState(id)).toBe('UNINITIALIZED');

  await account.delete(id);
  expect(await twice(() => readState(id, { states: ['DELETED'] }))).toEqual([undefined, 'DELETED']);
});

test("only DescribeClusters shows a new cluster's security group and a new HSM's interface", async () => {
  const cluster = await account.create();
  const { ClusterId: id = '' } = cluster;
  expect(cluster).not.toHaveProperty('SecurityGroup');
  await twice(() => readState(id));
  const fields = Object.keys(await account.createHsm(id));
  expect(fields.filter((field) => field.startsWith('Eni'))).toEqual([]);
  const { Clusters } = await cloudHsm.describeClusters({ Filters: { clusterIds: [id] } });
  const known = expect.any(String) as string;
  expect(Clusters).toMatchObject([
    { SecurityGroup: known, Hsms: [{ EniId: known, EniIp: known }] },
  ]);
});

test("a step ends after AWS's duration, even if nobody asks", async () => {
  const { ClusterId: id = '' } = await account.create();
  await shell('keyspan clock advance 2m');
  expect(await readState(id)).toBe('UNINITIALIZED');
});

test('a teardown can wait by retrying', async () => {
  using ec2 = new Ec2Client(() => account.url);
  const { VpcId, SubnetIds } = await ec2.createNetwork('a');
  const { ClusterId: id } = await account.create({ SubnetIds });
  const { HsmId } = await expectRetryToSucceed(() => account.createHsm(id), /CREATE_IN_PROGRESS/);
  await account.claimable(id);
  await account.deleteHsm(id, { HsmId });
  await expectRetryToSucceed(() => account.delete(id), /still contains HSMs/);
  await ec2.call('DeleteSubnet', { SubnetId: SubnetIds[0] });
  const codes = await twice(() => ec2.code('DeleteVpc', { VpcId }));
  expect(codes).toEqual(['DependencyViolation', 'no error']);
});

test("Keyspan's commands do their own waiting", async () => {
  const id = (await shell('keyspan cluster create --initialize --hsms 1 2> /dev/null')).trim();
  expect(await readState(id)).toBe('ACTIVE');
  await shell(`keyspan cluster delete ${id} --yes`);
  expect(await readState(id)).toBe('DELETED');
});

test("each slow step of a cluster's life needs a wait", async () => {
  const { home } = account.daemon;
  const { ClusterId: cluster = '' } = await account.create({ HsmType: 'hsm1.medium' });
  const readStates = () => twice(() => readState(cluster));
  const createUser = async (username: string) => {
    const admin = { cluster, username: 'admin', role: 'admin', password } as const;
    const { session } = await callOperator(home, 'UserLogin', admin);
    const user = { username, role: 'crypto-user', password } as const;
    return await callOperator(home, 'UserCreate', { session, ...user });
  };
  let TrustAnchorCertificate = '';

  await step('creating, initializing and activating', async () => {
    expect(await readStates()).toEqual(['CREATE_IN_PROGRESS', 'UNINITIALIZED']);
    await account.createHsm(cluster);
    const sign = () => callOperator(home, 'SignClusterCsr', { cluster }).catch(() => undefined);
    await eventually(sign, 'the HSM has made its CSR');
    expect((await account.cluster(cluster)).Certificates).toEqual({});
    TrustAnchorCertificate = await account.initialize(cluster);
    expect(await readState(cluster)).toBe('INITIALIZE_IN_PROGRESS');
    await expect(account.activate(cluster, password)).rejects.toThrow(/not initialized yet/);
    await account.activate(cluster, password);
    expect(await readStates()).toEqual(['INITIALIZED', 'ACTIVE']);
  });

  await step('a backup and its copies', async () => {
    const { id: BackupId } = await eventually(async () => {
      const { backups } = await callOperator(home, 'BackupList');
      return backups.find((backup) => backup.cluster === cluster);
    }, 'the activation is followed by a backup');
    await shell(`keyspan cluster review ${cluster} || true`);
    const Filters = { backupIds: [BackupId], states: ['READY'] };
    expect((await cloudHsm.describeBackups({ Filters })).Backups).toEqual([]);
    const copy = () => cloudHsm.copyBackupToRegion({ BackupId, DestinationRegion: REMOTE_REGION });
    await expectRetryToSucceed(copy, /CREATE_IN_PROGRESS/);
    await copy();
    const countReadyCopies = async (): Promise<number> => {
      let count = 0;
      for await (const page of paginateDescribeBackups({ client: remote, pageSize: 1 }, {})) {
        if (page.Backups?.[0]?.BackupState === 'READY') count += 1;
      }
      return count;
    };
    expect(await twice(countReadyCopies)).toEqual([0, 2]);
  });

  await step('a migration, with a retried write', async () => {
    await cloudHsm.modifyCluster({ ClusterId: cluster, HsmType: 'hsm2m.medium' });
    await expectRetryToSucceed(() => createUser('kmsuser'), /limited-write/);
    const migrated = { State: 'ACTIVE', Hsms: [{ HsmType: 'hsm2m.medium' }] };
    expect(await account.cluster(cluster)).toMatchObject(migrated);
  });

  await step('a key store', async () => {
    await account.createHsm(cluster, { AvailabilityZone: `${REGION}b` });
    const createStore = () =>
      kms.createCustomKeyStore({
        CustomKeyStoreName: 'ours',
        CloudHsmClusterId: cluster,
        TrustAnchorCertificate,
        KeyStorePassword: password,
      });
    const { CustomKeyStoreId } = await expectRetryToSucceed(createStore, /HSMs/);
    const readConnection = async () =>
      (await kms.describeCustomKeyStores({})).CustomKeyStores?.[0]?.ConnectionState;
    await kms.connectCustomKeyStore({ CustomKeyStoreId });
    const createKey = () => kms.createKey({ CustomKeyStoreId, Origin: 'AWS_CLOUDHSM' });
    const { KeyMetadata } = await expectRetryToSucceed(createKey, /is CONNECTING/);

    await kms.disconnectCustomKeyStore({ CustomKeyStoreId });
    await shell(`keyspan cluster review ${cluster} || true`);
    expect(await twice(readConnection)).toEqual(['DISCONNECTING', 'DISCONNECTED']);

    await kms.connectCustomKeyStore({ CustomKeyStoreId });
    const encrypt = () => kms.encrypt({ KeyId: KeyMetadata?.KeyId, Plaintext: Buffer.from('a') });
    await expectRetryToSucceed(encrypt, /unavailable/i);
    await shell('keyspan key-store disconnect ours');
    expect(await readConnection()).toBe('DISCONNECTED');
  });

  await step('a rollback', async () => {
    await cloudHsm.modifyCluster({ ClusterId: cluster, HsmType: 'hsm1.medium' });
    expect(await readState(cluster)).toBe('ROLLBACK_IN_PROGRESS');
    await eventually(async () => (await readState(cluster)) === 'ACTIVE' || undefined, 'it ends');
  });
});
