// @module-tag long
import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { awsProgram } from '../support/aws/aws-cli.js';
import { keyspan } from '../support/daemon/command.js';
import { pypiPackages } from '../support/programs/current-python.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { startMoto } from '../support/programs/moto.js';
import { OfflineShell } from '../support/programs/offline-shell.js';
import { blocksByHeading, loadRecipes } from '../support/manual/recipes.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const recipe = loadRecipes('docs/guides/aws-endpoint.md');
/** Unlike Go, Python sends even loopback requests to the shell's proxy. */
const DIRECT = { NO_PROXY: '127.0.0.1' };

let prefix: string;
beforeAll(() => {
  prefix = condaPackages('moto=5');
}, INSTALL_TIMEOUT_MS);

const openShell = (programs = prefix): Promise<OfflineShell> =>
  OfflineShell.open({ prefix: programs, home: join(temporaryDirectory(), 'home') });

function openAwsShell(): Promise<OfflineShell> {
  const programs = temporaryDirectory();
  mkdirSync(join(programs, 'bin'));
  symlinkSync(awsProgram(), join(programs, 'bin/aws'));
  return openShell(programs);
}

test('with --per-service, KMS goes to Keyspan and the rest to moto', async () => {
  const shell = await openShell();
  const { moto, url } = await startMoto(shell);
  const script = recipe('Run beside another emulator').replace('http://127.0.0.1:5000', url);
  expect(await shell.run(script, DIRECT)).toContain('32 bytes');
  // moto logs each request: two for the secret, one for the bucket, and none for KMS
  const requests = (): string[] => moto.stdout.match(/[A-Z]+ \S+(?= HTTP\/)/g) ?? [];
  await expect.poll(requests).toEqual(['POST /', 'POST /', 'PUT /orders']);
});

test(
  'the hierarchical keyring keeps its table on moto',
  { timeout: INSTALL_TIMEOUT_MS },
  async () => {
    const venv = pypiPackages(['aws-encryption-sdk[MPL]==4.0.7', 'six==1.17.0']);
    const { url } = await startMoto(await openShell());
    const program = packageFile('examples/tools/branch_keys.py');
    const script = `keyspan run --per-service -- python '${program}'`;
    const shell = await openShell(venv);
    const output = await shell.run(script, { ...DIRECT, AWS_ENDPOINT_URL: url });
    expect(output).toContain('decrypted hello');
  },
);

/** Each test expects both emulators to be empty. */
const MOTO_SUITE = `
import os
import boto3, pytest
from moto import mock_aws

os.environ.update(AWS_ACCESS_KEY_ID="testing", AWS_SECRET_ACCESS_KEY="testing")
os.environ.update(AWS_SESSION_TOKEN="testing", AWS_DEFAULT_REGION="eu-west-2")
early = boto3.client("kms")

@pytest.mark.parametrize("is_early", [True, False])
@mock_aws
def test_order(is_early):
    kms = early if is_early else boto3.client("kms")
    assert kms.meta.endpoint_url.startswith("http://127.0.0.1:")
    key = kms.create_key()["KeyMetadata"]["Arn"]
    assert key.startswith("arn:aws:kms:eu-west-2:123456789012:")
    kms.create_alias(AliasName="alias/orders", TargetKeyId=key)
    sqs, s3 = boto3.client("sqs"), boto3.client("s3")
    assert "QueueUrls" not in sqs.list_queues()
    sqs.create_queue(QueueName="orders")
    assert s3.list_buckets()["Buckets"] == []
`;

const FIXTURE_SUITE = `
import boto3, pytest

@pytest.fixture
def key():
    return boto3.client("kms").create_key()["KeyMetadata"]["KeyId"]

def test_encrypt(key):
    boto3.client("kms").encrypt(KeyId=key, Plaintext=b"x")
`;

test(
  'a suite keeps moto for all but KMS, plainly and under a check',
  { timeout: INSTALL_TIMEOUT_MS },
  async () => {
    const [page, heading] = ['docs/guides/test-kits.md', 'Keep moto for other services'];
    const venv = pypiPackages(['pytest==9.2.0', 'boto3==1.45.16', 'moto==5.2.7']);
    const shell = await openShell(venv);
    shell.write('conftest.py', blocksByHeading(page, 'python').get(heading)?.[0] ?? '');
    shell.write('test_orders.py', MOTO_SUITE);
    const script = loadRecipes(page)(heading).replaceAll('pytest', 'python -m pytest');
    const env = {
      ...DIRECT,
      KEYSPAN_HSMS: '1',
      PYTHONPATH: packageFile('kits/python/src'),
      PYTHONDONTWRITEBYTECODE: '1',
      PYTEST_PLUGINS: 'keyspan.plugin',
    };
    const output = await shell.run(script, env);
    expect(output.match(/2 passed/g)).toHaveLength(2);
    expect(output).toContain('AWS requests: kms:CreateKey (2), kms:CreateAlias (2)\n');

    shell.write('test_fixture.py', FIXTURE_SUITE);
    const drill = 'keyspan drill --keep-aws --only not-yet-visible -- python -m pytest -k fixture';
    expect(await shell.run(`${drill} 2>&1 || true`, env)).toContain("the tests' set-up");
  },
);

test('run --with also sends the named read-only services to Keyspan', async () => {
  const command = ['run', '--no-cluster', '--with', 'cloudtrail', '--', 'printenv'];
  const printed = (await keyspan(command)).stdout.toString();
  expect(printed).toMatch(/^AWS_ENDPOINT_URL_CLOUDTRAIL=http:/m);
  expect(printed).not.toMatch(/^AWS_ENDPOINT_URL(?:_CLOUDWATCH_LOGS)?=/m);
});

test(
  "a start script for LocalStack fixes a key's id and material",
  { tags: 'aws-cli' },
  async () => {
    const shell = await openAwsShell();
    expect(await shell.run(recipe("Keep LocalStack's fixed keys"), DIRECT)).toContain(
      'arn:aws:kms:us-east-1:000000000000:key/00000000-0000-0000-0000-000000000001',
    );
  },
);

test('keyspan aws calls as the user of --as', { tags: 'aws-cli' }, async () => {
  const shell = await openAwsShell();
  shell.write('users.sh', recipe('Use the AWS CLI'));
  expect(await shell.run('keyspan run --no-cluster -- sh -e users.sh', DIRECT)).toBe(
    'arn:aws:iam::123456789012:user/alice\n',
  );
});

const LOCAL_KMS_SEED = `Keys:
  Symmetric:
    Aes:
      - Metadata:
          KeyId: 1234abcd-12ab-34cd-56ef-1234567890ab
        BackingKeys:
          - 000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f
Aliases:
  - AliasName: alias/testing
    TargetKeyId: 1234abcd-12ab-34cd-56ef-1234567890ab
`;

test('a seed file of local-kms gives the same ARNs as there', async () => {
  const shell = await openShell();
  shell.write('seed.yaml', LOCAL_KMS_SEED);
  expect(await shell.run(recipe('Load a seed file of local-kms'), DIRECT)).toContain(
    'arn:aws:kms:eu-west-2:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab',
  );
});
