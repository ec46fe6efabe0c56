// Common mistakes, made with real clients. Each must lead to the next step.
// @module-tag long
import { spawnSync } from 'node:child_process';
import { existsSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { provideArtifact } from '../../src/native-files/lookup.js';
import { awsCli } from '../support/aws/aws-cli.js';
import { awsRequest } from '../support/aws/aws-request.js';
import { keyspan } from '../support/daemon/command.js';
import { useCommands } from '../support/daemon/everyday.js';

const { daemon, home, run, text, json, failure } = useCommands();
const tail = (event: string): Promise<string> => text(`audit tail -n 1 --event ${event}`);
const CLOUDHSM = { service: 'cloudhsm', target: 'BaldrApiService.' };

async function send(
  action: string,
  body: object,
  api = { service: 'kms', target: 'TrentService.' },
) {
  const request = { service: api.service, target: `${api.target}${action}`, body };
  return JSON.stringify(await awsRequest((await daemon.status()).endpoints.aws, request));
}

async function aws(line: string): Promise<string> {
  const env = { PATH: `${await awsCli()}:${process.env['PATH']}` };
  return (await keyspan(['aws', ...line.split(' ')], { home, env })).stderr;
}

beforeAll(() => text('key create --alias app'));

describe('a file name in place of its content', () => {
  const named = Buffer.from('secret.enc').toString('base64');
  test.each([
    ['CreateKey', { Policy: 'secret.json' }, 'Policy', 'file'],
    ['PutKeyPolicy', { KeyId: '', Policy: 'file://secret' }, 'Policy', 'file'],
    ['Decrypt', { CiphertextBlob: named }, 'CiphertextBlob', 'fileb'],
    ['Verify', { Signature: '~/secret.sig' }, 'Signature', 'fileb'],
  ])('is explained in the audit record of %s', async (action, body, field, scheme) => {
    expect(await send(action, body)).not.toContain('looks like');
    await expect.poll(() => tail(action)).toContain(`${field} looks like the name of a file`);
    expect(await tail(action)).toMatch(new RegExp(`^(?!.*secret).* ${scheme}://PATH`));
  });

  test.each([
    ['iam create-policy --policy-name p --policy-document p.json', 'CreatePolicy'],
    ['s3api put-bucket-policy --bucket letters --policy p.json', 'PutBucketPolicy'],
  ])('is explained after aws %s', { tags: 'aws-cli' }, async (line, action) => {
    await aws('s3 mb s3://letters');
    expect(await aws(line)).toContain('MalformedPolicy');
    await expect.poll(() => tail(action)).toContain('looks like the name of a file');
  });

  test(
    'gets a warning from keyspan aws, even if KMS would encrypt the name',
    { tags: 'aws-cli' },
    async () => {
      const path = join(home, 'letter');
      writeFileSync(path, 'dear bob');
      const encrypt = 'kms encrypt --key-id alias/app --plaintext';
      expect(await aws(`${encrypt} ${path}`)).toContain(`write --plaintext fileb://${path}`);
      expect(await aws(`${encrypt} fileb://${path}`)).toBe('');
    },
  );

  test.each([
    ['call CreateKey params.json', 'for a file, write file://params.json'],
    ['call CreateKey {"Policy":"p.json"}', 'CreateKey.Policy looks like the name of a file'],
    ['call Decrypt {"CiphertextBlob":"a.enc"}', 'write fileb://PATH'],
    ['encrypt file://letter --key app', 'Write the path without file://'],
  ])('is refused by keyspan %s', async (line, advice) => {
    expect(await failure(line)).toContain(advice);
  });
});

test.each([
  ['DescribeKey', { KeyId: 'app' }, "Invalid keyId 'app'", 'alias/NAME'],
  ['CreateKey', { Policy: '{\n"a" 1}' }, 'MalformedPolicyDocument', 'line 2, column'],
])("%s keeps AWS's message, and its audit record says more", async (action, body, said, more) => {
  const answer = await send(action, body);
  expect([answer.includes(said), answer.includes(more)]).toEqual([true, false]);
  await expect.poll(() => tail(action)).toContain(more);
});

test('a PIN without its user is explained in the audit log, for a home that begins with ~', async () => {
  const env = { HOME: dirname(home), KEYSPAN_HOME: `~/${basename(home)}` };
  const args = ['--module', await provideArtifact('module'), '-O', '--login', '--pin', 'of-alice'];
  const { stderr } = spawnSync('/usr/bin/pkcs11-tool', args, { env, encoding: 'utf8' });
  expect(stderr).toContain('CKR_PIN_INCORRECT');
  await expect.poll(() => tail('user.login')).toContain('for another user, write user:password');
  expect(await text('audit tail --json', env)).not.toContain('of-alice');
});

test('~ is expanded after --option=, and in file://', async () => {
  writeFileSync(join(home, 'params.json'), '{"KeyId": "alias/app"}');
  expect(await text('call DescribeKey file://~/params.json', { HOME: home })).toContain('Enabled');
  await text(`encrypt ${join(home, 'params.json')} --key app --output=~/sealed`, { HOME: home });
  expect(existsSync(join(home, 'sealed'))).toBe(true);
});

test('an empty seed gets a warning', async () => {
  const seed = join(home, 'empty.yaml');
  writeFileSync(seed, '# keys: []\n');
  const warning = 'Warning: the seed is empty.';
  expect(await run(`up -d --seed ${seed}`)).toMatchObject({
    code: 0,
    stderr: expect.stringContaining(warning),
  });
  const args = ['run', '--no-cluster', '--seed=~/empty.yaml', 'true'];
  expect((await keyspan(args, { env: { HOME: home } })).stderr).toContain(warning);
});

test('a report that cannot be written is refused before the command runs', async () => {
  const witness = join(home, 'ran');
  const { stderr } = await run(`check --report /proc/report touch ${witness}`);
  expect(stderr).toContain('/proc/report cannot be written');
  expect(existsSync(witness)).toBe(false);
});

test('a command that falls back to the default cluster names the others', async () => {
  const activate = 'cloudhsm-cli cluster activate --password changeme-please';
  expect(await run(activate)).toMatchObject({ code: 1, stderr: '' });
  const body = { HsmType: 'hsm2m.medium', Mode: 'FIPS', SubnetIds: ['subnet-0aaaaaaa'] };
  await send('CreateCluster', body, CLOUDHSM);
  const [own, other] = await json('cluster list');
  const { stdout, stderr } = await run(activate);
  expect(JSON.parse(stdout).data).toBe('Cluster has already been activated');
  expect(stderr).toContain(
    `cluster, ${own.id}. If you meant another, add --cluster-id ${other.id}.`,
  );
  expect((await run(`${activate} --cluster-id ${own.id}`)).stderr).toBe('');
  expect((await run('hsm add')).stderr).toContain(`add --cluster ${other.id}`);
});
