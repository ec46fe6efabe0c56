// The engine and the provider in web servers, with unusual keys, and while HSMs fail.
// In CI, openssl.slow.test.ts covers the engine and the provider.
// @module-tag long
// @module-tag apache
// @module-tag bwrap
// @module-tag haproxy
// @module-tag nginx
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { connect, type SecureVersion } from 'node:tls';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { referencePem } from '../../../src/cloudhsm-client/cli/files/reference-pem.js';
import { contentOfPem } from '../../../src/core/cryptography/der.js';
import { packageFile } from '../../../src/core/package-file.js';
import { referenceIn } from '../../support/cluster/reference-file.js';
import { signal } from '../../support/daemon/daemon-fixture.js';
import { failNextCall } from '../../support/faults/call-fault.js';
import { freePort } from '../../support/free-port.js';
import { blocks, withoutNpm } from '../../support/manual/manual-examples.js';
import { expectWalkthrough } from '../../support/manual/walkthrough.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { NGINX, nginxSettings } from '../../support/programs/nginx.js';
import {
  ENGINE,
  KINDS,
  OpenSslScene,
  PROVIDER,
  sign,
} from '../../support/programs/openssl-scene.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const PAGE = 'docs/guides/cloudhsm-client.md';
const readExample = (name: string): string =>
  readFileSync(packageFile(`examples/tools/${name}`), 'utf8');

let scene: OpenSslScene;

beforeAll(async () => {
  scene = await OpenSslScene.start({ hsms: 3, faults: true });
  for (const kind of KINDS) {
    scene.succeed(
      `openssl req ${ENGINE} -x509 -key ${kind}.key -subj /CN=localhost -out ${kind}.crt`,
    );
    scene.write(
      `web.pem.${kind === 'ec' ? 'ecdsa' : kind}`,
      scene.read(`${kind}.crt`) + scene.read(`${kind}.key`),
    );
  }
});
afterAll(() => scene?.[Symbol.asyncDispose]());

test("the manual's script makes a certificate", async () => {
  const folder = temporaryDirectory();
  await expectWalkthrough([`${PAGE}#use-openssl`], (script) =>
    outputIn(folder, ['bash', '-euc', script], withoutNpm()),
  );
});

test('installed in /opt/cloudhsm, both are found without any variable', () => {
  const folders = ['-e', '-m'].map((option) =>
    /"(.+)"/.exec(scene.succeed(`openssl version ${option}`)),
  );
  const hidden = ['/opt', ...folders.map((found) => found?.[1] ?? '')];
  const mounts = ['--dev-bind', '/', '/', ...hidden.flatMap((folder) => ['--tmpfs', folder])];
  const script = [
    '"$@" cloudhsm-client install',
    `cp ${scene.env['KEYSPAN_CLOUDHSM_PREFIX']}/etc/*.cfg /opt/cloudhsm/etc`,
    'openssl engine -t cloudhsm',
    'openssl list -providers -provider cloudhsm',
  ].join('\n');
  const command = ['sh', '-ec', script, '-', process.execPath, packageFile('dist/cli/keyspan.cjs')];
  const options = { env: { PATH: process.env['PATH'], KEYSPAN_HOME: scene.daemon.home.root } };
  expect(execFileSync('bwrap', [...mounts, ...command], options).toString()).toMatch(
    /Engine\s+\[ available[^]*OpenSSL Provider/,
  );
});

describe.each([ENGINE, PROVIDER])('with %s', (how) => {
  test('keys in the cluster sign with PSS', () => {
    scene.expectSignature(how, 'rsa.key', '-sigopt rsa_padding_mode:pss');
  });

  test('ordinary keys sign without a login', () => {
    const pairs = [
      generateKeyPairSync('ec', { namedCurve: 'P-521' }),
      generateKeyPairSync('rsa', { modulusLength: 1024 }),
    ];
    for (const { privateKey } of pairs) {
      scene.write('plain.key', privateKey.export({ type: 'pkcs8', format: 'pem' }));
      expect(scene.run(sign(how, 'plain.key'), { CLOUDHSM_PIN: '' }).status).toBe(0);
      scene.write('public.pem', scene.publicPem('plain.key'));
      scene.succeed('openssl dgst -sha256 -verify public.pem -signature signature data');
    }
  });

  test('a failed login names its cause', () => {
    const line = sign(how, 'ec.key');
    scene.expectFailure(line, 'CLOUDHSM_PIN is not set', { CLOUDHSM_PIN: '' });
    scene.expectFailure(line, 'cannot connect to the cluster', {
      CLOUDHSM_CONFIG_FILENAME: 'data',
    });
  });
});

test('an EC file as 0.3.0 wrote it still signs', () => {
  const current = contentOfPem(scene.read('ec.key'));
  const reference = Buffer.from(referenceIn(scene.read('ec.key'))?.slice(2) ?? '', 'hex');
  const number = Buffer.concat([Buffer.alloc(17), Buffer.from('KSREF1\0'), reference]);
  const curveAndPoint = current.subarray(-82);
  const der = Buffer.concat([Buffer.from('30770201010420', 'hex'), number, curveAndPoint]);
  const lines = [
    '-----BEGIN EC PRIVATE KEY-----',
    der.toString('base64'),
    '-----END EC PRIVATE KEY-----',
  ];
  scene.write('old.key', lines.join('\n'));
  scene.expectSignature(ENGINE, 'old.key');
});

test('a file whose key is missing, unrelated or not for signing is refused', () => {
  const write = (reference: string, pem: string): void => {
    const key = { reference, kind: 'secp256r1', publicPem: pem };
    scene.write('other.key', referencePem(key, 'reference-pem') ?? '');
  };
  write('0x00000000007fffff', scene.publicPem('ec.key'));
  scene.expectFailure(sign(ENGINE, 'other.key'), /key not found.*0x00000000007fffff/);
  scene.createKey('unsigning', 'ec --curve prime256v1', 'sign=false');
  scene.expectFailure(sign(ENGINE, 'unsigning.key'), 'needs the attribute sign=true');
  write(referenceIn(scene.read('ec.key')) ?? '', scene.publicPem('unsigning.key'));
  scene.expectFailure(sign(ENGINE, 'other.key'), 'wrong key');
});

test("each refuses what AWS's lacks", () => {
  scene.createKey('p521', 'ec --curve secp521r1');
  scene.expectSignature(PROVIDER, 'p521.key');
  scene.expectFailure(sign(ENGINE, 'p521.key'), 'the curve must be P-256, P-384 or secp256k1');
  scene.write('public.pem', scene.publicPem('ec.key'));
  const derive = `openssl pkeyutl ${PROVIDER} -derive -inkey ec.key -peerkey public.pem`;
  scene.expectFailure(derive, 'ECDH');
  scene.expectFailure(derive.replace(ENGINE, PROVIDER), 'ECDH');
  scene.expectFailure(`openssl genrsa ${ENGINE} 1024`, '2048, 3072 or 4096 bits');
  scene.expectFailure(`openssl genrsa ${ENGINE} -primes 3 2048`, 'two primes');
});

test('each command that generates an RSA key does so in the cluster, or not at all', () => {
  scene.write(
    'engine.cnf',
    'openssl_conf = init\n[init]\nengines = engines\n[engines]\ncloudhsm = cloudhsm\n' +
      '[cloudhsm]\ndefault_algorithms = ALL\n',
  );
  for (const [line, variables] of [
    [`openssl req ${ENGINE} -newkey rsa:2048 -nodes -subj /CN=a -keyout new.key`, {}],
    [`openssl genpkey ${ENGINE} -algorithm RSA -out new.key`, {}],
    ['openssl genrsa -out new.key', { OPENSSL_CONF: 'engine.cnf' }],
  ] as const) {
    const wrongPin = { ...variables, CLOUDHSM_PIN: 'nobody:password' };
    scene.expectFailure(line, 'the engine could not start', wrongPin);
    scene.succeed(line, variables);
    expect(referenceIn(scene.read('new.key')), line).toMatch(/^0x/);
  }
});

test('the engine repeats a generation only if it cannot have happened', async () => {
  const line = `openssl genrsa ${ENGINE} -out repeated.key 2048`;
  const call = 'C_GenerateKeyPair';
  await failNextCall(scene.daemon, { call, code: 'USER_NOT_LOGGED_IN' });
  scene.succeed(line);
  await failNextCall(scene.daemon, { call, code: 'DEVICE_ERROR' });
  scene.expectFailure(line, 'no HSM answered');
});

test(
  'the provider decrypts with OpenSSL 3.5 if implicit rejection is off',
  () => {
    const openssl = join(condaPackages('openssl=3.5'), 'bin/openssl');
    scene.succeed('openssl pkeyutl -encrypt -inkey rsa.key -in data -out secret');
    const decrypt = `${openssl} pkeyutl ${PROVIDER} -decrypt -inkey rsa.key -in secret`;
    for (const value of [0, 1]) {
      const output = scene.succeed(`${decrypt} -pkeyopt rsa_pkcs1_implicit_rejection:${value}`);
      expect(output).toBe(scene.read('data'));
    }
  },
  INSTALL_TIMEOUT_MS,
);

test(
  'the provider refuses OpenSSL 4, where it could not sign',
  { timeout: INSTALL_TIMEOUT_MS },
  () => {
    const openssl = join(condaPackages('openssl=4.0'), 'bin/openssl');
    scene.expectFailure(
      `${openssl} list -providers ${PROVIDER}`,
      'needs OpenSSL 3, but this is 4.0',
    );
  },
);

/** Resolves if the server proves that it has the key of this certificate. */
async function shakeHands(port: number, kind: 'rsa' | 'ec', version: SecureVersion): Promise<void> {
  const sigalgs =
    kind === 'ec'
      ? 'ECDSA+SHA256'
      : version === 'TLSv1.2'
        ? 'RSA+SHA256'
        : 'RSA-PSS+SHA256:RSA+SHA256';
  const options = {
    sigalgs,
    minVersion: version,
    maxVersion: version,
    ca: scene.read(`${kind}.crt`),
  };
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
  const options = { env: { ...scene.env, ...variables }, cwd: scene.path('.') };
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
  const settings = nginxSettings(readExample('nginx.conf'), port)
    .replace('ssl_engine cloudhsm;', firstLine)
    .replace(/ssl_certificate web.*\n.*/, forEachKind)
    .replace('rsa.key', rsaKey);
  scene.write('nginx.conf', `daemon off;\n${settings}`);
  await serve([NGINX, '-p', scene.path('.'), '-e', 'stderr', '-c', 'nginx.conf'], port, variables);
  return port;
}

test('nginx serves TLS 1.2 and 1.3 through the provider', async () => {
  scene.write('openssl.cnf', blocks(PAGE, 'ini').join(''));
  const port = await startNginx('env OPENSSL_CONF;', { OPENSSL_CONF: scene.path('openssl.cnf') });
  await expect(shakeHandsInEveryWay(port)).resolves.toHaveLength(4);
});

test('HAProxy does too, from a worker that cannot start programs', async () => {
  const port = await freePort();
  const confinement = process.getuid?.() === 0 ? `chroot ${temporaryDirectory()}\nuser nobody` : '';
  const settings = readExample('haproxy.cfg').replace('8443', String(port));
  scene.write('haproxy.cfg', settings.replace('global', `global\n${confinement}`));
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
  const settings = readExample('apache.conf')
    .replace('8443', String(port))
    .replace(/SSLCertificateFile.*\n.*/, forEachKind);
  scene.write('apache.conf', [...modules, ...user, ...own, settings].join('\n'));
  await serve(
    ['/usr/sbin/apache2', '-d', scene.path('.'), '-f', 'apache.conf', '-DFOREGROUND'],
    port,
  );
  await expect(shakeHandsInEveryWay(port)).resolves.toHaveLength(4);
});

test("nginx logs a missing key, instead of taking it for a client's mistake", async () => {
  const key = {
    reference: '0x00000000007fffff',
    kind: 'rsa',
    publicPem: scene.publicPem('rsa.key'),
  };
  scene.write('deleted.key', referencePem(key, 'reference-pem') ?? '');
  const port = await startNginx('ssl_engine cloudhsm;', {}, 'deleted.key');
  await expect(shakeHands(port, 'rsa', 'TLSv1.3')).rejects.toThrow('internal error');
  await expect.poll(() => scene.read('nginx.log')).toContain('key not found');
});

test('a server that becomes a daemon releases the pipes of whoever started it', async () => {
  const port = await freePort();
  scene.write('daemon.cfg', readExample('haproxy.cfg').replace('8443', String(port)));
  const args = ['-D', '-p', 'haproxy.pid', '-f', 'daemon.cfg'];
  const { error } = spawnSync('/usr/sbin/haproxy', args, {
    env: scene.env,
    cwd: scene.path('.'),
    timeout: 20_000,
  });
  onTestFinished(() => void process.kill(Number(scene.read('haproxy.pid'))));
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
    for (const { id, pid } of await scene.daemon.hsms()) {
      signal(pid, 'SIGKILL');
      await expect.poll(async () => (await scene.daemon.hsm(id)).pid).not.toBe(pid);
    }
  };
  await Promise.all([load(), kill().finally(() => (killing.isOver = true))]);
});

test('threads and forked children sign, also after a restart of Keyspan', async () => {
  const source = join(import.meta.dirname, 'signer.c');
  execFileSync('cc', ['-pthread', source, '-lcrypto', '-o', scene.path('signer')]);
  const signers = ['engine ec.key', 'provider rsa.key'].map((args) => {
    const signer = spawn(scene.path('signer'), args.split(' '), {
      env: scene.env,
      cwd: scene.path('.'),
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    onTestFinished(() => void signer.kill());
    const lines = createInterface(signer.stdout)[Symbol.asyncIterator]();
    return async () => (signer.stdin.write('\n'), (await lines.next()).value);
  });
  const signAll = (): Promise<string[]> => Promise.all(signers.map((round) => round()));
  expect(await signAll()).toEqual(['signed', 'signed']);
  await scene.daemon.down();
  await scene.daemon.up();
  expect(await signAll()).toEqual(['signed', 'signed']);
  await scene.daemon.allActive();
});
