import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { readRecordFile } from '../../../src/verdicts/analysis/record-file.js';
import { allow, seedRole } from '../../support/aws/role-project.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture, type FixtureOptions } from '../../support/daemon/daemon-fixture.js';
import { loadRecipes } from '../../support/manual/recipes.js';
import { OfflineShell } from '../../support/programs/offline-shell.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const Plaintext = Buffer.from('only-for-the-hsm');
const MISSING = 'arn:aws:iam::123456789012:role/nobody';

async function start(options: FixtureOptions = {}) {
  const seed = join(temporaryDirectory(), 'seed.json');
  writeFileSync(seed, JSON.stringify(seedRole(allow('kms:Encrypt'))));
  const daemon = await DaemonFixture.start({ hsms: 1, port: 0, auth: 'any', seed, ...options });
  const { aws: endpoint } = (await daemon.status()).endpoints;
  const credentials = { accessKeyId: 'made', secretAccessKey: 'up' };
  const config = { endpoint, region: 'us-east-1', credentials, forcePathStyle: true };
  const kms = new KMS(config);
  const grant = async (GranteePrincipal = MISSING) => {
    const { KeyId } = (await kms.createKey()).KeyMetadata;
    await kms.createGrant({ KeyId, GranteePrincipal, Operations: ['Decrypt'] });
  };
  return { daemon, config, kms, grant, [Symbol.asyncDispose]: () => daemon[Symbol.asyncDispose]() };
}

async function report(words: readonly string[], daemon?: DaemonFixture) {
  const { code, stdout, stderr } = await keyspan(['report', ...words], { home: daemon?.home.root });
  return { code, stdout: stdout.toString(), stderr };
}

const listActions = ({ stdout }: { stdout: string }): string[] =>
  JSON.parse(stdout)
    .Statement.flatMap(({ Action }) => Action)
    .sort();

test('a running installation is judged by all that it has seen', MANY_STEPS, async () => {
  await using scene = await start();
  const { daemon, config, kms } = scene;
  const ask = (...words: string[]) => report(words, daemon);

  await step('seeds and set-up commands are no evidence, and need no permission', async () => {
    await keyspan(['key', 'create'], { home: daemon.home.root });
    // nor is a stray request, which looks like one for a bucket
    await (await fetch(`${config.endpoint}/healthz`)).text();
    expect([(await ask()).code, (await ask('--policy')).code]).toEqual([1, 1]);
  });

  await step('a correct request passes, with the gap of PKCS #11', async () => {
    await kms.encrypt({ KeyId: 'alias/app', Plaintext });
    expect(await ask()).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('--record-calls'),
    });
  });

  await step('each caller has its own findings and policy', async () => {
    const credentials = await callOperator(daemon.home, 'RoleKey', { principal: 'role/app' });
    const asRole = new KMS({ ...config, credentials });
    await asRole.encrypt({ KeyId: 'alias/app', Plaintext });
    await expect(asRole.listKeys()).rejects.toThrow('not authorized');
    await scene.grant();
    expect(await ask()).toMatchObject({ code: 1, stdout: expect.stringContaining('role/nobody') });
    const ofRole = await ask('--as', 'role/app');
    expect(ofRole).toMatchObject({ code: 0, stdout: expect.stringContaining('kms:ListKeys for') });
    expect((await ask('--as', 'role/other')).code).toBe(1);
    const policy = await ask('--policy');
    expect(listActions(policy)).toEqual(['kms:CreateGrant', 'kms:CreateKey', 'kms:Encrypt']);
    expect(policy.stderr).toMatch(/role\/team\/app[^]*not proved by a replay/);
    expect(listActions(await ask('--policy', '--as', 'role/app'))).toEqual(['kms:Encrypt']);
  });

  await step('a baseline accepts the finding, and a reset forgets it', async () => {
    const [json, junit] = [join(temporaryDirectory(), 'json'), join(temporaryDirectory(), 'xml')];
    await ask('--report', json, '--junit', junit);
    expect(readFileSync(junit, 'utf8')).toContain('name="grant-principal"');
    expect((await ask('--baseline', json)).code).toBe(0);
    expect((await ask('--reset')).code).toBe(0);
    await kms.listAliases();
    expect([(await ask()).code, listActions(await ask('--policy'))]).toEqual([
      0,
      ['kms:ListAliases'],
    ]);
  });
});

test('a reset does not hide the calls to KMS behind a bucket key', async () => {
  await using scene = await start();
  const s3 = new S3(scene.config);
  const encryption = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/app' };
  const put = () =>
    s3.putObject({ Bucket: 'files', Key: 'a', Body: 'a', ...encryption, BucketKeyEnabled: true });
  await s3.createBucket({ Bucket: 'files' });
  await put();
  await report(['--reset'], scene.daemon);
  await put();
  expect(listActions(await report(['--policy'], scene.daemon))).toContain('kms:GenerateDataKey');
});

test('a restart is mentioned until the next reset', async () => {
  await using scene = await start();
  const isMentioned = async () => (await report([], scene.daemon)).stdout.includes('restarted');
  await scene.kms.listKeys();
  expect(await isMentioned()).toBe(false);
  await scene.daemon.down();
  await scene.daemon.launch({ hsms: 1 });
  expect(await isMentioned()).toBe(true);
  await report(['--reset'], scene.daemon);
  expect(await isMentioned()).toBe(false);
});

test('with --record-calls, it has the findings about PKCS #11 calls', async () => {
  await using scene = await start({ recordCalls: true, pkcs11Profile: 'softhsm' });
  const home = scene.daemon.home.root;
  await keyspan(['token', 'create', 'app', '--pin', '1234'], { home });
  const env = {
    ...process.env,
    ...JSON.parse((await keyspan(['env', '--json'], { home })).stdout),
  };
  const words = `--module ${env.KEYSPAN_PKCS11_MODULE} --pin 1234 -k --key-type rsa:1024`;
  await promisify(execFile)('pkcs11-tool', words.split(' '), { env });
  const { code, stdout } = await report([], scene.daemon);
  expect([code, stdout]).toEqual([1, expect.stringContaining('CKA_MODULUS_BITS is 1024')]);
  expect(stdout).not.toContain('--record-calls');
  expect(readFileSync(scene.daemon.home.daemonLog, 'utf8')).toContain('[key-size]');
});

test('a folder of records outlives the installations', MANY_STEPS, async () => {
  const reports = temporaryDirectory();
  expect((await report([reports])).stderr).toContain('has no record');
  await using first = await start({ reports });
  const [path = ''] = readdirSync(reports).map((name) => join(reports, name));

  await step('a permission or a finding is in the file once it is answered', async () => {
    const used = () => readRecordFile(path).permissions.uses.map(({ action }) => action);
    await first.kms.encrypt({ KeyId: 'alias/app', Plaintext });
    expect(used()).toEqual(['kms:Encrypt']);
    rmSync(path);
    const s3 = new S3(first.config);
    await s3.createBucket({ Bucket: 'files' });
    await s3.putObject({ Bucket: 'files', Key: 'a', Body: Plaintext });
    const { Body } = await s3.getObject({ Bucket: 'files', Key: 'a' });
    expect(used()).toEqual(expect.arrayContaining(['kms:Encrypt', 's3:PutObject', 's3:GetObject']));
    await Body?.transformToString();
    await first.daemon.kill();
    expect((await report([reports])).code).toBe(0);
    expect(readFileSync(path, 'utf8')).not.toMatch(/only-for|b25seS1mb3I/);
  });

  await step('all records are judged together', async () => {
    await using second = await start({ reports: join(reports, 'other-job') });
    await second.grant();
    await second.daemon.kill();
    const { code, stdout } = await report([reports]);
    expect([code, stdout]).toEqual([1, expect.stringContaining('role/nobody')]);
    const actions = listActions(await report([reports, '--policy']));
    expect(actions).toEqual(expect.arrayContaining(['kms:Encrypt', 'kms:CreateGrant']));
  });

  await step('damage is an error', async () => {
    const whole = readFileSync(path, 'utf8');
    writeFileSync(path, whole.slice(0, -1));
    expect((await report([path])).stderr).toContain('cut short');
    writeFileSync(path, whole.replace('kms:Encrypt', 'kms:Decrypt'));
    expect(await report([path])).toMatchObject({
      stdout: '',
      stderr: expect.stringMatching(/damaged/),
    });
    writeFileSync(path, '');
    expect((await report([path])).stderr).toContain('incomplete');
  });
});

test('a folder for reports that cannot be written fails the start', async () => {
  await expect(start({ reports: '/dev/null/reports' })).rejects.toThrow('cannot be written');
});

test('calls that were served but not recorded fail the report', async () => {
  const reports = temporaryDirectory();
  await using scene = await start({ reports });
  const home = scene.daemon.home.root;
  await scene.kms.listKeys();
  await keyspan(['pkcs11', 'show'], { home });
  expect((await report([], scene.daemon)).code).toBe(0);
  const variables = JSON.parse((await keyspan(['env', '--json'], { home })).stdout);
  const words = ['--module', variables.KEYSPAN_PKCS11_MODULE, '--list-slots'];
  await promisify(execFile)('pkcs11-tool', words, { env: { ...process.env, ...variables } });
  expect((await report(['--as', 'root'], scene.daemon)).code).toBe(0);
  expect((await report(['--policy'], scene.daemon)).code).toBe(0);
  const failure = { code: 1, stdout: expect.stringMatching(/went unrecorded.*--record-calls/) };
  expect(await report([], scene.daemon)).toMatchObject(failure);
  await scene.daemon.kill();
  expect(await report([reports])).toMatchObject(failure);
});

test('an earlier run is no evidence for one that has seen no application', async () => {
  const reports = temporaryDirectory();
  await using first = await start({ reports });
  await first.kms.listKeys();
  await using _idle = await start({ reports });
  expect(await report([reports])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('The newest record'),
  });
  expect((await report([reports, '--policy'])).code).toBe(1);
  // as with a machine that has no clients
  await first.kms.listAliases();
  expect((await report([reports])).code).toBe(0);
});

test("the manual's recipe gives one verdict for all shards", MANY_STEPS, async () => {
  const recipe = loadRecipes('docs/guides/ci.md');
  const [ofShard, ofLastJob] = [0, 1].map((at) => recipe('Get one verdict for all shards', at));
  const prefix = temporaryDirectory();
  const shell = await OfflineShell.open({ prefix, home: join(prefix, 'home') });
  const runShard = async (SHARD: string, tests: string): Promise<void> => {
    shell.write('test-shard', `#!/bin/sh\n${tests}\n`);
    const script = `chmod +x test-shard\n${ofShard}`;
    await shell.start(script, { SHARD, KEYSPAN_HSMS: '1', NO_PROXY: '127.0.0.1' }).ended;
  };
  const expectVerdict = async (code: number, text: string): Promise<void> => {
    const stdout = expect.stringContaining(text);
    expect(await shell.start(ofLastJob).ended).toMatchObject({ code, stdout });
  };

  await runShard('1', 'keyspan call ListKeys {}');
  await runShard('2', 'true');
  await expectVerdict(1, 'Shard 3 is missing');
  // the idle shards have begun after the only call
  await runShard('3', 'true');
  await expectVerdict(0, 'no findings in 1 AWS request');
  // subfolders may just as well hold earlier runs
  expect(await shell.start('keyspan report reports').ended).toMatchObject({ code: 1 });

  const Statement = { Effect: 'Allow', Principal: { AWS: MISSING }, Action: '*', Resource: '*' };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  shell.write('key.json', JSON.stringify({ Policy, BypassPolicyLockoutSafetyCheck: true }));
  await runShard('2', 'keyspan call CreateKey "$(cat key.json)"; true');
  await expectVerdict(1, 'key-policy-principal');
  await runShard('2', 'kill -KILL $$');
  await expectVerdict(1, 'Shard 2 is missing or has failed');
});
