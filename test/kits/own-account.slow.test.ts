// The kits keep a test's requests from the endpoints of the user's own AWS settings.
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { blocksByHeading } from '../support/manual/recipes.js';
import { pythonWith } from '../support/programs/current-python.js';
import { INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { MANY_STEPS } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { outputOfFailure, PUPPETS, write } from './unpacked-kits.js';

let python: string;
beforeAll(() => {
  // aiobotocore decides the version of boto3
  const clients = ['aiobotocore==4.0.0', 'aiohttp', 'boto3==1.45.11'];
  python = pythonWith(['pytest==9.2.0', 'moto==5.2.7', ...clients]);
}, INSTALL_TIMEOUT_MS);

/** A server that adds each request to `received`. As a proxy, it forwards nothing. */
async function listen(name: string, received: string[]): Promise<string> {
  const server = createServer((request, response) => {
    received.push(`${name} ${String(request.headers['x-amz-target'] ?? request.method)}`);
    request.resume().once('end', () => response.end(request.method === 'POST' ? '{}' : ''));
  });
  server.on('connect', (request, socket) => {
    received.push(`${name} ${request.url}`);
    socket.end('HTTP/1.1 403 Forbidden\r\n\r\n');
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const formatConfig = (account: string): string => `
[profile endpoint]
endpoint_url = ${account}
[profile services]
services = own
[services own]
kms =
  endpoint_url = ${account}
`;

const formatCredentials = (profile: string): string =>
  `[${profile}]\naws_access_key_id = AKIDOFTHEDEVELOPER\naws_secret_access_key = made-up\n`;

async function runPytest(...options: string[]) {
  const folder = temporaryDirectory();
  const received: string[] = [];
  const [account, proxy] = [await listen('account', received), await listen('AWS', received)];
  write(join(folder, 'config'), formatConfig(account));
  const profiles = ['default', 'endpoint', 'services'];
  write(join(folder, 'credentials'), profiles.map(formatCredentials).join(''));
  const file = join(PUPPETS, 'python/own_account/test_clients.py');
  const plugins = ['-p', 'keyspan.plugin', '-p', 'no:cacheprovider', '--junitxml=report.xml'];
  const output = await outputOfFailure(
    folder,
    [python, '-m', 'pytest', ...plugins, '--tb=short', ...options, file],
    {
      ACCOUNT_URL: account,
      OTHER_URL: await listen('other', received),
      http_proxy: proxy,
      https_proxy: proxy,
      no_proxy: '127.0.0.1',
      AWS_CONFIG_FILE: join(folder, 'config'),
      AWS_SHARED_CREDENTIALS_FILE: join(folder, 'credentials'),
      AWS_DEFAULT_REGION: 'us-east-1',
      AWS_EC2_METADATA_DISABLED: 'true',
      AWS_MAX_ATTEMPTS: '1',
      KEYSPAN_COMMAND: packageFile('dist/cli/keyspan.cjs'),
      PYTHONDONTWRITEBYTECODE: '1',
      PYTHONPATH: packageFile('kits/python/src'),
    },
  );
  const cases = readFileSync(join(folder, 'report.xml'), 'utf8').split('<testcase ').slice(1);
  const verdicts = cases.map((text) => {
    const hasRemedy = /Keyspan stopped a request[^]*keyspan run -- pytest/.test(text);
    const failure = hasRemedy ? 'stopped' : 'failed';
    const name = / name="(.*?)"/.exec(text)?.[1] ?? '';
    return { name, verdict: /<(?:failure|error|skipped)/.test(text) ? failure : 'passed' };
  });
  return { output, received, verdicts };
}

test("stops a module's clients, and leaves mocks and other servers alone", MANY_STEPS, async () => {
  const { output, received, verdicts } = await runPytest('--keyspan-options=--hsms=1');
  expect(received, output).toEqual([
    'other TrentService.ListAliases',
    'account TrentService.ListAliases',
    'other TrentService.GenerateRandom',
    'account TrentService.CreateKey',
    'account TrentService.DisableKey',
  ]);
  expect(verdicts, output).toHaveLength(30);
  expect(verdicts, output).toEqual(
    verdicts.map(({ name }) => ({
      name,
      verdict: name.startsWith('test_stopped') ? 'stopped' : 'passed',
    })),
  );
});

test('with --per-service, stops only the services that go to Keyspan', MANY_STEPS, async () => {
  const { output, received, verdicts } = await runPytest(
    '--keyspan-options=--hsms=1 --except=s3',
    '-k=per_service or config_file or cloudhsm',
  );
  expect(received, output).toEqual(['other AmazonSQS.ListQueues', 'other DELETE']);
  expect(verdicts.map(({ verdict }) => verdict)).toEqual([
    'stopped',
    'stopped',
    'passed',
    'passed',
  ]);
});

test("the recipe for node:test points a module's client at Keyspan", MANY_STEPS, async () => {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(packageFile('.'), join(folder, 'node_modules/keyspan'));
  symlinkSync(packageFile('node_modules/@aws-sdk'), join(folder, 'node_modules/@aws-sdk'));
  const blocks = blocksByHeading('docs/guides/test-kits.md', 'js');
  write(
    join(folder, 'app.mjs'),
    "import { KMS } from '@aws-sdk/client-kms';\nexport const kms = new KMS();\n" +
      'await kms.listKeys({});',
  );
  write(
    join(folder, 'app.test.mjs'),
    `import { test } from 'node:test';
    import { kms } from './app.mjs';
    ${blocks.get('Test with Jest or node:test')?.at(-1)}
    test('creates a key', () => kms.createKey({}));`,
  );
  const received: string[] = [];
  const command = [packageFile('dist/cli/keyspan.cjs'), 'run', '--', 'node', '--test'];
  const output = await outputOfFailure(folder, command, {
    AWS_ENDPOINT_URL_KMS: await listen('account', received),
    AWS_ACCESS_KEY_ID: 'AKIDOFTHEDEVELOPER',
    AWS_SECRET_ACCESS_KEY: 'made-up',
    AWS_REGION: 'eu-west-1',
    AWS_EC2_METADATA_DISABLED: 'true',
    KEYSPAN_HSMS: '1',
  });
  expect(received).toEqual([]);
  expect(output).toMatch(/pass 1\b/);
});
