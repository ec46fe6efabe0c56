// These tests share one daemon, one installed client and one build of the programs.
import { execFile, spawn } from 'node:child_process';
import { createPublicKey, verify } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { DaemonFixture, signal } from '../support/daemon/daemon-fixture.js';
import { RunDirectory } from '../support/daemon/run-directory.js';
import { installClient, type InstalledClient } from '../support/pkcs11/client-layout.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { javaOptions } from '../support/programs/java.js';

const QUICK_START = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC';
const PROVIDER = 'com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider';
const MESSAGE = Buffer.from('an order');
const KEYSPAN = packageFile('dist/cli/keyspan.cjs');
const JDKS = [
  ['the JDK on the PATH', (): string => 'java'],
  ["conda-forge's newest JDK", (): string => join(condaPackages('openjdk'), 'lib/jvm/bin/java')],
] as const;
const STORE_OPTIONS = '-storetype CLOUDHSM -storepass changeit -keypass changeit';

let daemon: DaemonFixture;
let client: InstalledClient;
let jar = '';
let classPath = '';

const environment = (more: object = {}): NodeJS.ProcessEnv => ({
  ...process.env,
  ...client.env,
  KEYSPAN_HOME: daemon.home.root,
  JAVA_TOOL_OPTIONS: QUICK_START,
  ...more,
});

/** For the runs that load the compiler of the JDK on the PATH. */
const compilerEnv = (): object => ({ JAVA_TOOL_OPTIONS: javaOptions() });

async function run(program: string, args: readonly string[], env: object = {}): Promise<string> {
  const options = { env: environment(env), cwd: daemon.home.root, timeout: 120_000 };
  return (await promisify(execFile)(program, args, options)).stdout;
}

const keyspan = (line: string): Promise<string> =>
  run(process.execPath, [KEYSPAN, ...line.split(' ')]);

const runStoreTool = (name: string, line: string): Promise<string> =>
  run(name, ['-J-cp', `-J${jar}`, ...`${STORE_OPTIONS} ${line}`.split(' ')]);

/** Expects a program to pass this many checks, and to fail none. */
function expectChecks(output: string, count: number): void {
  const lines = output.trim().split('\n');
  expect(lines.filter((line) => !line.startsWith('ok '))).toEqual([]);
  expect(lines).toHaveLength(count);
}

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2, port: 0, faults: true });
  client = await installClient(daemon);
  jar = client.layout.path('java/cloudhsm-jce-5.18.0.jar');
  classPath = `classes:${jar}`;
  const folder = packageFile('test/java/programs');
  const sources = readdirSync(folder).map((name) => join(folder, name));
  await run(
    'javac',
    ['-encoding', 'UTF-8', '-cp', jar, '-d', 'classes', ...sources],
    compilerEnv(),
  );
}, 180_000);
afterAll(() => daemon?.[Symbol.asyncDispose]());

test("it refuses what AWS's provider refuses", async () => {
  const args = ['-cp', classPath, 'Refusals', client.user, client.password];
  expectChecks(await run('java', args, { HSM_USER: undefined, HSM_PASSWORD: undefined }), 7);
});

describe('with clear key extraction and plain ECDH', () => {
  const configure = (verb: string) =>
    client.configure(
      'jce',
      `--${verb}-clear-key-extraction-in-software`,
      `--${verb}-ecdh-without-kdf`,
    );
  beforeAll(() => configure('enable'));
  afterAll(() => configure('disable'));

  test.concurrent.each(JDKS)(
    'every algorithm agrees with %s',
    async (_, findJava) =>
      expectChecks(await run(findJava(), ['-cp', classPath, 'Algorithms']), 70),
    INSTALL_TIMEOUT_MS,
  );
});

test('keytool creates an RSA key, and jarsigner and JSSE use it', async () => {
  const store = `-keystore store.p12 -providerClass ${PROVIDER}`;
  await runStoreTool(
    'keytool',
    `${store} -genkeypair -alias Server -keyalg RSA -keysize 2048 -dname CN=localhost`,
  );
  const [list, handshakes] = await Promise.all([
    runStoreTool('keytool', `${store} -list`),
    run('java', ['-cp', classPath, 'Handshake', 'store.p12', 'Server']),
    runStoreTool('jarsigner', `${store} -signedjar signed.jar ${jar} Server`),
  ]);
  expect(list).toMatch(/^Server, .*PrivateKeyEntry/m);
  expectChecks(handshakes, 5);
  expect(await run('jarsigner', ['-verify', 'signed.jar'])).toContain('jar verified');
});

describe('as the first provider in java.security', () => {
  const security = '-Djava.security.properties=first.security';

  beforeAll(async () => {
    const providers = [PROVIDER, 'SUN', 'SunRsaSign', 'SunEC', 'SunJSSE', 'SunJCE'];
    const lines = providers.map((name, index) => `security.provider.${index + 1}=${name}\n`);
    writeFileSync(join(daemon.home.root, 'first.security'), lines.join(''));
    const key = '-alias Edge -keyalg EC -keysize 256 -dname CN=localhost';
    await runStoreTool('keytool', `-J${security} -keystore ec.p12 -genkeypair ${key}`);
  });

  test.concurrent.each(JDKS)(
    'JSSE of %s signs with an EC key in the HSM, and keeps its own keys out of it',
    async (_, findJava) => {
      // unlike X25519, the provider could generate keys for this group
      const group = '-Djdk.tls.namedGroups=secp256r1';
      const args = [security, group, '-cp', classPath, 'Handshake', 'ec.p12', 'Edge'];
      expectChecks(await run(findJava(), args), 5);
    },
    INSTALL_TIMEOUT_MS,
  );
});

test('the jar works from another class loader, under another name, and merged into another jar', async () => {
  const copy = (await keyspan('cloudhsm-client jar --copy-to lib --jce-version 5.9.0')).trim();
  expect(copy).toBe(join(daemon.home.root, 'lib/cloudhsm-jce-5.9.0.jar'));
  await run('jar', ['uf', copy, '-C', 'classes', 'Check.class']);
  const args = [
    `-Dkeyspan.cloudhsm.prefix=${client.layout.prefix}`,
    '-cp',
    'classes',
    'OtherLoader',
    copy,
  ];
  expect(await run('java', args, { KEYSPAN_CLOUDHSM_PREFIX: 'elsewhere' })).toBe('CloudHSM 16\n');
  await expect(keyspan('cloudhsm-client jar --copy-to lib --jce-version ../1')).rejects.toThrow(
    'must be a version',
  );
});

test('a client whose Node.js has moved says to install it again', async () => {
  const folder = join(daemon.home.root, 'moved/libexec');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'keyspan-bridge.args'), `${join(folder, 'node')}\n`);
  await expect(
    run('java', ['-cp', classPath, 'Signer'], { KEYSPAN_CLOUDHSM_PREFIX: 'moved' }),
  ).rejects.toThrow(/ProviderInitializationException: .*node no longer exists.*install" again/);
});

test('the example passes', async () => {
  const example = packageFile('examples/java/OrderSignerTest.java');
  expect(await run('java', ['-ea', '-cp', jar, example], compilerEnv())).toContain('passed');
});

test('a drill advises in the terms of Java', async () => {
  using directory = new RunDirectory();
  const java = ['java', '-cp', join(daemon.home.root, 'classes'), 'OtherLoader', jar];
  const { stdout } = await directory.run(
    ['--cloudhsm-client', '--drill=cloudhsm-throttles', '--', ...java],
    { JAVA_TOOL_OPTIONS: QUICK_START },
  );
  expect(stdout).toContain('What to do: After an InternalException');
});

describe('a running application', () => {
  let signer: ReturnType<typeof start>;
  let publicKey = '';

  function start(env: object = {}) {
    const options = { env: environment(env), cwd: daemon.home.root };
    const child = spawn('java', ['-cp', classPath, 'Signer'], options);
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const read = async (): Promise<string> => String((await lines.next()).value);
    const ask = (command: string): Promise<string> => (child.stdin.write(`${command}\n`), read());
    return { child, read, ask };
  }

  function expectSignature(signature: string, spki = publicKey): void {
    expect(signature).toMatch(/^[\w+/=]+$/);
    const key = createPublicKey({ key: Buffer.from(spki, 'base64'), format: 'der', type: 'spki' });
    expect(verify('sha256', MESSAGE, key, Buffer.from(signature, 'base64'))).toBe(true);
  }

  beforeAll(async () => {
    signer = start();
    publicKey = await signer.read();
  });
  afterAll(() => void signer?.child.kill());

  test('shares keys with cloudhsm-cli and PKCS #11', async () => {
    const cli = async (line: string) => JSON.parse(await run('cloudhsm-cli', line.split(' '))).data;
    const library = client.layout.path('lib/libcloudhsm_pkcs11.so');
    const tool = (line: string): Promise<string> =>
      run('pkcs11-tool', ['--module', library, '--login', '--pin', client.pin, ...line.split(' ')]);
    const file = (name: string): string => readFileSync(join(daemon.home.root, name), 'base64');
    writeFileSync(join(daemon.home.root, 'message'), MESSAGE);
    const signed = await cli(
      'crypto sign ecdsa --key-filter attr.label=from-java ' +
        '--hash-function sha256 --data-path message',
    );
    const key = {
      key: Buffer.from(publicKey, 'base64'),
      format: 'der',
      type: 'spki',
      dsaEncoding: 'ieee-p1363',
    } as const;
    expect(verify('sha256', MESSAGE, key, Buffer.from(signed.signature, 'base64'))).toBe(true);
    expectSignature(await signer.ask(`reference ${signed['key-reference']}`));
    await cli('key set-attribute --filter attr.label=from-java --name id --value 0x07');
    await tool('--sign -m ECDSA-SHA256 -f openssl -i message -o signature --id 07');
    expectSignature(file('signature'));
    await cli(
      'key generate-asymmetric-pair ec --curve secp256r1 --public-label cli-public ' +
        '--private-label from-cli --private-attributes sign=true',
    );
    await tool('--read-object --type pubkey --label cli-public -o public.der');
    expectSignature(await signer.ask('label from-cli'), file('public.der'));
  });

  test('notices that a key has lost or gained a usage since it was found', async () => {
    const setSign = (value: boolean) =>
      run(
        'cloudhsm-cli',
        `key set-attribute --filter attr.label=from-java --name sign --value ${value}`.split(' '),
      );
    await setSign(false);
    expect(await signer.ask('sign')).toMatch(/KeyUsageException: .*CKA_SIGN is false/);
    await signer.ask('reload');
    await setSign(true);
    expectSignature(await signer.ask('sign'));
  });

  test.each(['SESSION_HANDLE_INVALID', 'USER_NOT_LOGGED_IN'])(
    'recovers from CKR_%s',
    async (code) => {
      await keyspan(`fault add --call C_Sign --error CKR_${code}`);
      expectSignature(await signer.ask('sign'));
    },
  );

  test.each([
    ['SESSION_HANDLE_INVALID', 'before', 'AES'],
    ['SESSION_HANDLE_INVALID', 'after', 'connection was lost'],
    ['USER_NOT_LOGGED_IN', 'after', 'AuthenticationException'],
  ])('generates one key despite CKR_%s %s the call', async (code, when, answer) => {
    await keyspan(`fault add --call C_GenerateKey --error CKR_${code} --when ${when}`);
    expect(await signer.ask(`generate ${code}-${when}`)).toContain(answer);
    expect(await signer.ask(`count ${code}-${when}`)).toBe('1');
  });

  test.each([
    ['FUNCTION_FAILED', /InternalException: .* could not queue the request for processing/],
    ['DEVICE_REMOVED', /ProviderException: The underlying Provider connection was lost/],
  ])("gets AWS's exception for CKR_%s, and can go on", async (code, exception) => {
    await keyspan(`fault add --call C_Sign --error CKR_${code}`);
    expect(await signer.ask('sign')).toMatch(exception);
    expectSignature(await signer.ask('sign'));
  });

  test.each(['C_FindObjectsInit', 'C_SignInit'])('gets the faults of %s', async (call) => {
    await keyspan(`fault add --call ${call} --error CKR_DEVICE_ERROR`);
    expect(await signer.ask('label from-java')).toContain('connection was lost');
    expectSignature(await signer.ask('label from-java'));
  });

  test('loses no signature when an HSM is killed under load', async () => {
    expect(await signer.ask('load')).toBe('signing');
    const pid = (await daemon.hsms())[0]?.pid;
    signal(pid, 'SIGKILL');
    await expect
      .poll(async () => (await daemon.hsms()).some((one) => one.pid === pid), { timeout: 30_000 })
      .toBe(false);
    await daemon.allActive();
    expect(await signer.ask('stop')).toBe('no failure');
  });

  async function startWithOldPassword(): Promise<typeof signer> {
    const setPassword = (verb: string, password: string): Promise<string> => {
      writeFileSync(join(daemon.home.root, 'password'), password);
      return keyspan(`user ${verb} rotated --password-file password`);
    };
    await setPassword('create', 'first-password');
    const started = start({ HSM_USER: 'rotated', HSM_PASSWORD: 'first-password' });
    onTestFinished(() => void started.child.kill());
    await started.read();
    await setPassword('change-password', 'second-password');
    return started;
  }

  test('logs in again after a restart unless its password has changed', async () => {
    const outdated = await startWithOldPassword();
    await daemon.down();
    await daemon.up({ hsms: 2, port: 0 });
    await daemon.allActive();
    expectSignature(await signer.ask('sign'));
    const refusal = /AuthenticationException: .*could not log in again.*Incorrect credentials/;
    expect(await outdated.ask('sign')).toMatch(refusal);
    expect(await outdated.ask('sign')).toMatch(refusal);
  });

  test('leaves no process behind', async () => {
    const bridge = await signer.ask('children');
    expect(bridge).toMatch(/^\d+$/);
    signer.child.kill('SIGKILL');
    await once(signer.child, 'exit');
    const isRunning = (): boolean => existsSync(`/proc/${bridge}/exe`);
    await expect.poll(isRunning, { timeout: 30_000 }).toBe(false);
  });
});
