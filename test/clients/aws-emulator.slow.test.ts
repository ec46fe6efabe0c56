// The recipes for running beside AWS Emulator, against a stand-in with its own CA and access key.
// @module-tag long
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { blocksByHeading, loadRecipes } from '../support/manual/recipes.js';
import { pypiPackages } from '../support/programs/current-python.js';
import { INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { OfflineShell } from '../support/programs/offline-shell.js';
import { MANY_STEPS } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const PAGE = 'docs/guides/aws-endpoint.md';
const HEADING = 'Beside AWS Emulator';
const ACCESS_KEY = 'KEYOFTHEOTHERONE';
const KEY_PREFIX = 'arn:aws:kms:eu-north-1:000000000000:key/';

const ORDERS = `import boto3

def work():
    boto3.client("sqs").list_queues()
    return boto3.client("kms").create_key()["KeyMetadata"]["Arn"]

if __name__ == "__main__":
    print(work())
`;
const SUITE = `import boto3, orders

def test_both(keyspan):
    assert orders.work().startswith("${KEY_PREFIX}")

def test_own_account(keyspan_account):
    assert keyspan_account.id in boto3.client("kms").create_key()["KeyMetadata"]["Arn"]
`;

let prefix: string;
beforeAll(() => {
  prefix = pypiPackages(['pytest==9.2.0', 'boto3==1.45.16', 'moto==5.2.7']);
}, INSTALL_TIMEOUT_MS);

/** Starts the stand-in, and opens a shell that is set up for it. */
async function prepare() {
  const shell = await OfflineShell.open({ prefix, home: join(temporaryDirectory(), 'home') });
  const ca = join(shell.folder, 'other.pem');
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=other';
  const files = ['-addext', 'subjectAltName=IP:127.0.0.1', '-keyout', ca, '-out', ca];
  execFileSync('openssl', [...request.split(' '), ...files], { stdio: 'ignore' });
  const targets: unknown[] = [];
  const pem = readFileSync(ca);
  const server = createServer({ key: pem, cert: pem }, ({ headers }, response) => {
    targets.push(headers['x-amz-target']);
    const isKnown = headers.authorization?.includes(`Credential=${ACCESS_KEY}/`);
    response.writeHead(isKnown ? 200 : 403, { connection: 'close' }).end('{}');
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');

  shell.write('credentials', `[other]\naws_access_key_id=${ACCESS_KEY}\naws_secret_access_key=x\n`);
  // without Keyspan's variable, this would send every request to AWS
  shell.write('config', '[profile other]\nregion=eu-north-1\nignore_configured_endpoint_urls=true');
  shell.write('orders.py', ORDERS);
  shell.write('test_orders.py', SUITE);
  const env = {
    AWS_ENDPOINT_URL: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    AWS_CA_BUNDLE: ca,
    NODE_EXTRA_CA_CERTS: ca,
    AWS_PROFILE: 'other',
    AWS_SHARED_CREDENTIALS_FILE: join(shell.folder, 'credentials'),
    AWS_CONFIG_FILE: join(shell.folder, 'config'),
    NO_PROXY: '127.0.0.1',
    KEYSPAN_HSMS: '1',
    PYTHONPATH: packageFile('kits/python/src'),
    PYTHONDONTWRITEBYTECODE: '1',
    PYTEST_PLUGINS: 'keyspan.plugin',
  };
  return { shell, ca, targets, run: (script: string) => shell.run(script, env) };
}

test('the recipe for a shell reaches both', MANY_STEPS, async () => {
  const { run, targets } = await prepare();
  expect(await run(loadRecipes(PAGE)(HEADING))).toContain(KEY_PREFIX);
  expect(targets).toEqual(['AmazonSQS.ListQueues']);
});

test("with --region, a program finds what Keyspan's commands create", MANY_STEPS, async () => {
  const { shell, run } = await prepare();
  shell.write(
    'find.sh',
    `keyspan key create --alias made
    python -c 'import boto3; print(boto3.client("kms").describe_key(KeyId="alias/made"))'`,
  );
  const recipe = loadRecipes(PAGE)(HEADING);
  const script = recipe.replace('-- python orders.py', '--region eu-north-1 -- sh -e find.sh');
  expect(await run(script)).toContain(`'Arn': '${KEY_PREFIX}`);
});

test('a kit reaches both, by its own options or by those of a check', MANY_STEPS, async () => {
  const { shell, run, targets } = await prepare();
  const checked = loadRecipes(PAGE)(HEADING).replace('keyspan run', 'keyspan check');
  expect(await run(checked.replace('orders.py', '-m pytest'))).toContain('2 passed');
  shell.write('pytest.ini', blocksByHeading(PAGE, 'ini').get(HEADING)?.[0] ?? '');
  expect(await run('python -m pytest')).toContain('2 passed');
  expect(targets).toEqual(['AmazonSQS.ListQueues', 'AmazonSQS.ListQueues']);
});

test('Node.js trusts both CAs without --keep-aws too', MANY_STEPS, async () => {
  const { shell, run } = await prepare();
  shell.write(
    'both.mjs',
    `const { AWS_ENDPOINT_URL: other, AWS_ENDPOINT_URL_KMS: own } = process.env;
    console.log('RESULT', (await fetch(other)).status, (await fetch(own + '/ping')).status, own);`,
  );
  const output = await run('keyspan run --per-service --tls -- node both.mjs');
  expect(output).toContain('RESULT 403 200 https:');
});

test('env can be repeated and undone, and copies no private key', MANY_STEPS, async () => {
  const { run, ca } = await prepare();
  const output = await run(`keyspan up --detach --port 0 --auth any > /dev/null 2>&1
    trap 'keyspan down > /dev/null' EXIT
    export AWS_ACCESS_KEY_ID=${ACCESS_KEY} AWS_SECRET_ACCESS_KEY=x AWS_DEFAULT_REGION=eu-north-1
    for _ in 1 2; do eval "$(keyspan env --per-service --keep-aws --tls)"; done
    python orders.py | cut -d: -f4
    grep -c -e 'BEGIN CERTIFICATE' -e PRIVATE "$AWS_CA_BUNDLE"
    (eval "$(keyspan env --unset)"
      echo "$AWS_CA_BUNDLE $NODE_EXTRA_CA_CERTS $AWS_ACCESS_KEY_ID $AWS_DEFAULT_REGION")`);
  expect(output.split('\n')).toEqual([
    'eu-north-1',
    '2',
    `${ca} ${ca} ${ACCESS_KEY} eu-north-1`,
    '',
  ]);
});

test.each([
  ['keyspan env --keep-aws', '--keep-aws needs --per-service'],
  ['keyspan kit --protocol 1 --keep-aws', '--keep-aws needs --per-service'],
  ['keyspan env --per-service --keep-aws --as role/app', 'cannot be used with'],
  ['AWS_CA_BUNDLE=config keyspan run --per-service --tls -- true', 'has no certificate'],
  ['AWS_CA_BUNDLE=gone keyspan run --per-service --tls -- true', 'gone (from AWS_CA_BUNDLE)'],
])('%s is refused', async (command, message) => {
  const { run } = await prepare();
  expect(await run(`! ${command}`)).toContain(message);
});
