import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, test } from 'vitest';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { inShell } from '../../support/daemon/shell.js';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';

const installation = useFakeInstallation();

const run = (args: readonly string[], input?: Uint8Array): Promise<Outcome> =>
  quickKeyspan(args, { home: installation.home.root, ...(input ? { input } : {}) });
/** Each command is run to completion at least once in a real process, as users run it. */
const runProcess = (args: readonly string[], input: Uint8Array = Buffer.alloc(0)) =>
  keyspan(args, { home: installation.home.root, input });
const json = ({ stdout }: Outcome): unknown => JSON.parse(stdout.toString());

const CREDENTIALS = {
  rootAccessKey: { accessKeyId: 'AKIDEXAMPLE', secretAccessKey: "it's" },
};

describe('a running installation', () => {
  test('status', async () => {
    const document = await run(['status', '--json']);
    expect(document.code).toBe(0);
    expect(json(document)).toEqual(installation.status());
    const text = (await runProcess(['status'])).stdout.toString();
    expect(text).toMatch(/is READY/);
    expect(text).toMatch(/^hsm-aaaaaaaaaaa +us-east-1a +ACTIVE +127.0.0.1 +7 +3$/m);
  });

  test('up prints the status', async () => {
    const outcome = await runProcess(['up', '--detach', '--json']);
    expect(outcome.code).toBe(0);
    expect(json(outcome)).toEqual(installation.status());
  });

  test('env', async () => {
    installation.admin = () => CREDENTIALS;
    const variables = json(await run(['env', '--json'])) as Record<string, string>;
    expect(variables).toMatchObject({
      KEYSPAN_HOME: installation.home.root,
      KEYSPAN_ENDPOINTS: installation.eni.endpoint,
      AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
      AWS_ACCESS_KEY_ID: 'AKIDEXAMPLE',
      AWS_SECRET_ACCESS_KEY: "it's",
      AWS_REGION: 'us-east-1',
      AWS_DEFAULT_REGION: 'us-east-1',
    });
    const shell = (await runProcess(['env'])).stdout.toString();
    expect(shell).toContain(`export KEYSPAN_HOME='${installation.home.root}'\n`);
    expect(shell).toContain(String.raw`export AWS_SECRET_ACCESS_KEY='it'\''s'` + '\n');
    const github = (await run(['env', '--github'])).stdout.toString();
    expect(github).toContain(`\nKEYSPAN_ENDPOINTS=${installation.eni.endpoint}\n`);
  });

  test('env clears what an earlier AWS login left, in every format', async () => {
    installation.admin = () => CREDENTIALS;
    const left = { AWS_SESSION_TOKEN: 'old', AWS_ENDPOINT_URL_KMS: 'old', AWS_PROFILE: 'old' };
    const env = { ...left, KEYSPAN_HOME: installation.home.root };
    const shell = await inShell('eval "$(keyspan env)"; env | grep ^AWS_', { env });
    expect(shell.stdout).toContain('AWS_ACCESS_KEY_ID=AKIDEXAMPLE');
    expect(shell.stdout).not.toMatch(/SESSION_TOKEN|URL_KMS|PROFILE/);
    const github = await quickKeyspan(['env', '--github'], { env });
    expect(github.stdout.toString()).toMatch(/^AWS_SESSION_TOKEN=\nAWS_ENDPOINT_URL_KMS=\n/);
    const document = await quickKeyspan(['env', '--json'], { env });
    expect(json(document)).toMatchObject({ AWS_SESSION_TOKEN: '', AWS_ENDPOINT_URL_KMS: '' });
    // the AWS CLI fails with an empty profile
    for (const { stdout, stderr } of [github, document]) {
      expect(stdout.toString()).not.toContain('AWS_PROFILE');
      expect(stderr).toContain('cannot unset AWS_PROFILE');
    }
  });

  test('up says that it cannot compare the options of an older daemon', async () => {
    const { code, stderr } = await run(['up', '--faults', '--region', 'us-east-1']);
    expect(code).toBe(0);
    expect(stderr).toMatch(/^Warning: --faults is ignored: an older version is running.*\n$/);
  });

  test('env --tls', async () => {
    installation.admin = () => CREDENTIALS;
    const variables = json(await run(['env', '--tls', '--json'])) as Record<string, string>;
    const ca = variables['KEYSPAN_CA'] ?? '';
    expect(variables).toMatchObject({
      AWS_ENDPOINT_URL: 'https://127.0.0.1:1',
      AWS_CA_BUNDLE: ca,
      NODE_EXTRA_CA_CERTS: ca,
    });
    // a value that Keyspan did not set is not unset
    const unset = async (bundle: string): Promise<string> => {
      const env = { KEYSPAN_CA: ca, AWS_CA_BUNDLE: bundle };
      const { stdout } = await keyspan(['env', '--unset'], { home: installation.home.root, env });
      return stdout.toString();
    };
    expect(await unset(ca)).toMatch(/ AWS_CA_BUNDLE$/m);
    expect(await unset('/etc/ssl/company.pem')).not.toContain('AWS_CA_BUNDLE');
  });

  test('credentials', async () => {
    const document = { admin: { username: 'admin', password: 'secret' } };
    installation.admin = () => document;
    expect(json(await run(['credentials', '--json']))).toEqual(document);
    expect((await runProcess(['credentials'])).stdout.toString()).toMatch(
      /^admin +password +secret$/m,
    );
  });

  test('logs', async () => {
    const line = {
      level: 30,
      time: '2030-01-01T00:00:00Z',
      pid: 1,
      name: 'd',
      msg: 'up',
      hsm: 'hsm-b',
    };
    writeFileSync(installation.home.daemonLog, `${JSON.stringify(line)}\nplain\n`);
    const text = (await runProcess(['logs'])).stdout.toString();
    expect(text).toBe('2030-01-01T00:00:00Z info  d up hsm="hsm-b"\nplain\n');
    const filtered = await run(['logs', '--hsm', 'hsm-b', '--json']);
    expect(json(filtered)).toEqual(line);
  });
});

describe('hsm', () => {
  test('list', async () => {
    expect(json(await run(['hsm', 'list', '--json']))).toEqual(installation.status().cluster.hsms);
  });

  test.each(['start', 'stop', 'kill', 'crash', 'pause', 'resume'])('%s', async (verb) => {
    const id = 'hsm-aaaaaaaaaaa';
    installation.admin = () => ({ id, state: 'KILLED' });
    const outcome = await run(['hsm', verb, id]);
    expect(outcome.code).toBe(0);
    expect(outcome.stdout.toString()).toBe(`${id} is KILLED\n`);
    const action = `Hsm${verb[0]?.toUpperCase()}${verb.slice(1)}`;
    expect(installation.calls).toEqual([{ action, params: { id } }]);
  });

  test('a refusal by the daemon exits with 254', async () => {
    installation.admin = () => ({ error: { code: 'KeyspanRefused', message: 'no such HSM' } });
    const outcome = await runProcess(['hsm', 'kill', 'hsm-x']);
    expect(outcome.code).toBe(254);
    expect(JSON.parse(outcome.stderr)).toEqual({
      error: { code: 'KeyspanRefused', message: 'no such HSM' },
    });
  });
});

describe('call', () => {
  test('prints the result, and with --debug the HSM', async () => {
    writeFileSync(installation.path('blob'), Buffer.from([0, 255]));
    const params = { A: [1], Blob: `fileb://${installation.path('blob')}`, KeyId: 'alias/a' };
    const outcome = await run(['call', 'Echo', JSON.stringify(params), '--debug']);
    expect(outcome.code).toBe(0);
    expect(json(outcome)).toEqual({ A: [1], Blob: 'AP8=', KeyId: 'alias/a' });
    expect(outcome.stderr).toContain('hsm-aaaaaaaaaaa');
  });

  test('reads parameters from a file', async () => {
    writeFileSync(installation.path('params.json'), '{"N": 7}');
    expect(json(await run(['call', 'Echo', `file://${installation.path('params.json')}`]))).toEqual(
      {
        N: 7,
      },
    );
  });

  test('a refusal exits with 254 and is printed on standard error', async () => {
    const outcome = await runProcess(['call', 'Dance', '{}']);
    expect(outcome).toMatchObject({ code: 254, stdout: Buffer.alloc(0) });
    expect(JSON.parse(outcome.stderr)).toEqual({
      error: { code: 'UnknownOperationException', message: 'there is no Dance' },
    });
  });
});

describe('encrypt and decrypt', () => {
  const key = ['--key', 'alias/a'];
  const leftovers = (): string[] =>
    readdirSync(dirname(installation.home.root)).filter((name) => name.endsWith('.partial'));

  test.each([0, 1, 65_536, 1_000_000])('%i bytes from file to file', async (length) => {
    const [plain, encrypted, decrypted] = [
      installation.path('p'),
      installation.path('s'),
      installation.path('o'),
    ];
    writeFileSync(plain, randomBytes(length));
    expect((await run(['encrypt', plain, '-o', encrypted, ...key])).code).toBe(0);
    expect((await run(['decrypt', encrypted, '-o', decrypted])).code).toBe(0);
    expect(readFileSync(decrypted).equals(readFileSync(plain))).toBe(true);
    expect(leftovers()).toEqual([]);
  });

  test('through pipes, bound to a context', async () => {
    const plaintext = randomBytes(200_000);
    const encrypted = await runProcess(['encrypt', '-', ...key, '--context', 'a=b=c'], plaintext);
    expect(encrypted.code).toBe(0);
    expect((await runProcess(['decrypt', '-'], encrypted.stdout)).stdout.equals(plaintext)).toBe(
      true,
    );
    const insisting = await run(['decrypt', '-', '--context', 'a=b=c'], encrypted.stdout);
    expect(insisting.stdout.equals(plaintext)).toBe(true);
    const other = await run(['decrypt', '-', '--context', 'a=x'], encrypted.stdout);
    expect(other.code).toBe(254);
    expect(other.stdout.length).toBe(0);
    expect(other.stderr).toContain('InvalidCiphertextException');
  });

  test('a damaged file leaves the existing output unchanged', async () => {
    const plaintext = randomBytes(200_000);
    const { stdout: encrypted } = await run(['encrypt', '-', ...key], plaintext);
    const flipped = Buffer.from(encrypted);
    flipped[150_000] = (flipped[150_000] ?? 0) ^ 1;
    const damaged = [
      encrypted.subarray(0, -1),
      encrypted.subarray(0, 30),
      Buffer.concat([encrypted, Buffer.of(1)]),
      flipped,
      Buffer.from('something else altogether'),
      Buffer.alloc(0),
    ];
    const [output, kept] = [installation.path('gone'), installation.path('kept')];
    writeFileSync(kept, 'before');
    for (const bytes of damaged) {
      const outcome = await run(['decrypt', '-', '-o', output], bytes);
      expect(outcome.code).toBe(1);
      expect(outcome.stderr).toContain('KeyspanFileFormat');
      await run(['decrypt', '-', '-o', kept], bytes);
    }
    expect(existsSync(output)).toBe(false);
    expect(readFileSync(kept, 'utf8')).toBe('before');
    expect(leftovers()).toEqual([]);
  });

  test('to a device', async () => {
    const outcome = await run(['encrypt', '-', '-o', '/dev/null', ...key], Buffer.from('hi'));
    expect(outcome.code).toBe(0);
    expect(statSync('/dev/null').isCharacterDevice()).toBe(true);
  });
});

test('cert issue writes a key that only its owner can read', async () => {
  const issued = { certificate: 'CERT\n', privateKey: 'KEY\n', serverCa: 'CA\n' };
  installation.admin = () => issued;
  const principal = 'arn:aws:iam::000000000000:user/alice';
  const out = installation.path('alice');
  const args = ['cert', 'issue', '--principal', principal, '--days', '7'];
  expect(json(await run([...args, '--out', out, '--json']))).toEqual({
    certificate: `${out}/client.crt`,
    privateKey: `${out}/client.key`,
    serverCa: `${out}/customerCA.crt`,
  });
  expect(installation.calls).toEqual([
    { action: 'IssueCertificate', params: { principal, days: 7 } },
  ]);
  expect(readFileSync(`${out}/client.crt`, 'utf8')).toBe('CERT\n');
  expect(statSync(`${out}/client.key`).mode & 0o777).toBe(0o600);
  expect((await runProcess(args)).stdout.toString()).toBe('KEY\nCERT\n');
});

test('down --delete deletes only Keyspan homes', async () => {
  const unrelatedFolder = installation.path('stranger');
  mkdirSync(unrelatedFolder);
  writeFileSync(`${unrelatedFolder}/precious`, '');
  const refused = await runProcess(['down', '--delete', '--home', unrelatedFolder]);
  expect(refused.code).toBe(1);
  expect(refused.stderr).toContain('KeyspanRefused');
  expect(existsSync(`${unrelatedFolder}/precious`)).toBe(true);
  const home = installation.path('other-home');
  mkdirSync(`${home}/secrets`, { recursive: true });
  writeFileSync(`${home}/secrets/installation.key`, '');
  expect((await run(['down', '--delete', '--home', home])).code).toBe(0);
  expect(existsSync(home)).toBe(false);
});

test('up refuses to make a persistent installation ephemeral', async () => {
  const home = installation.path('kept-home');
  mkdirSync(`${home}/store`, { recursive: true });
  const refused = await run(['up', '--ephemeral', '--home', home]);
  expect(refused.code).toBe(1);
  expect(refused.stderr).toContain('KeyspanRefused');
  expect(readdirSync(home)).toEqual(['store']);
});
