import { randomBytes, X509Certificate } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { keyspan, type Outcome } from '../../support/daemon/command.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';
import { inShell } from '../../support/daemon/shell.js';
import { useCommands } from '../../support/daemon/everyday.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { OperatorResults, StatusDocument } from '../../../src/protocol/keyspan/operator.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const { daemon, home, path, text } = useCommands();
let status: StatusDocument;
let credentials: OperatorResults['Credentials'];
beforeAll(async () => {
  await text('key create --alias a');
  status = await daemon.status();
  credentials = await callOperator(daemon.home, 'Credentials');
});

const run = (args: readonly string[], input?: Uint8Array): Promise<Outcome> =>
  quickKeyspan(args, { home, ...(input ? { input } : {}) });
/** Each command is run to completion at least once in a real process, as users run it. */
const runProcess = (args: readonly string[], input: Uint8Array = Buffer.alloc(0)) =>
  keyspan(args, { home, input });
const json = ({ stdout }: Outcome): unknown => JSON.parse(stdout.toString());

describe('a running installation', () => {
  test('status', async () => {
    const document = await run(['status', '--json']);
    expect(document.code).toBe(0);
    const current = await daemon.status();
    expect(json(document)).toEqual(current);
    const { id, eniIp, pid, keys } = current.cluster.hsms[0] ?? expect.unreachable();
    const shown = (await runProcess(['status'])).stdout.toString();
    expect(shown).toMatch(/is READY/);
    expect(shown).toMatch(RegExp(`^${id} +us-east-1a +ACTIVE +${eniIp} +${pid} +${keys}$`, 'm'));
  });

  test('up prints the status', async () => {
    const outcome = await runProcess(['up', '--detach', '--json']);
    expect(outcome.code).toBe(0);
    expect(json(outcome)).toEqual(await daemon.status());
  });

  test('env', async () => {
    const variables = json(await run(['env', '--json'])) as Record<string, string>;
    expect(variables).toMatchObject({
      KEYSPAN_HOME: home,
      KEYSPAN_ENDPOINTS: status.endpoints.websocket[0],
      AWS_ENDPOINT_URL: status.endpoints.aws,
      AWS_ACCESS_KEY_ID: credentials.rootAccessKey.accessKeyId,
      AWS_SECRET_ACCESS_KEY: credentials.rootAccessKey.secretAccessKey,
      AWS_REGION: 'us-east-1',
      AWS_DEFAULT_REGION: 'us-east-1',
    });
    const link = join(temporaryDirectory(), "it's");
    symlinkSync(home, link);
    const shell = (await runProcess(['env', '--home', link])).stdout.toString();
    expect(shell).toContain(String.raw`export KEYSPAN_HOME='${dirname(link)}/it'\''s'` + '\n');
    const github = (await run(['env', '--github'])).stdout.toString();
    expect(github).toContain(`\nKEYSPAN_ENDPOINTS=${status.endpoints.websocket[0]}\n`);
  });

  test('env clears what an earlier AWS login left, in every format', async () => {
    const left = { AWS_SESSION_TOKEN: 'old', AWS_ENDPOINT_URL_KMS: 'old', AWS_PROFILE: 'old' };
    const env = { ...left, KEYSPAN_HOME: home };
    const shell = await inShell('eval "$(keyspan env)"; env | grep ^AWS_', { env });
    expect(shell.stdout).toContain(`AWS_ACCESS_KEY_ID=${credentials.rootAccessKey.accessKeyId}`);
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

  test('env --tls', async () => {
    const variables = json(await run(['env', '--tls', '--json'])) as Record<string, string>;
    const ca = variables['KEYSPAN_CA'] ?? '';
    expect(variables).toMatchObject({
      AWS_ENDPOINT_URL: status.endpoints.aws.replace('http:', 'https:'),
      AWS_CA_BUNDLE: ca,
      NODE_EXTRA_CA_CERTS: ca,
    });
    // a value that Keyspan did not set is not unset
    const unset = async (bundle: string): Promise<string> => {
      const env = { KEYSPAN_CA: ca, AWS_CA_BUNDLE: bundle };
      const { stdout } = await keyspan(['env', '--unset'], { home, env });
      return stdout.toString();
    };
    expect(await unset(ca)).toMatch(/ AWS_CA_BUNDLE$/m);
    expect(await unset('/etc/ssl/company.pem')).not.toContain('AWS_CA_BUNDLE');
  });

  test('credentials', async () => {
    expect(json(await run(['credentials', '--json']))).toEqual(credentials);
    const rows = (await runProcess(['credentials'])).stdout.toString().split('\n');
    const cells = rows.map((row) => row.split(/ +/));
    expect(cells).toContainEqual(['admin', 'password', credentials.admin?.password]);
  });

  test('logs', async () => {
    // a whole id, because a shorter one may be the start of the running HSM's
    const hsm = 'hsm-bbbbbbbbbbb';
    const line = { level: 30, time: '2030-01-01T00:00:00Z', pid: 1, name: 'd', msg: 'up', hsm };
    appendFileSync(daemon.home.daemonLog, `${JSON.stringify(line)}\nplain\n`);
    const shown = (await runProcess(['logs'])).stdout.toString();
    expect(shown).toContain(`\n2030-01-01T00:00:00Z info  d up hsm="${hsm}"\nplain\n`);
    const filtered = await run(['logs', '--hsm', hsm, '--json']);
    expect(json(filtered)).toEqual(line);
  });
});

describe('hsm', () => {
  test('list', async () => {
    const { cluster } = await daemon.status();
    const hsms = cluster.hsms.map((hsm) => ({ ...hsm, cluster: cluster.id }));
    expect(json(await run(['hsm', 'list', '--json']))).toEqual(hsms);
  });

  const expectAudited = (...verbs: string[]) =>
    expect
      .poll(async () => {
        const lines = await text(`audit tail --json --event operator.action -n ${verbs.length}`);
        return lines.split('\n').map((one) => (JSON.parse(one) as { action: string }).action);
      })
      .toEqual(verbs.map((verb) => `hsm ${verb}`));

  test.each([
    ['stop', 'STOPPED', 'start'],
    ['kill', 'KILLED', 'start'],
    ['pause', 'PAUSED', 'resume'],
  ] as const)('%s makes an HSM %s until %s', async (verb, state, back) => {
    const id = status.cluster.hsms[0]?.id ?? '';
    expect(await text(`hsm ${verb} ${id}`)).toBe(`${id} is ${state}`);
    expect(await daemon.hsms()).toMatchObject([{ state }]);
    expect(await text(`hsm ${back} ${id}`)).toMatch(RegExp(`^${id} is [A-Z_]+$`));
    await daemon.hsm(id);
    await expectAudited(verb, back);
  });

  test('crash ends the process of an HSM, which comes back', async () => {
    const [{ id, pid } = expect.unreachable()] = await daemon.hsms();
    expect(await text(`hsm crash ${id}`)).toMatch(RegExp(`^${id} is [A-Z_]+$`));
    await expect.poll(async () => (await daemon.hsm(id)).pid).not.toBe(pid);
    await expectAudited('crash');
  });

  test('a refusal by the daemon exits with 254', async () => {
    const outcome = await runProcess(['hsm', 'remove', status.cluster.hsms[0]?.id ?? '']);
    expect(outcome.code).toBe(254);
    expect(JSON.parse(outcome.stderr)).toMatchObject({
      error: { code: 'KeyspanRefused', message: expect.any(String) },
    });
  });
});

test('fault needs no `up --faults`', async () => {
  expect(await run(['fault', 'list'])).toMatchObject({ code: 0 });
});

describe('call', () => {
  test('prints the result, and with --debug the HSM', async () => {
    writeFileSync(path('blob'), Buffer.from([0, 255]));
    const params = { Plaintext: `fileb://${path('blob')}`, KeyId: 'alias/a' };
    const outcome = await run(['call', 'Encrypt', JSON.stringify(params), '--debug']);
    expect(outcome.code).toBe(0);
    expect(outcome.stderr).toContain(status.cluster.hsms[0]?.id);
    const { CiphertextBlob } = json(outcome) as { CiphertextBlob: string };
    const decrypted = await run(['call', 'Decrypt', JSON.stringify({ CiphertextBlob })]);
    expect(json(decrypted)).toMatchObject({ Plaintext: 'AP8=' });
  });

  test('reads parameters from a file', async () => {
    writeFileSync(path('params.json'), '{"NumberOfBytes": 6}');
    const outcome = await run(['call', 'GenerateRandom', `file://${path('params.json')}`]);
    expect(json(outcome)).toEqual({ Plaintext: expect.stringMatching(/^.{8}$/) });
  });

  test('a refusal exits with 254 and is printed on standard error', async () => {
    const outcome = await runProcess(['call', 'DescribeKey', '{"KeyId":"alias/none"}']);
    expect(outcome).toMatchObject({ code: 254, stdout: Buffer.alloc(0) });
    expect(JSON.parse(outcome.stderr)).toMatchObject({
      error: { code: 'NotFoundException', message: expect.stringContaining('alias/none') },
    });
  });
});

describe('encrypt and decrypt', () => {
  const key = ['--key', 'alias/a'];
  const leftovers = (): string[] => readdirSync(home).filter((name) => name.endsWith('.partial'));

  test.each([0, 1, 65_536, 1_000_000])('%i bytes from file to file', async (length) => {
    const [plain, encrypted, decrypted] = [path('p'), path('s'), path('o')];
    writeFileSync(plain, randomBytes(length));
    expect((await run(['encrypt', plain, '-o', encrypted, ...key])).code).toBe(0);
    expect((await run(['decrypt', encrypted, '-o', decrypted])).code).toBe(0);
    expect(readFileSync(decrypted).equals(readFileSync(plain))).toBe(true);
    expect(leftovers()).toEqual([]);
  });

  test('with --json, each names its output and counts the bytes that it has written', async () => {
    const [plain, encrypted, decrypted] = [path('p'), path('s'), path('o')];
    writeFileSync(plain, 'hello');
    expect(json(await run(['encrypt', plain, '-o', encrypted, '--json', ...key]))).toEqual({
      output: encrypted,
      bytes: readFileSync(encrypted).length,
    });
    expect(json(await run(['decrypt', encrypted, '-o', decrypted, '--json']))).toEqual({
      output: decrypted,
      bytes: 5,
    });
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
    const [output, kept] = [path('gone'), path('kept')];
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
  const principal = 'arn:aws:iam::123456789012:user/alice';
  const out = path('alice');
  const args = ['cert', 'issue', '--principal', principal, '--days', '7'];
  expect(json(await run([...args, '--out', out, '--json']))).toMatchObject({
    certificate: `${out}/client.crt`,
    privateKey: `${out}/client.key`,
    serverCa: `${out}/customerCA.crt`,
  });
  const issued = new X509Certificate(readFileSync(`${out}/client.crt`));
  expect(issued.subjectAltName).toContain(principal);
  expect(Math.round((Date.parse(issued.validTo) - Date.now()) / 86_400_000)).toBe(7);
  expect(statSync(`${out}/client.key`).mode & 0o777).toBe(0o600);
  expect((await runProcess(args)).stdout.toString()).toMatch(
    /^-----BEGIN PRIVATE KEY-[^]*-END CERTIFICATE-----\n$/,
  );
});

test('down --delete deletes only Keyspan homes', async () => {
  const unrelatedFolder = path('stranger');
  mkdirSync(unrelatedFolder);
  writeFileSync(`${unrelatedFolder}/precious`, '');
  const refused = await runProcess(['down', '--delete', '--home', unrelatedFolder]);
  expect(refused.code).toBe(1);
  expect(refused.stderr).toContain('KeyspanRefused');
  expect(existsSync(`${unrelatedFolder}/precious`)).toBe(true);
  const other = path('other-home');
  mkdirSync(`${other}/secrets`, { recursive: true });
  writeFileSync(`${other}/secrets/installation.key`, '');
  expect((await run(['down', '--delete', '--home', other])).code).toBe(0);
  expect(existsSync(other)).toBe(false);
});

test('up refuses to make a persistent installation ephemeral', async () => {
  const other = path('kept-home');
  mkdirSync(`${other}/store`, { recursive: true });
  const refused = await run(['up', '--ephemeral', '--home', other]);
  expect(refused.code).toBe(1);
  expect(refused.stderr).toContain('KeyspanRefused');
  expect(readdirSync(other)).toEqual(['store']);
});
