import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { createPublicKey, generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { connect, type SecureVersion } from 'node:tls';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { referencePem } from '../../../src/cli/cloudhsm/files/reference-pem.js';
import { contentOfPem } from '../../../src/core/cryptography/der.js';
import { packageFile } from '../../../src/core/package-file.js';
import { referenceIn } from '../../support/cluster/reference-file.js';
import { DaemonFixture, signal } from '../../support/daemon/daemon-fixture.js';
import { freePort } from '../../support/free-port.js';
import { blocks, withoutNpm } from '../../support/manual/manual-examples.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { installClient } from '../../support/pkcs11/client-layout.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { NGINX, nginxSettings } from '../../support/programs/nginx.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const PAGE = 'docs/cloudhsm-openssl.md';
const ENGINE = '-engine cloudhsm';
const PROVIDER = '-provider cloudhsm -provider default';
const KINDS = ['rsa', 'ec'] as const;

let daemon: DaemonFixture;
let env: NodeJS.ProcessEnv;
const path = (name: string): string => join(daemon.home.root, name);
const read = (name: string): string => readFileSync(path(name), 'utf8');

function run(line: string, variables: object = {}): { status: number | null; output: string } {
  const [program = '', ...args] = line.split(/ +/);
  const options = { env: { ...env, ...variables }, cwd: path('.'), encoding: 'utf8' } as const;
  const { status, stdout, stderr } = spawnSync(program, args, options);
  return { status, output: stdout + stderr };
}

function succeed(line: string): string {
  const { status, output } = run(line);
  expect(status, output).toBe(0);
  return output;
}

function expectFailure(line: string, cause: string | RegExp, variables: object = {}): void {
  const { status, output } = run(line, variables);
  expect(output).toMatch(cause);
  expect(status).toBe(1);
}

function createKey(name: string, kind: string, attributes = 'sign=true'): void {
  const labels = `--public-label ${name}-public --private-label ${name}`;
  const key = `${kind} ${labels} --private-attributes ${attributes}`;
  succeed(`cloudhsm-cli key generate-asymmetric-pair ${key}`);
  const file = `--encoding reference-pem --path ${name}.key`;
  succeed(`cloudhsm-cli key generate-file ${file} --filter attr.label=${name}`);
}

const sign = (how: string, key: string): string =>
  `openssl dgst ${how} -sha256 -sign ${key} -out signature data`;

function expectSignature(how: string, key: string, options = ''): void {
  writeFileSync(path('public.pem'), publicPem(key));
  succeed(sign(`${how} ${options}`, key));
  succeed(`openssl dgst -sha256 ${options} -verify public.pem -signature signature data`);
}

const publicPem = (key: string): string =>
  createPublicKey(read(key)).export({ type: 'spki', format: 'pem' }).toString();

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 3 });
  env = { ...process.env, ...(await installClient(daemon)).env, SSL_CERT_FILE: devNull };
  writeFileSync(path('data'), 'an order of ten');
  createKey(
    'rsa',
    'rsa --public-exponent 65537 --modulus-size-bits 2048',
    'sign=true decrypt=true',
  );
  createKey('ec', 'ec --curve prime256v1');
  for (const kind of KINDS) {
    succeed(`openssl req ${ENGINE} -x509 -key ${kind}.key -subj /CN=localhost -out ${kind}.crt`);
    writeFileSync(
      path(`web.pem.${kind === 'ec' ? 'ecdsa' : kind}`),
      read(`${kind}.crt`) + read(`${kind}.key`),
    );
  }
});
afterAll(() => daemon?.[Symbol.asyncDispose]());

test("the manual's script makes a certificate", async () => {
  const folder = temporaryDirectory();
  await expectWalkthrough([PAGE], (script) =>
    outputIn(folder, ['bash', '-euc', script], withoutNpm()),
  );
});

test("both answer the checks of AWS's guide", () => {
  expect(succeed('openssl engine -t cloudhsm')).toMatch(/CloudHSM OpenSSL Engine\s+\[ available/);
  const folder = `${env['KEYSPAN_CLOUDHSM_PREFIX']}/lib`;
  expect(succeed(`openssl list -providers -provider-path ${folder} -provider cloudhsm`)).toMatch(
    /name: AWS CloudHSM OpenSSL Provider\s+version: 5.*\s+status: active/,
  );
});

test('installed in /opt/cloudhsm, both are found without any variable', () => {
  const folders = ['-e', '-m'].map((option) => /"(.+)"/.exec(succeed(`openssl version ${option}`)));
  const hidden = ['/opt', ...folders.map((found) => found?.[1] ?? '')];
  const mounts = ['--dev-bind', '/', '/', ...hidden.flatMap((folder) => ['--tmpfs', folder])];
  const script = [
    '"$@" cloudhsm-client install',
    `cp ${env['KEYSPAN_CLOUDHSM_PREFIX']}/etc/*.cfg /opt/cloudhsm/etc`,
    'openssl engine -t cloudhsm',
    'openssl list -providers -provider cloudhsm',
  ].join('\n');
  const command = ['sh', '-ec', script, '-', process.execPath, packageFile('dist/cli/keyspan.cjs')];
  const options = { env: { PATH: process.env['PATH'], KEYSPAN_HOME: daemon.home.root } };
  expect(execFileSync('bwrap', [...mounts, ...command], options).toString()).toMatch(
    /Engine\s+\[ available[^]*OpenSSL Provider/,
  );
});

describe.each([ENGINE, PROVIDER])('with %s', (how) => {
  test('keys in the cluster sign', () => {
    expectSignature(how, 'ec.key');
    expectSignature(how, 'rsa.key');
    expectSignature(how, 'rsa.key', '-sigopt rsa_padding_mode:pss');
  });

  test('ordinary keys sign without a login', () => {
    const pairs = [
      generateKeyPairSync('ec', { namedCurve: 'P-521' }),
      generateKeyPairSync('rsa', { modulusLength: 1024 }),
    ];
    for (const { privateKey } of pairs) {
      writeFileSync(path('plain.key'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
      expect(run(sign(how, 'plain.key'), { CLOUDHSM_PIN: '' }).status).toBe(0);
      writeFileSync(path('public.pem'), publicPem('plain.key'));
      succeed('openssl dgst -sha256 -verify public.pem -signature signature data');
    }
  });

  test('a failed login names its cause', () => {
    const line = sign(how, 'ec.key');
    expectFailure(line, 'CLOUDHSM_PIN is not set', { CLOUDHSM_PIN: '' });
    expectFailure(line, 'incorrect user name or password', { CLOUDHSM_PIN: 'nobody:password' });
    expectFailure(line, 'cannot connect to the cluster', { CLOUDHSM_CONFIG_FILENAME: 'data' });
  });
});

test('without either, OpenSSL refuses to sign with a reference', () => {
  for (const kind of KINDS) expectFailure(`openssl req -new -subj /CN=a -key ${kind}.key`, 'error');
});

test('an EC file as 0.3.0 wrote it still signs', () => {
  const current = contentOfPem(read('ec.key'));
  const reference = Buffer.from(referenceIn(read('ec.key'))?.slice(2) ?? '', 'hex');
  const number = Buffer.concat([Buffer.alloc(17), Buffer.from('KSREF1\0'), reference]);
  const curveAndPoint = current.subarray(-82);
  const der = Buffer.concat([Buffer.from('30770201010420', 'hex'), number, curveAndPoint]);
  const lines = [
    '-----BEGIN EC PRIVATE KEY-----',
    der.toString('base64'),
    '-----END EC PRIVATE KEY-----',
  ];
  writeFileSync(path('old.key'), lines.join('\n'));
  expectSignature(ENGINE, 'old.key');
});

test('a file whose key is missing, unrelated or not for signing is refused', () => {
  const write = (reference: string, pem: string): void => {
    const key = { reference, kind: 'secp256r1', publicPem: pem };
    writeFileSync(path('other.key'), referencePem(key, 'reference-pem') ?? '');
  };
  write('0x00000000007fffff', publicPem('ec.key'));
  expectFailure(sign(ENGINE, 'other.key'), /key not found.*0x00000000007fffff/);
  createKey('unsigning', 'ec --curve prime256v1', 'sign=false');
  expectFailure(sign(ENGINE, 'unsigning.key'), 'needs the attribute sign=true');
  write(referenceIn(read('ec.key')) ?? '', publicPem('unsigning.key'));
  expectFailure(sign(ENGINE, 'other.key'), 'wrong key');
});

test("each refuses what AWS's lacks", () => {
  createKey('p521', 'ec --curve secp521r1');
  expectSignature(PROVIDER, 'p521.key');
  expectFailure(sign(ENGINE, 'p521.key'), 'the curve must be P-256, P-384 or secp256k1');
  succeed('openssl pkeyutl -encrypt -certin -inkey rsa.crt -in data -out secret');
  const decrypt = (how: string): string =>
    `openssl pkeyutl ${how} -decrypt -inkey rsa.key -in secret`;
  expect(succeed(decrypt(PROVIDER))).toBe(read('data'));
  expectFailure(decrypt(ENGINE), 'the engine only signs');
  writeFileSync(path('public.pem'), publicPem('ec.key'));
  expectFailure(`openssl pkeyutl ${PROVIDER} -derive -inkey ec.key -peerkey public.pem`, 'ECDH');
});

test('the engine generates RSA keys in the cluster', () => {
  succeed(`openssl genrsa ${ENGINE} -out generated.key 2048`);
  expectSignature(PROVIDER, 'generated.key');
  const filter = `key-reference=${referenceIn(read('generated.key'))}`;
  expect(succeed(`cloudhsm-cli key list --filter ${filter}`)).toContain('"total_key_count": 1');
  expectFailure(`openssl genrsa ${ENGINE} 1024`, '2048, 3072 or 4096 bits');
  expectFailure(`openssl genrsa ${ENGINE} -primes 3 2048`, 'two primes');
});

/** Resolves if the server proves that it has the key of this certificate. */
async function shakeHands(port: number, kind: 'rsa' | 'ec', version: SecureVersion): Promise<void> {
  const sigalgs =
    kind === 'ec'
      ? 'ECDSA+SHA256'
      : version === 'TLSv1.2'
        ? 'RSA+SHA256'
        : 'RSA-PSS+SHA256:RSA+SHA256';
  const options = { sigalgs, minVersion: version, maxVersion: version, ca: read(`${kind}.crt`) };
  const socket = connect({ port, host: '127.0.0.1', servername: 'localhost', ...options });
  await once(socket, 'secureConnect').finally(() => socket.destroy());
}

const shakeHandsInEveryWay = (port: number): Promise<unknown> =>
  Promise.all(
    KINDS.flatMap((kind) =>
      (['TLSv1.2', 'TLSv1.3'] as const).map((version) => shakeHands(port, kind, version)),
    ),
  );

async function serve(command: readonly string[], port: number, variables = {}): Promise<void> {
  const [program = '', ...args] = command;
  const options = { env: { ...env, ...variables }, cwd: path('.') };
  // when it stops, Apache signals its whole process group
  const server = spawn(program, args, {
    ...options,
    detached: true,
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const exited = once(server, 'exit');
  onTestFinished(async () => void (server.kill(), await exited));
  await expect.poll(() => shakeHands(port, 'ec', 'TLSv1.3')).toBeUndefined();
}

const forEachKind = (lines: string): string =>
  KINDS.map((kind) => lines.replaceAll('web', kind)).join('\n');

async function startNginx(firstLine: string, variables = {}, rsaKey = 'rsa.key'): Promise<number> {
  const port = await freePort();
  const settings = nginxSettings(PAGE, port)
    .replace('ssl_engine cloudhsm;', firstLine)
    .replace(/ssl_certificate web.*\n.*/, forEachKind)
    .replace('rsa.key', rsaKey);
  writeFileSync(path('nginx.conf'), `daemon off;\n${settings}`);
  await serve([NGINX, '-p', path('.'), '-e', 'stderr', '-c', 'nginx.conf'], port, variables);
  return port;
}

test('nginx serves TLS 1.2 and 1.3 through the provider', async () => {
  writeFileSync(path('openssl.cnf'), blocks(PAGE, 'ini').join(''));
  const port = await startNginx('env OPENSSL_CONF;', { OPENSSL_CONF: path('openssl.cnf') });
  await expect(shakeHandsInEveryWay(port)).resolves.toHaveLength(4);
});

test('HAProxy does too, from a worker that cannot start programs', async () => {
  const port = await freePort();
  const confinement = process.getuid?.() === 0 ? `chroot ${temporaryDirectory()}\nuser nobody` : '';
  const settings = blocks(PAGE, 'haproxy').join('').replace('8443', String(port));
  writeFileSync(path('haproxy.cfg'), settings.replace('global', `global\n${confinement}`));
  await serve(['/usr/sbin/haproxy', '-W', '-q', '-f', 'haproxy.cfg'], port);
  await expect(shakeHandsInEveryWay(port)).resolves.toHaveLength(4);
});

test('Apache does too, through the engine', async () => {
  const port = await freePort();
  const modules = ['mpm_event', 'authz_core', 'ssl'].map(
    (name) => `LoadModule ${name}_module /usr/lib/apache2/modules/mod_${name}.so`,
  );
  const user = process.getuid?.() === 0 ? ['User www-data', 'Group www-data'] : [];
  const own = ['ServerName localhost', 'PidFile apache.pid', 'ErrorLog apache.log'];
  const settings = blocks(PAGE, 'apache')
    .join('')
    .replace('8443', String(port))
    .replace(/SSLCertificateFile.*\n.*/, forEachKind);
  writeFileSync(path('apache.conf'), [...modules, ...user, ...own, settings].join('\n'));
  await serve(['/usr/sbin/apache2', '-d', path('.'), '-f', 'apache.conf', '-DFOREGROUND'], port);
  await expect(shakeHandsInEveryWay(port)).resolves.toHaveLength(4);
});

test("nginx logs a missing key, instead of taking it for a client's mistake", async () => {
  const key = { reference: '0x00000000007fffff', kind: 'rsa', publicPem: publicPem('rsa.key') };
  writeFileSync(path('deleted.key'), referencePem(key, 'reference-pem') ?? '');
  const port = await startNginx('ssl_engine cloudhsm;', {}, 'deleted.key');
  await expect(shakeHands(port, 'rsa', 'TLSv1.3')).rejects.toThrow('internal error');
  await expect.poll(() => read('nginx.log'), { timeout: 5_000 }).toContain('key not found');
});

test('a server that becomes a daemon releases the pipes of whoever started it', async () => {
  const port = await freePort();
  writeFileSync(path('daemon.cfg'), blocks(PAGE, 'haproxy').join('').replace('8443', String(port)));
  const args = ['-D', '-p', 'haproxy.pid', '-f', 'daemon.cfg'];
  const { error } = spawnSync('/usr/sbin/haproxy', args, { env, cwd: path('.'), timeout: 20_000 });
  onTestFinished(() => void process.kill(Number(read('haproxy.pid'))));
  expect(error).toBeUndefined();
  await expect(shakeHandsInEveryWay(port)).resolves.toHaveLength(4);
});

test('no handshake of nginx and the engine fails while each HSM is killed in turn', async () => {
  const port = await startNginx('ssl_engine cloudhsm;');
  const killing = { isOver: false };
  const load = async (): Promise<void> => {
    while (!killing.isOver) await shakeHandsInEveryWay(port);
  };
  const kill = async (): Promise<void> => {
    for (const { id, pid } of await daemon.hsms()) {
      signal(pid, 'SIGKILL');
      await expect.poll(async () => (await daemon.hsm(id)).pid).not.toBe(pid);
    }
  };
  await Promise.all([load(), kill().finally(() => (killing.isOver = true))]);
});

test('threads and forked children sign, also after a restart of Keyspan', async () => {
  const source = join(import.meta.dirname, 'signer.c');
  execFileSync('cc', ['-pthread', source, '-lcrypto', '-o', path('signer')]);
  const signers = ['engine ec.key', 'provider rsa.key'].map((args) => {
    const signer = spawn(path('signer'), args.split(' '), {
      env,
      cwd: path('.'),
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    onTestFinished(() => void signer.kill());
    const lines = createInterface(signer.stdout)[Symbol.asyncIterator]();
    return async () => (signer.stdin.write('\n'), (await lines.next()).value);
  });
  const signAll = (): Promise<string[]> => Promise.all(signers.map((round) => round()));
  expect(await signAll()).toEqual(['signed', 'signed']);
  await daemon.down();
  await daemon.up();
  expect(await signAll()).toEqual(['signed', 'signed']);
});
