// @module-tag long
// The provider with the JDK's tools, the newest JDK, other clients, and failing HSMs.
// @module-tag jdk
import { verify } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { signal } from '../support/daemon/daemon-fixture.js';
import { RunDirectory } from '../support/daemon/run-directory.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import {
  expectChecks,
  expectSignature,
  JavaScene,
  MESSAGE,
  QUICK_START,
} from '../support/programs/java-scene.js';

const PROVIDER = 'com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider';
const findNewestJava = (): string => join(condaPackages('openjdk'), 'lib/jvm/bin/java');
const JDKS = [
  ['the JDK on the PATH', (): string => 'java'],
  ["conda-forge's newest JDK", findNewestJava],
] as const;
const STORE_OPTIONS = '-storetype CLOUDHSM -storepass changeit -keypass changeit';
const DAEMON = { hsms: 2, port: 0, faults: true };

let scene: JavaScene;

const runStoreTool = (name: string, line: string): Promise<string> =>
  scene.run(name, ['-J-cp', `-J${scene.jar}`, ...`${STORE_OPTIONS} ${line}`.split(' ')]);

beforeAll(async () => {
  scene = await JavaScene.start(DAEMON, ['Algorithms', 'Handshake', 'OtherLoader', 'Signer']);
});
afterAll(() => scene?.[Symbol.asyncDispose]());

test(
  "every algorithm agrees with conda-forge's newest JDK",
  async () => {
    onTestFinished(await scene.allowClearSecrets());
    expectChecks(await scene.run(findNewestJava(), ['-cp', scene.classPath, 'Algorithms']), 70);
  },
  INSTALL_TIMEOUT_MS,
);

test('keytool creates an RSA key, and jarsigner and JSSE use it', async () => {
  const store = `-keystore store.p12 -providerClass ${PROVIDER}`;
  await runStoreTool(
    'keytool',
    `${store} -genkeypair -alias Server -keyalg RSA -keysize 2048 -dname CN=localhost`,
  );
  const [list, handshakes] = await Promise.all([
    runStoreTool('keytool', `${store} -list`),
    scene.java(['Handshake', 'store.p12', 'Server']),
    runStoreTool('jarsigner', `${store} -signedjar signed.jar ${scene.jar} Server`),
  ]);
  expect(list).toMatch(/^Server, .*PrivateKeyEntry/m);
  expectChecks(handshakes, 5);
  expect(await scene.run('jarsigner', ['-verify', 'signed.jar'])).toContain('jar verified');
});

describe('as the first provider in java.security', () => {
  const security = '-Djava.security.properties=first.security';

  beforeAll(async () => {
    const providers = [PROVIDER, 'SUN', 'SunRsaSign', 'SunEC', 'SunJSSE', 'SunJCE'];
    const lines = providers.map((name, index) => `security.provider.${index + 1}=${name}\n`);
    writeFileSync(scene.path('first.security'), lines.join(''));
    const key = '-alias Edge -keyalg EC -keysize 256 -dname CN=localhost';
    await runStoreTool('keytool', `-J${security} -keystore ec.p12 -genkeypair ${key}`);
  });

  test.concurrent.each(JDKS)(
    'JSSE of %s signs with an EC key in the HSM, and keeps its own keys out of it',
    async (_, findJava) => {
      // unlike X25519, the provider could generate keys for this group
      const group = '-Djdk.tls.namedGroups=secp256r1';
      const args = [security, group, '-cp', scene.classPath, 'Handshake', 'ec.p12', 'Edge'];
      expectChecks(await scene.run(findJava(), args), 5);
    },
    INSTALL_TIMEOUT_MS,
  );
});

test('the jar works from another class loader, under another name, and merged into another jar', async () => {
  const copy = (
    await scene.keyspan('cloudhsm-client jar --copy-to lib --jce-version 5.9.0')
  ).trim();
  expect(copy).toBe(scene.path('lib/cloudhsm-jce-5.9.0.jar'));
  await scene.run('jar', ['uf', copy, '-C', 'classes', 'Check.class']);
  const args = [
    `-Dkeyspan.cloudhsm.prefix=${scene.client.layout.prefix}`,
    '-cp',
    'classes',
    'OtherLoader',
    copy,
  ];
  expect(await scene.run('java', args, { KEYSPAN_CLOUDHSM_PREFIX: 'elsewhere' })).toBe(
    'CloudHSM 16\n',
  );
  await expect(
    scene.keyspan('cloudhsm-client jar --copy-to lib --jce-version ../1'),
  ).rejects.toThrow('must be a version');
});

test('a client whose Node.js has moved says to install it again', async () => {
  const folder = scene.path('moved/libexec');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'keyspan-bridge.args'), `${join(folder, 'node')}\n`);
  await expect(
    scene.java(['Signer', 'unused'], { KEYSPAN_CLOUDHSM_PREFIX: 'moved' }),
  ).rejects.toThrow(/ProviderInitializationException: .*node no longer exists.*install" again/);
});

test('a drill advises in the terms of Java', async () => {
  using directory = new RunDirectory('drill');
  const java = ['java', '-cp', scene.path('classes'), 'OtherLoader', scene.jar];
  const { stdout } = await directory.run(
    ['--cloudhsm', '--only=cloudhsm-throttles', '--', ...java],
    { JAVA_TOOL_OPTIONS: QUICK_START },
  );
  expect(stdout).toContain('Fix:  After an InternalException');
});

test('an application shares keys with cloudhsm-cli and PKCS #11', async () => {
  const signer = await scene.startSigner('from-java');
  const cli = async (line: string) =>
    JSON.parse(await scene.run('cloudhsm-cli', line.split(' '))).data;
  const library = scene.client.layout.path('lib/libcloudhsm_pkcs11.so');
  const tool = (line: string): Promise<string> =>
    scene.run('pkcs11-tool', [
      '--module',
      library,
      '--login',
      '--pin',
      scene.client.pin,
      ...line.split(' '),
    ]);
  const file = (name: string): string => readFileSync(scene.path(name), 'base64');
  writeFileSync(scene.path('message'), MESSAGE);
  const signed = await cli(
    'crypto sign ecdsa --key-filter attr.label=from-java ' +
      '--hash-function sha256 --data-path message',
  );
  const key = {
    key: Buffer.from(signer.publicKey, 'base64'),
    format: 'der',
    type: 'spki',
    dsaEncoding: 'ieee-p1363',
  } as const;
  expect(verify('sha256', MESSAGE, key, Buffer.from(signed.signature, 'base64'))).toBe(true);
  expectSignature(await signer.ask(`reference ${signed['key-reference']}`), signer);
  await cli('key set-attribute --filter attr.label=from-java --name id --value 0x07');
  await tool('--sign -m ECDSA-SHA256 -f openssl -i message -o signature --id 07');
  expectSignature(file('signature'), signer);
  await cli(
    'key generate-asymmetric-pair ec --curve secp256r1 --public-label cli-public ' +
      '--private-label from-cli --private-attributes sign=true',
  );
  await tool('--read-object --type pubkey --label cli-public -o public.der');
  expectSignature(await signer.ask('label from-cli'), { publicKey: file('public.der') });
});

test('an application loses no signature when an HSM is killed under load', async () => {
  const signer = await scene.startSigner('under-load');
  expect(await signer.ask('load')).toBe('signing');
  const pid = (await scene.daemon.hsms())[0]?.pid;
  signal(pid, 'SIGKILL');
  await expect
    .poll(async () => (await scene.daemon.hsms()).some((one) => one.pid === pid))
    .toBe(false);
  await scene.daemon.allActive();
  expect(await signer.ask('stop')).toBe('no failure');
});

test('an application logs in again after a restart unless its password has changed', async () => {
  const setPassword = (verb: string, password: string): Promise<string> => {
    writeFileSync(scene.path('password'), password);
    return scene.keyspan(`user ${verb} rotated --password-file password`);
  };
  await setPassword('create', 'first-password');
  const [signer, outdated] = await Promise.all([
    scene.startSigner('restarted'),
    scene.startSigner('outdated', { HSM_USER: 'rotated', HSM_PASSWORD: 'first-password' }),
  ]);
  await setPassword('change-password', 'second-password');
  await scene.daemon.down();
  await scene.daemon.up(DAEMON);
  await scene.daemon.allActive();
  expectSignature(await signer.ask('sign'), signer);
  const refusal = /AuthenticationException: .*could not log in again.*Incorrect credentials/;
  expect(await outdated.ask('sign')).toMatch(refusal);
  expect(await outdated.ask('sign')).toMatch(refusal);
});

test('a login that ends while a key is generated does not cause a second key', async () => {
  const password = 'the-same-password';
  writeFileSync(scene.path('password'), password);
  await scene.keyspan('user create interrupted --password-file password');
  const signer = await scene.startSigner('first', {
    HSM_USER: 'interrupted',
    HSM_PASSWORD: password,
  });
  const { home } = scene.daemon;
  const admin = { username: 'admin', role: 'admin' };
  const { cluster } = await scene.daemon.status();
  const credentials = await callOperator(home, 'Credentials');
  const login = { cluster: cluster.id, ...admin, password: credentials.admin?.password };
  const { session } = await callOperator(home, 'UserLogin', login);
  const action = { do: 'delay', ms: 1_000 };
  const rule = { operation: 'key-generate', when: 'after', nth: 1, times: 1, action };
  for (const { id } of cluster.hsms) await callOperator(home, 'FaultAdd', { hsm: id, rule });
  onTestFinished(async () => void (await callOperator(home, 'FaultClear')));
  const answer = signer.ask('create C_GenerateKey once');
  const countWaiting = async (): Promise<number> =>
    (await callOperator(home, 'FaultList')).faults.filter(({ seen }) => seen === 0).length;
  await expect.poll(countWaiting).toBeLessThan(2);
  // ends the login, and lets the provider log in again
  const user = { username: 'interrupted', role: 'crypto-user', password };
  await callOperator(home, 'UserChangePassword', { session, ...user });
  const expected = (await answer) === 'created' ? /^1$/ : /^[01]$/;
  expect(await signer.ask('count once')).toMatch(expected);
});

test('a killed application leaves no process behind', async () => {
  const { child, ask } = await scene.startSigner('killed');
  const bridge = await ask('children');
  expect(bridge).toMatch(/^\d+$/);
  child.kill('SIGKILL');
  await once(child, 'exit');
  await expect.poll(() => existsSync(`/proc/${bridge}/exe`)).toBe(false);
});
