import { KMSClient, ListKeysCommand } from '@aws-sdk/client-kms';
import { chmodSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { testedFile } from '../../support/daemon/tested-copy.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { query } from '../../support/aws/query-client.js';

const { daemon, home, json } = useCommands();
let endpoint: string;
beforeAll(async () => {
  endpoint = (await daemon.status()).endpoints.aws;
});

/**
 * Runs `keyspan` with `script` standing in for the `aws` program, or with no `aws` on the PATH if
 * `script` is undefined.
 */
async function run(script: string | undefined, args: string[], input = ''): Promise<Outcome> {
  const folder = join(temporaryDirectory(), 'bin');
  mkdirSync(folder);
  if (script !== undefined) {
    writeFileSync(join(folder, 'aws'), `#!/bin/sh\n${script}\n`);
    chmodSync(join(folder, 'aws'), 0o755);
  }
  const foreign = { AWS_PROFILE: 'work', AWS_SESSION_TOKEN: 'token', AWS_REGION: 'eu-west-1' };
  const env = { ...foreign, PATH: `${folder}:/bin` };
  return await keyspan(args, {
    home,
    input: Buffer.from(input),
    env: script === undefined ? { ...foreign, PATH: folder } : env,
  });
}

/** Prints each argument on its own line. */
const ARGUMENTS = String.raw`for one in "$@"; do printf '%s\n' "$one"; done`;
const splitLines = ({ stdout }: Outcome): string[] => stdout.toString().trimEnd().split('\n');

describe('keyspan aws', () => {
  test.each<[string[], string[]]>([
    [
      ['aws', 'cloudhsmv2', 'describe-clusters', '--output', 'text'],
      ['cloudhsmv2', 'describe-clusters', '--output', 'text'],
    ],
    [
      ['aws', '--region', 'us-west-2', 'kms', 'help'],
      ['--region', 'us-west-2', 'kms', 'help'],
    ],
    [
      ['aws', 'kms', 'x', '--json', '--home', 'y', '-h'],
      ['kms', 'x', '--json', '--home', 'y', '-h'],
    ],
    [
      ['aws', 'kms', '--', 'a b', ''],
      ['kms', '--', 'a b', ''],
    ],
    [['aws', '--version'], ['--version']],
    [['aws', '--help'], ['--help']],
  ])('%j passes its arguments on', async (args, given) => {
    const outcome = await run(ARGUMENTS, args);
    expect(outcome.code, outcome.stderr).toBe(0);
    const shown = outcome.stdout.toString().split('\n').slice(0, -1);
    expect(shown).toEqual(['--endpoint-url', endpoint, ...given]);
  });

  test('accepts --home before the arguments', async () => {
    const outcome = await run(ARGUMENTS, ['aws', '--home', home, 'kms', 'x']);
    expect(splitLines(outcome).slice(2)).toEqual(['kms', 'x']);
  });

  test.each(['--endpoint-url=http://127.0.0.1:2', '--endpoint-url'])(
    'lets the user choose another endpoint with %s',
    async (option) => {
      const args = [option, 'http://127.0.0.1:3', 'kms'];
      expect(splitLines(await run(ARGUMENTS, ['aws', ...args]))).toEqual(args);
    },
  );

  test("signs as this installation's root, whatever the environment contains", async () => {
    const outcome = await run('/usr/bin/env | /usr/bin/grep ^AWS_ | /usr/bin/sort', ['aws']);
    const { rootAccessKey } = await json('credentials');
    // the tests' own AWS variables do not affect the caller's identity
    expect(splitLines(outcome).filter((line) => !/^AWS_(?:EC2|SDK)_/.test(line))).toEqual([
      `AWS_ACCESS_KEY_ID=${rootAccessKey.accessKeyId}`,
      `AWS_DATA_PATH=${testedFile('native-config/aws-cli')}`,
      'AWS_DEFAULT_REGION=us-east-1',
      `AWS_ENDPOINT_URL=${endpoint}`,
      'AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=false',
      'AWS_REGION=us-east-1',
      `AWS_SECRET_ACCESS_KEY=${rootAccessKey.secretAccessKey}`,
      'AWS_USE_DUALSTACK_ENDPOINT=false',
      'AWS_USE_FIPS_ENDPOINT=false',
    ]);
  });

  test("signs as the caller given by --as, and with the environment's credentials for --as env", async () => {
    await query(endpoint, 'iam', 'CreateUser', { UserName: 'alice' });
    const script = '/usr/bin/env | /usr/bin/grep -E "^AWS_(PROFILE|.*_(KEY|ID|TOKEN))="';
    const named = await run(`${script} | /usr/bin/sort`, ['aws', '--as', 'alice', 'kms', 'x']);
    const [accessKeyId = '', secretAccessKey = '', sessionToken, ...more] = splitLines(named).map(
      (line) => line.slice(line.indexOf('=') + 1),
    );
    expect(more).toEqual([]);
    const credentials = { accessKeyId, secretAccessKey, sessionToken };
    const kms = new KMSClient({ endpoint, region: 'us-east-1', credentials });
    onTestFinished(() => kms.destroy());
    await expect(kms.send(new ListKeysCommand({}))).rejects.toThrow('user/alice is not authorized');
    const left = await run(`${script} | /usr/bin/sort`, ['aws', '--as=env', 'kms', 'x']);
    expect(splitLines(left)).toEqual(['AWS_PROFILE=work', 'AWS_SESSION_TOKEN=token']);
  });

  test('turns off downloads in a temporary configuration if a parameter is a URL', async () => {
    const script = 'echo "$AWS_CONFIG_FILE"; cat "$AWS_CONFIG_FILE"';
    const args = ['aws', 'kms', 'create-key', '--description', endpoint];
    const [path = '', ...config] = splitLines(await run(script, args));
    expect(config).toContain('cli_follow_urlparam = false');
    expect(existsSync(path)).toBe(false);
  });

  test('passes streams and the exit code through', async () => {
    const outcome = await run('cat; echo wrong >&2; exit 254', ['aws', 'x'], 'input');
    expect(outcome).toMatchObject({ code: 254, stderr: 'wrong\n' });
    expect(outcome.stdout.toString()).toBe('input');
    expect((await run('kill -TERM $$', ['aws', 'x'])).code).toBe(143);
  });

  test('reports a missing AWS CLI', async () => {
    const { code, stderr } = await run(undefined, ['aws', 'x']);
    expect(code).toBe(1);
    expect(JSON.parse(stderr)).toMatchObject({
      error: {
        code: 'KeyspanConfig',
        message: 'The AWS CLI could not be run: is `aws` installed and on the PATH?',
      },
    });
  });
});
