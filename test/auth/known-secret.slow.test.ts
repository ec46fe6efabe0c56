// What another user of the machine can do with the secret `test`.
// @module-tag linux
// @module-tag follower-sample
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { GetObjectCommand, S3 } from '@aws-sdk/client-s3';
import { getSignedUrl } from '@aws-sdk/s3-request-presigner';
import { beforeEach, expect, test } from 'vitest';
import { KNOWN_ACCESS_KEY } from '../../src/auth/callers/access-keys.js';
import { listOwnAddresses } from '../../src/core/network/server.js';
import { packageFile } from '../../src/core/package-file.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { DaemonFixture, type FixtureOptions } from '../support/daemon/daemon-fixture.js';
import { testedFile, testedNode } from '../support/daemon/tested-copy.js';
import { needsOneMachine } from '../support/machines/follower.js';
import { MANY_STEPS, step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const ROOT = 'arn:aws:iam::123456789012:root';
const REFUSED = /only from root and the user who runs Keyspan\..*cert issue/;

beforeEach(({ skip }) => skip(process.getuid?.() !== 0, 'only root can become another user'));

type Run = (program: string, ...words: string[]) => Promise<string>;

const asOwner: Run = async (program, ...words) =>
  (await promisify(execFile)(program, words)).stdout;

// the user may open any file, because the checkout may be in root's home
const asOther: Run = (...words) =>
  asOwner(
    'setpriv',
    ...'--reuid=65534 --regid=65534 --clear-groups --securebits=+no_setuid_fixup'.split(' '),
    ...'--inh-caps=+dac_override --ambient-caps=+dac_override'.split(' '),
    ...words,
  );

async function start(options: FixtureOptions = {}) {
  const daemon = DaemonFixture.ofTest();
  return { daemon, ...(await daemon.up({ hsms: 1, port: 0, ...options })) };
}

const curl = (run: Run, ...words: string[]) => run('curl', '-qsSk', '--noproxy', '*', ...words);

const call = (run: Run, url: string, service: string, ...words: string[]) =>
  curl(run, `--aws-sigv4`, `aws:amz:us-east-1:${service}`, '-u', 'test:test', ...words, url);

const JSON_TYPE = 'Content-Type: application/x-amz-json-1.1';
const listKeys = (run: Run, url: string) =>
  call(run, url, 'kms', '-H', 'X-Amz-Target: TrentService.ListKeys', '-H', JSON_TYPE, '-d', '{}');

test('in a permanent home, the secret opens nothing to another user', MANY_STEPS, async () => {
  const { daemon, endpoints, cluster } = await start({ faults: true });
  const { aws } = endpoints;
  const folder = temporaryDirectory();
  expect(endpoints.localNotice).toBeUndefined();

  await step('each kind of credential', async () => {
    const principal = { principal: ROOT };
    const identities = {
      known: { credentials: KNOWN_ACCESS_KEY },
      session: { credentials: await callOperator(daemon.home, 'IssueCredentials', principal) },
      issued: await callOperator(daemon.home, 'IssueCertificate', principal),
    };
    const [eni] = endpoints.websocket;
    const plan = { aws, eni, cluster: cluster?.id, ca: daemon.pems().ca, identities };
    writeFileSync(join(folder, 'plan.json'), JSON.stringify(plan));
    const program = packageFile('test/support/machines/try-credentials.cjs');
    const attempt = async (run: Run) =>
      JSON.parse(await run(process.execPath, program, join(folder, 'plan.json')));
    const admitted = { kms: 'in', s3: 'in', websocket: 'in', stream: 'in' };
    const refused = expect.stringMatching(REFUSED);
    expect(await attempt(asOwner)).toMatchObject({ known: admitted });
    expect(await attempt(asOther)).toMatchObject({
      // a PKCS #11 stream still needs a PIN
      known: { kms: refused, s3: refused, websocket: refused, stream: 'in' },
      session: admitted,
      issued: { websocket: 'in', stream: 'in', tunnel: 'in' },
    });
  });

  await step('STS, which a follower forwards, over HTTP and HTTPS', async () => {
    const words = ['-d', 'Version=2011-06-15&Action=GetSessionToken'];
    for (const url of [aws, aws.replace('http', 'https')]) {
      expect(await call(asOwner, url, 'sts', ...words)).toContain('SecretAccessKey');
      expect(await call(asOther, url, 'sts', ...words)).toMatch(REFUSED);
    }
  });

  await step('faults, which only a root may inject', async () => {
    const options = { endpoints: endpoints.websocket, ca: daemon.pems().ca };
    const script = `
      const { KeyspanClient } = require(process.argv[1]);
      KeyspanClient.connect(JSON.parse(process.argv[2])).then(async (client) => {
        console.log(await client.call('ClearFaults').then(() => 'cleared', String));
        await client.close();
      });`;
    const given = JSON.stringify({ ...options, credentials: KNOWN_ACCESS_KEY });
    const words = ['-e', script, packageFile('dist/library/client.cjs'), given];
    expect(await asOwner(process.execPath, ...words)).not.toMatch(REFUSED);
    expect(await asOther(process.execPath, ...words)).toMatch(REFUSED);
  });

  await step('a presigned URL', async () => {
    const s3 = new S3({ endpoint: aws, region: 'us-east-1', credentials: KNOWN_ACCESS_KEY });
    const object = { Bucket: 'reports', Key: 'payroll' };
    await s3.createBucket({ Bucket: object.Bucket });
    await s3.putObject({ ...object, Body: 'salaries' });
    const url = await getSignedUrl(s3, new GetObjectCommand(object));
    s3.destroy();
    expect(await curl(asOwner, url)).toBe('salaries');
    expect(await curl(asOther, url)).toMatch(REFUSED);
  });

  await step("the user's installed CloudHSM client works with an HSM user's password", async () => {
    const prefix = join(folder, 'client');
    const install = ['cloudhsm-client', 'install', '--prefix', prefix, '--endpoint', aws];
    await asOwner(testedNode(), testedFile('dist/cli/keyspan.cjs'), ...install);
    const target = ['-a', cluster?.hsms[0]?.eniIp ?? '', '--hsm-ca-cert', daemon.home.customerCa];
    for (const component of ['cli', 'pkcs11']) {
      const configure = join(prefix, `bin/configure-${component}`);
      await asOwner(configure, ...target, '--disable-key-availability-check');
    }
    const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
    const pin = `${cryptoUser?.username}:${cryptoUser?.password}`;
    const cli = ['CLOUDHSM_ROLE=crypto-user', `CLOUDHSM_PIN=${pin}`, `${prefix}/bin/cloudhsm-cli`];
    const generate = 'key generate-symmetric aes --label of-nobody --key-length-bytes 32';
    await asOther('env', ...cli, ...generate.split(' '));
    const module = ['--module', `${prefix}/lib/libcloudhsm_pkcs11.so`, '--login', '--pin', pin];
    expect(await asOther('pkcs11-tool', ...module, '--list-objects')).toContain('of-nobody');
  });
});

test("another user who reads the browser's command line cannot use its ticket", async () => {
  const { daemon } = await start({ ephemeral: true });
  const { ticketUrl = '' } = await callOperator(daemon.home, 'ConsoleOpen', { withTicket: true });
  const [origin, ticket] = ticketUrl.split('/#ticket=');
  const words = ['-X', 'POST', '-H', `Authorization: Bearer ${ticket}`, `${origin}/api/SignIn`];
  expect(await curl(asOther, ...words)).toContain('AccessDeniedException');
  expect(await curl(asOwner, ...words)).toContain('"secret"');
});

test('the secret is refused over IPv6 too', async ({ skip }) => {
  skip(!listOwnAddresses().includes('::1'), 'this machine has no IPv6');
  const { endpoints } = await start({ bind: '::1' });
  const url = endpoints.aws.replace('127.0.0.1', '[::1]');
  expect(await listKeys(asOwner, url)).toContain('"Keys"');
  expect(await listKeys(asOther, url)).toMatch(REFUSED);
});

test.each<FixtureOptions>([
  { ephemeral: true },
  { auth: 'any' },
  { env: { KEYSPAN_TRUST_LOCAL_USERS: 'true' } },
])('with %j, every user has the secret', async (options) => {
  if (options.ephemeral) needsOneMachine('no home is ephemeral');
  const { endpoints } = await start(options);
  expect(await listKeys(asOther, endpoints.aws)).toContain('"Keys"');
});

test('where the kernel cannot tell, every user has the secret, and status says so', async () => {
  const preload = join(temporaryDirectory(), 'silent-kernel.cjs');
  writeFileSync(
    preload,
    `const fs = require('node:fs');
    const [{ dlopen }, { readFileSync }] = [process, fs];
    process.dlopen = (module, path, ...flags) =>
      dlopen(module, path.includes('koffi') ? '/missing' : path, ...flags);
    fs.readFileSync = (path, ...rest) =>
      String(path).startsWith('/proc/net/') ? '' : readFileSync(path, ...rest);`,
  );
  const { daemon, endpoints } = await start({ env: { NODE_OPTIONS: `--require "${preload}"` } });
  expect(await listKeys(asOther, endpoints.aws)).toContain('"Keys"');
  const status = [testedFile('dist/cli/keyspan.cjs'), 'status', '--home', daemon.home.root];
  expect(await asOwner(testedNode(), ...status)).toContain('Every user of this machine can use');
});
