// @module-tag aws-cli
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { awsProgram } from '../support/aws/aws-cli.js';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

const run = promisify(execFile);

test('clients trust the endpoint with the variables of `env --tls`', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
  const { stdout } = await keyspan(['env', '--tls', '--json'], { home: daemon.home.root });
  const variables = JSON.parse(stdout.toString()) as Record<string, string>;
  const { AWS_ENDPOINT_URL: endpoint = '' } = variables;
  expect(endpoint).toMatch(/^https:\/\/127\.0\.0\.1:\d+$/);
  const env = { PATH: process.env['PATH'], HOME: daemon.home.root, ...variables };
  // always pass the endpoint explicitly: older clients ignore the environment variable and would
  // call AWS
  const words = ['--endpoint-url', endpoint, 'kms', 'list-aliases'];
  const cli = await run(awsProgram(), words, { env });
  expect(cli.stdout).toContain('alias/aws/s3');
  const program = `
    import { KMSClient, ListAliasesCommand } from '@aws-sdk/client-kms';
    const client = new KMSClient({ endpoint: '${endpoint}' });
    const { Aliases } = await client.send(new ListAliasesCommand({}));
    process.stdout.write(Aliases[0].AliasName);`;
  const args = ['--input-type=module', '--eval', program];
  const sdk = await run(process.execPath, args, { env, cwd: packageFile('.') });
  expect(sdk.stdout).toMatch(/^alias\/aws\//);
});
