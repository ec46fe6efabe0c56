import { DescribeKeyCommand, ListKeysCommand } from '@aws-sdk/client-kms';
import { readdirSync, readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { KEY_SPECS } from '../../src/protocol/aws/kms-fields.js';
import { REGION } from '../support/cloudhsm-account.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/installed-programs.js';
import { KeyStoreScene, KMS_PASSWORD } from '../support/key-store-scene.js';
import { OfflineShell } from '../support/offline-shell.js';
import { query } from '../support/query-client.js';
import { blocksByHeading } from '../support/recipes.js';

const PAGE = 'docs/aws.md';
const FOLDER = 'test/clients/terraform';
const read = (path: string): string => readFileSync(packageFile(path), 'utf8');
const configuration = readdirSync(packageFile(FOLDER))
  .map((name) => read(`${FOLDER}/${name}`))
  .join('\n');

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

test('the configuration has exactly the resources and data sources that the manual lists', () => {
  const [, resources = '', data = ''] =
    /^\| KMS resources ([^]*?)^\| data sources ([^]*?)\n\n/m.exec(read(PAGE)) ?? [];
  const blocks = (type: string, rows: string): string[] =>
    [...rows.matchAll(/`(\w+)`/g)].map(([, name]) => `${type} "${name}"`);
  const listed = [...blocks('resource', resources), ...blocks('data', data)];
  expect(new Set(configuration.match(/^(?:resource|data) "\w+"/gm))).toEqual(new Set(listed));
});

/**
 * Starts the provider once for all commands. Otherwise each command hashes its 1.3 GB and starts it
 * several times.
 * @returns the variables that lead Terraform to it
 */
async function startProvider(shell: OfflineShell, prefix: string): Promise<NodeJS.ProcessEnv> {
  const program = `'${prefix}'/plugins/*/hashicorp/aws/*/*/terraform-provider-aws*`;
  // tracing, which is on by default, and garbage collection take much of its CPU time
  const quiet = { TF_LOG: 'off', TF_LOG_SDK: 'off', TF_LOG_PROVIDER_AWS: 'off', GOGC: '400' };
  const env = { ...quiet, PLUGIN_UNIX_SOCKET_DIR: shell.folder };
  const provider = shell.start(`exec ${program} -debug 2> /dev/null`, env);
  const address = /TF_REATTACH_PROVIDERS='(.*)'/;
  await expect.poll(() => provider.stdout, { timeout: 120_000 }).toMatch(address);
  return { TF_REATTACH_PROVIDERS: address.exec(provider.stdout)?.[1] };
}

async function expectNothingLeft({ client, account }: KeyStoreScene): Promise<void> {
  const { Keys = [] } = await client.send(new ListKeysCommand({}));
  expect(Keys.length).toBeGreaterThan(KEY_KINDS.length);
  for (const { KeyId } of Keys) {
    const { KeyMetadata: key } = await client.send(new DescribeKeyCommand({ KeyId }));
    if (key?.KeyManager === 'CUSTOMER') expect(key.KeyState).toMatch(/^Pending\w*Deletion$/);
  }
  const roles = await query(account.url, 'iam', 'ListRoles');
  // this role came with the cluster, which is not Terraform's
  expect(roles.all('RoleName')).toEqual(['AWSServiceRoleForCloudHSM']);
  expect((await query(account.url, 'iam', 'ListGroups')).all('GroupName')).toEqual([]);
  expect((await query(account.url, 'iam', 'ListUsers')).all('UserName')).toEqual([]);
}

test('Terraform creates, changes and destroys them all', { timeout: 900_000 }, async () => {
  await using scene = await KeyStoreScene.open({ cluster: true, hsms: 1 });
  const { daemon, url } = scene.account;
  const shell = await OfflineShell.open({ prefix, home: daemon.home.root });
  const [printed = ''] = blocksByHeading(PAGE, 'hcl').get('Terraform') ?? [];
  const provider = printed.replaceAll('http://127.0.0.1:4599', url).replace('us-east-1', REGION);
  const cluster = { id: scene.cluster, password: KMS_PASSWORD, trust_anchor: scene.trustAnchor };
  shell.write('main.tf', `${provider}\n${configuration}`);
  shell.write('terraform.tfvars.json', JSON.stringify({ cluster, key_kinds: KEY_KINDS }));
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
      store: `generation-${generation}`,
    });
  }
  await terraform('destroy -auto-approve', 2);
  await expectNothingLeft(scene);
});
