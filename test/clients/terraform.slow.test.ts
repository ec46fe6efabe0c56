// In CI, test/aws covers the actions that the provider calls.
// @module-tag python
// @module-tag long
import { DescribeBackupsCommand, type Cluster } from '@aws-sdk/client-cloudhsm-v2';
import {
  DescribeCustomKeyStoresCommand,
  DescribeKeyCommand,
  EncryptCommand,
  KMSClient,
  ListKeysCommand,
} from '@aws-sdk/client-kms';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { KEY_SPECS } from '../../src/protocol/aws/kms-fields.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { CloudHsmAccount, REGION } from '../support/aws/cloudhsm-account.js';
import { Ec2Client } from '../support/aws/ec2-client.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { OfflineShell } from '../support/programs/offline-shell.js';
import { query } from '../support/aws/query-client.js';
import { blocksByHeading, loadRecipes } from '../support/manual/recipes.js';
import { startProvider } from '../support/programs/terraform-provider.js';
import { step } from '../support/step.js';

const PAGE = 'docs/guides/aws-endpoint.md';
const EXAMPLE = 'examples/terraform';
const README = `${EXAMPLE}/README.md`;
const PATIENT = { timeout: 120_000 };
const read = (path: string): string => readFileSync(packageFile(path), 'utf8');
const readConfiguration = (folder: string): string =>
  readdirSync(packageFile(folder))
    .flatMap((name) => (name.endsWith('.tf') ? read(`${folder}/${name}`) : []))
    .join('\n');
const configuration = readConfiguration('test/clients/terraform');

let prefix: string;
beforeAll(() => {
  prefix = condaPackages('terraform', 'terraform-provider-aws=6');
}, INSTALL_TIMEOUT_MS);

function usagesFor(spec: string): string[] {
  if (spec === 'SYMMETRIC_DEFAULT') return ['ENCRYPT_DECRYPT'];
  if (spec.startsWith('HMAC_')) return ['GENERATE_VERIFY_MAC'];
  if (spec.startsWith('RSA_')) return ['ENCRYPT_DECRYPT', 'SIGN_VERIFY'];
  return spec.startsWith('ECC_NIST_P') ? ['KEY_AGREEMENT', 'SIGN_VERIFY'] : ['SIGN_VERIFY'];
}

/** Keyspan has no SM2, and the provider does not know ML-KEM. */
const KEY_KINDS = KEY_SPECS.filter((spec) => !/^(?:SM2|ML_KEM)/.test(spec)).flatMap((spec) =>
  usagesFor(spec).map((usage) => ({ spec, usage })),
);

test('the configurations have exactly the resources and data sources that the manual lists', () => {
  const blocks = (type: string, rows: string): string[] =>
    [...rows.matchAll(/`(\w+)`/g)].map(([, name]) => `${type} "${name}"`);
  const listed = ['docs/reference/services.md', 'docs/reference/vpc.md'].flatMap((page) => {
    const [, resources = '', data = ''] =
      /^\| (?:KMS|VPC) resources ([^]*?)^\| data sources ([^]*?)\n\n/m.exec(read(page)) ?? [];
    return [...blocks('resource', resources), ...blocks('data', data)];
  });
  const used = `${configuration}\n${readConfiguration(EXAMPLE)}`.match(
    /^(?:resource|data) "aws\w+"/gm,
  );
  expect(new Set(used)).toEqual(new Set(listed));
});

/** Checks that no network, key store or principal is left, apart from these roles. */
async function expectNothingLeft(account: CloudHsmAccount, roles: string[]): Promise<void> {
  using ec2 = new Ec2Client(() => account.url);
  expect(await ec2.count()).toEqual({});
  const { CustomKeyStores } = await kmsClient(account).send(new DescribeCustomKeyStoresCommand({}));
  expect(CustomKeyStores).toEqual([]);
  expect((await query(account.url, 'iam', 'ListRoles')).all('RoleName')).toEqual(roles);
  expect((await query(account.url, 'iam', 'ListGroups')).all('GroupName')).toEqual([]);
  expect((await query(account.url, 'iam', 'ListUsers')).all('UserName')).toEqual([]);
}

function kmsClient({ url: endpoint }: CloudHsmAccount): KMSClient {
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const client = new KMSClient({ endpoint, region: REGION, credentials });
  onTestFinished(() => client.destroy());
  return client;
}

async function expectKeysDeleted(client: KMSClient): Promise<void> {
  const { Keys = [] } = await client.send(new ListKeysCommand({}));
  expect(Keys.length).toBeGreaterThan(KEY_KINDS.length);
  for (const { KeyId } of Keys) {
    const { KeyMetadata: key } = await client.send(new DescribeKeyCommand({ KeyId }));
    if (key?.KeyManager === 'CUSTOMER') expect(key.KeyState).toMatch(/^Pending\w*Deletion$/);
  }
}

/** Creates, changes and destroys the KMS, IAM and VPC resources. */
async function runConfiguration(): Promise<void> {
  await using account = await CloudHsmAccount.open({ cluster: true, hsms: 1 });
  const shell = await OfflineShell.open({ prefix, home: account.daemon.home.root });
  const [printed = ''] = blocksByHeading(PAGE, 'hcl').get('Use Terraform') ?? [];
  const provider = printed
    .replaceAll('http://127.0.0.1:4599', account.url)
    .replace('us-east-1', REGION);
  shell.write('main.tf', `${provider}\n${configuration}`);
  shell.write('terraform.tfvars.json', JSON.stringify({ key_kinds: KEY_KINDS }));
  const env = await startProvider(shell, prefix);
  const terraform = (command: string, generation: number): Promise<string> =>
    shell.run(`terraform ${command} -parallelism=100 -var generation=${generation}`, env);

  await shell.run('terraform init', env);
  for (const generation of [1, 2]) {
    await terraform('apply -auto-approve', generation);
    await terraform('plan -detailed-exitcode', generation);
    expect(JSON.parse(await shell.run('terraform output -json read', env))).toEqual({
      letter: `letter ${generation}`,
      multi_region: generation === 2,
      managed_key: expect.stringMatching(/^arn:aws:kms:/) as string,
      public_key: expect.stringMatching(/^-----BEGIN PUBLIC KEY-----/) as string,
    });
    expect(JSON.parse(await shell.run('terraform output -json network', env))).toEqual({
      vpcs: 1,
      groups: 3,
      hostnames: generation === 2,
      blocks: 2,
      subnet: '10.43.0.0/24',
      group: true,
      address: '10.43.0.10',
    });
  }
  await terraform('destroy -auto-approve', 2);
  await expectKeysDeleted(kmsClient(account));
  await expectNothingLeft(account, ['AWSServiceRoleForKeyManagementServiceMultiRegionKeys']);
}

/** Does what the runbook's stage `restore` does. Its HSMs have the other order of zones. */
async function restoreCluster(account: CloudHsmAccount, old: Cluster): Promise<string> {
  const backup = await callOperator(account.daemon.home, 'BackupCreate', {
    cluster: old.ClusterId,
  });
  const { ClusterId = '' } = await account.create({
    SourceBackupId: backup.id,
    SubnetIds: Object.values(old.SubnetMapping ?? {}),
  });
  await expect.poll(() => account.cluster(ClusterId), PATIENT).toMatchObject({ State: 'ACTIVE' });
  for (const [at, zone] of ['b', 'a'].entries()) {
    await account.createHsm(ClusterId, { AvailabilityZone: `${REGION}${zone}` });
    await account.active(ClusterId, at + 1);
  }
  return ClusterId;
}

/** The requests of the runbook's stage `move`. */
const MOVE = `
  store=$(terraform output -raw key_store_id)
  aws kms disconnect-custom-key-store --custom-key-store-id "$store"
  CLOUDHSM_ROLE=admin CLOUDHSM_PIN=admin:only-for-tests-1 cloudhsm-cli user change-password \\
    --username kmsuser --role crypto-user --password after-the-move --cluster-id "$NEW_CLUSTER"
  aws kms update-custom-key-store --custom-key-store-id "$store" \\
    --cloud-hsm-cluster-id "$NEW_CLUSTER" --key-store-password after-the-move
  sh steps.sh connect "$store"`;

async function retireCluster(account: CloudHsmAccount, old: Cluster): Promise<void> {
  for (const { HsmId } of old.Hsms ?? []) await account.deleteHsm(old.ClusterId, { HsmId });
  await account.active(old.ClusterId, 0);
  await account.delete(old.ClusterId);
  await expect.poll(() => account.clusters(), PATIENT).toHaveLength(1);
}

/** Runs the commands of the example's README, with a move of the key store in between. */
async function runExample(): Promise<void> {
  await using account = await CloudHsmAccount.open();
  const shell = await OfflineShell.open({ prefix, home: account.daemon.home.root });
  cpSync(packageFile(EXAMPLE), shell.folder, { recursive: true });
  const recipe = loadRecipes(README);
  const commands = recipe('CloudHSM and a custom key store with Terraform', 1);
  const [setup = '', ...steps] = commands.split('\n');
  // unlike Terraform, the AWS CLI would use the shell's proxy even for loopback addresses
  const env = { ...(await startProvider(shell, prefix, setup)), NO_PROXY: '127.0.0.1' };
  const start = `PATH=${await awsCli()}:$PATH\n${setup}`;
  const run = (script: string, more = {}): Promise<string> =>
    shell.run(`${start}\n${script}`, { ...env, ...more });
  /** Returns the output in one line, because Terraform wraps its errors. */
  const fail = async (script: string): Promise<string> => {
    const { code, stdout } = await shell.start(`${start}\n${script}`, env).ended;
    expect(code, stdout).toBe(1);
    return stdout.replaceAll(/\s+/g, ' ');
  };

  await run(steps.slice(0, -1).join('\n'));
  const [old = {}] = await account.clusters();
  const hsms = old.Hsms?.map(({ State, EniIp }) => `${State} ${EniIp?.slice(0, 7)}`).sort();
  expect([old.State, hsms]).toEqual(['ACTIVE', ['ACTIVE 10.42.0', 'ACTIVE 10.42.1']]);
  expect(await run('terraform output -raw key_store_state')).toBe('CONNECTED');

  shell.write('key.tf', blocksByHeading(README, 'hcl').get('Add a key')?.[0] ?? '');
  await run('terraform apply -auto-approve');
  const kms = kmsClient(account);
  const { Keys: [{ KeyId } = {}] = [] } = await kms.send(new ListKeysCommand({}));
  const NEW_CLUSTER = await restoreCluster(account, old);
  const expectStore = async (KeyState: string): Promise<void> => {
    const { CustomKeyStores } = await kms.send(new DescribeCustomKeyStoresCommand({}));
    expect(CustomKeyStores).toMatchObject([
      { ConnectionState: 'CONNECTED', CloudHsmClusterId: NEW_CLUSTER },
    ]);
    const { KeyMetadata } = await kms.send(new DescribeKeyCommand({ KeyId }));
    expect(KeyMetadata?.KeyState).toBe(KeyState);
    const { Hsms } = await account.cluster(NEW_CLUSTER);
    expect(Hsms).toMatchObject([{ State: 'ACTIVE' }, { State: 'ACTIVE' }]);
  };

  await step('a move leaves the plan empty', async () => {
    await run(`${MOVE}\nterraform plan -detailed-exitcode`, { NEW_CLUSTER });
  });
  await step('Terraform takes over the restored cluster, and leaves the old one', async () => {
    const approval = { TF_CLI_ARGS_apply: '-auto-approve' };
    const output = await run(recipe('After a move'), { NEW_CLUSTER, ...approval });
    expect(output.match(/(?<=# )\S+(?= (?:must be replaced|will be destroyed))/g)).toEqual([
      'terraform_data.activation',
    ]);
    expect((await account.cluster(old.ClusterId)).Hsms).toHaveLength(2);
    await retireCluster(account, old);
    await run('terraform plan -detailed-exitcode');
    expect(await run('terraform output -raw cluster_id')).toBe(NEW_CLUSTER);
  });
  await step('neither apply nor destroy takes the key or its cluster', async () => {
    const replace = 'terraform apply -auto-approve -replace aws_cloudhsm_v2_cluster.this';
    expect(await fail(replace)).toContain(`still uses ${NEW_CLUSTER}`);
    expect(await fail(steps.at(-1) ?? '')).toContain('prevent_destroy');
    await expectStore('Enabled');
    await kms.send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('a') }));
  });
  await step('destroy stops at the key whose deletion it has scheduled', async () => {
    const output = await fail(recipe('Destroy a store that has keys'));
    expect(output).toContain(`${KeyId} (PendingDeletion)`);
    await expectStore('PendingDeletion');
    await run('terraform state show aws_vpc_security_group_ingress_rule.clients');
  });
  await run(recipe('Destroy a store that has keys', 1));
  const roles = [
    'AWSServiceRoleForCloudHSM',
    'AWSServiceRoleForKeyManagementServiceCustomKeyStores',
  ];
  expect(await callOperator(account.daemon.home, 'LenienciesTake')).toMatchObject({ requests: 0 });
  await expectNothingLeft(account, roles);
  expect(await account.clusters()).toEqual([]);
  const { Backups } = await account.client.send(new DescribeBackupsCommand({}));
  expect(Backups).toContainEqual(expect.objectContaining({ BackupState: 'READY' }));
}

// Both spend most of their time in the provider's fixed delays, so they run at the same time.
test('Terraform applies and destroys them all', { tags: 'aws-cli', timeout: 900_000 }, async () => {
  const results = await Promise.allSettled([runConfiguration(), runExample()]);
  expect(
    results.flatMap((one) => (one.status === 'rejected' ? [one.reason as unknown] : [])),
  ).toEqual([]);
});
