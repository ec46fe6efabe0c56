// In CI, test/aws covers the actions that the provider calls.
// @module-tag python
import { DescribeBackupsCommand } from '@aws-sdk/client-cloudhsm-v2';
import {
  DescribeCustomKeyStoresCommand,
  DescribeKeyCommand,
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
import { blocksByHeading } from '../support/manual/recipes.js';
import { startProvider } from '../support/programs/terraform-provider.js';

const PAGE = 'docs/guides/aws-endpoint.md';
const EXAMPLE = 'examples/terraform';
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

/** Runs the commands of the example's README, and looks at the account before the last one. */
async function runExample(): Promise<void> {
  await using account = await CloudHsmAccount.open();
  const shell = await OfflineShell.open({ prefix, home: account.daemon.home.root });
  cpSync(packageFile(EXAMPLE), shell.folder, { recursive: true });
  const [, commands = ''] = [
    ...read(`${EXAMPLE}/README.md`).matchAll(/^```sh\n([^]*?)\n```/gm),
  ].map(([, block]) => block);
  const [setup = '', ...steps] = commands.split('\n');
  // unlike Terraform, the AWS CLI would use the shell's proxy even for loopback addresses
  const env = { ...(await startProvider(shell, prefix, setup)), NO_PROXY: '127.0.0.1' };
  const aws = await awsCli();
  const run = (lines: readonly string[]): Promise<string> =>
    shell.run([`PATH=${aws}:$PATH`, setup, ...lines].join('\n'), env);

  await run(steps.slice(0, -1));
  const [cluster] = await account.clusters();
  const hsms = cluster?.Hsms?.map(({ State, EniIp }) => `${State} ${EniIp?.slice(0, 7)}`).sort();
  expect([cluster?.State, hsms]).toEqual(['ACTIVE', ['ACTIVE 10.42.0', 'ACTIVE 10.42.1']]);
  expect(await run(['terraform output -raw key_store_state'])).toBe('CONNECTED');
  await run(steps.slice(-1));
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
