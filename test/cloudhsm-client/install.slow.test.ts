// Each test installs a client of its own.
// @module-tag long
import { spawnSync } from 'node:child_process';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pkcs11 from 'pkcs11js';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { install } from '../../src/cloudhsm-client/install.js';
import { CA_FILE, Layout } from '../../src/cloudhsm-client/layout.js';
import { runTool } from '../../src/cloudhsm-client/tools.js';
import { DaemonFixture, signal } from '../support/daemon/daemon-fixture.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const ROOT_KEY = { accessKeyId: 'rootkey', secretAccessKey: 'not-the-default' };
let shared: DaemonFixture;
let daemon: DaemonFixture;
let layout: Layout;
let pin = '';

beforeAll(async () => {
  shared = DaemonFixture.prepare();
  writeFileSync(shared.home.config, JSON.stringify({ ...ROOT_KEY, pkcs11Profile: 'softhsm' }));
  await shared.up({ hsms: 2, port: 0 });
});
afterAll(() => shared?.[Symbol.asyncDispose]());

/** Installs the client that the functions below use, and leaves it unconfigured. */
async function installFor(fixture: DaemonFixture): Promise<void> {
  daemon = fixture;
  pin = `crypto_user:${(await callOperator(daemon.home, 'Credentials')).cryptoUser?.password}`;
  layout = new Layout(join(temporaryDirectory(), `it's a "préfix"`));
  using _ = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await install({ prefix: layout.prefix, home: daemon.home.root });
}

async function installAndConfigure(fixture = shared): Promise<void> {
  await installFor(fixture);
  copyFileSync(daemon.home.customerCa, layout.path(CA_FILE));
  await configure(`--cluster-id ${(await daemon.status()).cluster.id}`);
}

/** Runs a program without the test's environment, as `sudo` does. */
function run(program: string, args: string, env: object = {}): { stdout: string; stderr: string } {
  const options = {
    env: { ...env },
    encoding: 'utf8',
    cwd: layout.prefix,
    timeout: 60_000,
  } as const;
  return spawnSync(program, args.split(' '), options);
}

function cli(args: string): { data: unknown; stderr: string } {
  const login = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: pin };
  const { stdout, stderr } = run(layout.path('bin/cloudhsm-cli'), args, login);
  return { data: JSON.parse(stdout).data, stderr };
}

function tool(args: string): string {
  const { stdout, stderr } = run(
    '/usr/bin/pkcs11-tool',
    `--module ./lib/libcloudhsm_pkcs11.so ${args}`,
  );
  return stdout + stderr;
}

async function configure(args: string): Promise<void> {
  for (const name of ['configure-cli', 'configure-pkcs11']) {
    expect(await runTool(layout.prefix, name, args.split(' '))).toBe(0);
  }
}

function expectBothToFail(message: string, reason = ''): void {
  const { data, stderr } = cli('user list');
  expect(data).toBe(message);
  expect(stderr).toContain(reason);
  const printed = tool('--list-slots');
  for (const part of [message, reason, 'C_Initialize failed: rv = CKR_DEVICE_ERROR']) {
    expect(printed).toContain(part);
  }
}

test("each step of the setup that is missing fails with AWS's message", async () => {
  await installFor(shared);
  const address = (await daemon.hsms())[0]?.eniIp;
  expectBothToFail('Config key hostname has invalid value %%HSM_IP_ADDRESS%%', ' --cluster-id ID');
  expect(run(layout.path('bin/configure-cli'), '-a 127.0.0.99')).toMatchObject({
    status: 0,
    stderr: '',
  });
  await configure('-a 127.0.0.99');
  const ca = layout.path('etc/customerCA.crt');
  expectBothToFail(
    `Could not read configuration-referenced file hsm_ca_file at location ${ca}: ` +
      'No such file or directory',
  );
  copyFileSync(daemon.home.awsRoot, ca);
  expectBothToFail('Failed to initialize hsm1 context', 'has the address 127.0.0.99');
  await configure(`-a 127.0.0.99 ${address}`);
  expectBothToFail('Failed to initialize hsm1 context', 'must be the CA with which the cluster');
  const tilde = run(layout.path('bin/configure-cli'), '--hsm-ca-cert=~/ca.crt');
  for (const { stderr } of [tilde, cli('user list')]) expect(stderr).toContain('~ is not expanded');
  run(layout.path('bin/configure-cli'), '--hsm-ca-cert etc/customerCA.crt');
  copyFileSync(daemon.home.customerCa, ca);
  expect(cli('user list')).toEqual({ data: { users: expect.any(Array) }, stderr: '' });
  const [log = ''] = readdirSync(layout.path('run')).filter((name) => name.includes('cli'));
  expect(readFileSync(layout.path(`run/${log}`), 'utf8')).toMatch(/ERROR[^]*INFO .* Connected to/);
});

interface Application {
  readonly library: pkcs11.PKCS11;
  readonly slot: Buffer;
  readonly session: Buffer;
  /** The end of the test does this too. */
  readonly close: () => void;
}

/** Loads the library into this process and logs in. */
function openLibrary(): Application {
  const library = new pkcs11.PKCS11();
  library.load(layout.path('lib/libcloudhsm_pkcs11.so'));
  library.C_Initialize();
  let isOpen = true;
  const close = (): void => {
    if (isOpen) library.C_Finalize();
    isOpen = false;
  };
  onTestFinished(close);
  const [slot = Buffer.alloc(8), ...others] = library.C_GetSlotList(true);
  expect(others).toEqual([]);
  const session = library.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION);
  expect(() => library.C_Login(session, pkcs11.CKU_USER, pin.split(':')[1])).toThrow(
    'PIN_INCORRECT',
  );
  library.C_Login(session, pkcs11.CKU_USER, pin);
  return { library, slot, session, close };
}

function generate({ library, session }: Application, isToken: boolean): Buffer {
  return library.C_GenerateKey(session, { mechanism: pkcs11.CKM_GENERIC_SECRET_KEY_GEN }, [
    { type: pkcs11.CKA_VALUE_LEN, value: 32 },
    { type: pkcs11.CKA_TOKEN, value: isToken },
  ]);
}

function sign({ library, session }: Application, key: Buffer): Buffer {
  library.C_SignInit(session, { mechanism: pkcs11.CKM_SHA256_HMAC }, key);
  return library.C_Sign(session, Buffer.from('an order'), Buffer.alloc(32));
}

test("the library has AWS's slot, label and profile, although the daemon's is softhsm", async () => {
  await installAndConfigure();
  const { library, slot, session } = openLibrary();
  expect(slot.readBigUInt64LE()).toBe(2_305_843_009_213_693_953n);
  expect(library.C_GetSessionInfo(session).slotID).toEqual(slot);
  expect(library.C_GetTokenInfo(slot).label.trim()).toBe('hsm1');
  expect(() => library.C_GetTokenInfo(Buffer.of(1, 0, 0, 0, 0, 0, 0, 0))).toThrow(
    'SLOT_ID_INVALID',
  );
  expect(() => library.C_SeedRandom(session, Buffer.of(1))).toThrow('FUNCTION_NOT_SUPPORTED');
  library.C_CloseAllSessions(slot);
  expect(() => library.C_GetSessionInfo(session)).toThrow('SESSION_HANDLE_INVALID');
});

test('the audit log explains a PIN without its user', async () => {
  await installAndConfigure();
  openLibrary();
  const audit = await daemon.auditLog();
  expect(audit).toContain('the PIN must have the form user:password');
  expect(audit).not.toContain(pin.split(':')[1]);
});

test('configure warns of a client certificate and key that are swapped', async () => {
  await installFor(shared);
  const { clientCertificate: certificate, clientKey: key } = daemon.home;
  const files = `--client-cert-hsm-tls-file ${key} --client-key-hsm-tls-file ${certificate}`;
  expect(run(layout.path('bin/configure-dyn'), files)).toMatchObject({
    status: 0,
    stderr: expect.stringContaining('the certificate and its key are swapped'),
  });
});

test('a call with too much data ends its operation, and keeps the login', async () => {
  await installAndConfigure();
  const application = openLibrary();
  const { library, session } = application;
  const own = generate(application, false);
  library.C_SignInit(session, { mechanism: pkcs11.CKM_SHA256_HMAC }, own);
  expect(() => library.C_SignUpdate(session, Buffer.alloc(17 << 20))).toThrow('DATA_LEN_RANGE');
  expect(sign(application, own)).toHaveLength(32);
});

test('an application learns that a change of its password has logged it out', async () => {
  const own = DaemonFixture.ofTest();
  await own.up({ hsms: 1 });
  await installAndConfigure(own);
  const { library, session } = openLibrary();
  const password = 'another-password';
  cli(`user change-password --username crypto_user --role crypto-user --password ${password}`);
  pin = `crypto_user:${password}`;
  const CKS_RW_PUBLIC_SESSION = 2;
  await expect.poll(() => library.C_GetSessionInfo(session).state).toBe(CKS_RW_PUBLIC_SESSION);
  library.C_Login(session, pkcs11.CKU_USER, pin);
});

test('the library has certificates only while certificate storage is enabled', async () => {
  await installAndConfigure();
  copyFileSync(daemon.home.customerCa, layout.path('ca.pem'));
  const write = `--login --pin ${pin} --write-object ca.pem --type cert --label anchor`;
  expect(tool(write)).toContain('CKR_FUNCTION_FAILED');
  await runTool(layout.prefix, 'configure-pkcs11', ['--enable-certificate-storage']);
  expect(tool(write)).toContain('Created certificate');
  await runTool(layout.prefix, 'configure-pkcs11', ['--disable-certificate-storage']);
  expect(tool('--list-objects --type cert')).not.toContain('anchor');
});

test('keys sign while each HSM is killed in turn, and on one HSM without the availability check', async () => {
  const own = DaemonFixture.ofTest();
  await own.up({ hsms: 2, port: 0 });
  await installAndConfigure(own);
  const application = openLibrary();
  const key = generate(application, true);
  const unused = generate(application, true);
  const signature = sign(application, key);
  for (const { pid } of await daemon.hsms()) {
    signal(pid, 'SIGKILL');
    expect(sign(application, key)).toEqual(signature);
    await expect.poll(async () => (await daemon.hsms()).some((one) => one.pid === pid)).toBe(false);
    await daemon.allActive();
  }
  await callOperator(daemon.home, 'HsmStop', { id: (await daemon.hsms())[0]?.id });
  expect(sign(application, key)).toEqual(signature);
  expect(() => sign(application, unused)).toThrow('CKR_FUNCTION_FAILED');
  sign(application, generate(application, false));
  application.close();

  await callOperator(daemon.home, 'HsmRemove', { id: (await daemon.hsms())[0]?.id });
  await configure(`--cluster-id ${(await daemon.status()).cluster.id}`);
  const create = 'key generate-symmetric aes --label one --key-length-bytes 32';
  for (const command of [create, 'key list']) {
    expect(cli(command).data).toMatch(/must be available on at least 2 HSMs/);
  }
  const keygen = `--login --pin ${pin} --keygen --key-type AES:32 --private --sensitive`;
  expect(tool(keygen)).toContain('CKR_FUNCTION_FAILED');
  await configure('--disable-key-availability-check');
  expect(cli(create).data).toHaveProperty('key');
  const unchecked = openLibrary();
  for (const one of [key, generate(unchecked, true)]) sign(unchecked, one);
});

test('on another machine, the client needs the AWS endpoint and an access key', async () => {
  await installAndConfigure();
  const { aws: endpoint } = (await daemon.status()).endpoints;
  const path = layout.path('etc/keyspan.json');
  const { home: _, ...record } = JSON.parse(readFileSync(path, 'utf8'));
  writeFileSync(path, JSON.stringify(record));
  expectBothToFail('Failed to initialize hsm1 context', '--store-access-key');
  const env = {
    AWS_ACCESS_KEY_ID: ROOT_KEY.accessKeyId,
    AWS_SECRET_ACCESS_KEY: ROOT_KEY.secretAccessKey,
  };
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const [name, value] of Object.entries({ ...env, AWS_SESSION_TOKEN: '' })) {
    vi.stubEnv(name, value);
  }
  await install({ prefix: layout.prefix, endpoint, storeAccessKey: true });
  expect(cli('key list').data).toHaveProperty('matched_keys');
  const slots = tool('--list-slots');
  expect(slots).toMatch(/token label +: hsm1/);
  expect(slots).not.toContain('ERROR');
});
