// The components of one installed client: their libraries, their bridges and their rules.
import { execFileSync, spawnSync } from 'node:child_process';
import { createECDH } from 'node:crypto';
import { copyFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pkcs11 from 'pkcs11js';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { CURVES } from '../../src/core/cryptography/curves.js';
import { tryOr } from '../../src/core/fallback.js';
import { packageFile } from '../../src/core/package-file.js';
import { BRIDGE_FAILED, CKA_KEY_REFERENCE } from '../../src/protocol/keyspan/cloudhsm-client.js';
import { P11_DIALECT } from '../../src/protocol/p11/wire.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { installClient, type InstalledClient } from '../support/pkcs11/client-layout.js';
import { WERROR } from '../support/pkcs11/p11-module.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { readCheck, startCheck } from '../support/daemon/records.js';

const LIBRARY = 'lib/libcloudhsm_pkcs11.so';
const daemon = DaemonFixture.prepare();
let client: InstalledClient;

beforeAll(async () => {
  await daemon.up({ hsms: 2 });
  client = await installClient(daemon);
}, 120_000);
afterAll(() => daemon[Symbol.asyncDispose]());

interface Application {
  readonly library: pkcs11.PKCS11;
  readonly slot: Buffer;
  readonly session: Buffer;
}

/** Loads a library into this process and logs in. */
function open(name: string): Application {
  const library = new pkcs11.PKCS11();
  library.load(client.layout.path(name));
  library.C_Initialize();
  onTestFinished(() => library.C_Finalize());
  const [slot = Buffer.alloc(8)] = library.C_GetSlotList(true);
  const session = library.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION);
  library.C_Login(session, pkcs11.CKU_USER, client.pin);
  return { library, slot, session };
}

function find({ library, session }: Application, type: number, value: Buffer | string): Buffer[] {
  library.C_FindObjectsInit(session, [{ type, value }]);
  const found = library.C_FindObjects(session, 10);
  library.C_FindObjectsFinal(session);
  return found;
}

function listSlots(module: string, options: { cwd?: string; env?: object } = {}): string {
  const settings = { cwd: options.cwd, env: { ...options.env }, encoding: 'utf8' } as const;
  const ended = spawnSync('/usr/bin/pkcs11-tool', ['--module', module, '--list-slots'], settings);
  return ended.stdout + ended.stderr;
}

test("the library has AWS's identity", () => {
  const { library, slot } = open(LIBRARY);
  const manufacturerID = expect.stringMatching(/^CloudHSM *$/);
  expect(library.C_GetInfo()).toMatchObject({
    cryptokiVersion: { major: 2, minor: 40 },
    manufacturerID,
    libraryVersion: { major: 5, minor: 18 },
  });
  expect(library.C_GetTokenInfo(slot)).toMatchObject({
    manufacturerID,
    model: expect.stringMatching(/^LS2 *$/),
    firmwareVersion: { major: 10, minor: 23 },
    flags: pkcs11.CKF_RNG | pkcs11.CKF_LOGIN_REQUIRED | pkcs11.CKF_TOKEN_INITIALIZED,
    minPinLen: 8,
    maxPinLen: 32,
  });
});

test("a key's reference is for the other components, also beside the library in one process", () => {
  const create = 'key generate-symmetric aes --label referenced --key-length-bytes 32';
  const printed = execFileSync('cloudhsm-cli', create.split(' '), { env: client.env });
  const digits = JSON.parse(String(printed)).data.key['key-reference'].slice(2);
  const reference = Buffer.from(digits, 'hex');
  const plain = open(LIBRARY);
  // each component has its own handles
  const findKey = (one: Application) => find(one, pkcs11.CKA_LABEL, 'referenced')[0];
  const read = (one: Application): unknown =>
    one.library.C_GetAttributeValue(one.session, findKey(one), [{ type: CKA_KEY_REFERENCE }])[0]
      ?.value;
  for (const component of ['dyn', 'openssl-provider']) {
    const other = open(`libexec/libkeyspan_${component}.so`);
    expect(find(other, CKA_KEY_REFERENCE, reference)).toEqual([findKey(other)]);
    expect(find(other, CKA_KEY_REFERENCE, Buffer.alloc(8))).toEqual([]);
    expect(read(other)).toEqual(reference);
  }
  expect(tryOr(() => find(plain, CKA_KEY_REFERENCE, reference), [])).toEqual([]);
  expect(() => read(plain)).toThrow('CKR_ATTRIBUTE_TYPE_INVALID');
});

test('the library finds its bridge through a relative link, and a stray copy says what it lacks', () => {
  const folder = temporaryDirectory();
  symlinkSync(client.layout.path(LIBRARY), join(folder, 'linked.so'));
  expect(listSlots('./linked.so', { cwd: folder })).toMatch(/token label +: hsm1/);
  const copy = join(folder, 'lib/libkeyspan_unknown.so');
  mkdirSync(join(folder, 'lib'));
  copyFileSync(client.layout.path(LIBRARY), copy);
  expect(listSlots(copy)).toContain('cannot run /opt/cloudhsm/libexec/keyspan-unknown-bridge');
});

/** Writes a changed copy of the library's configuration, and returns its folder. */
function writeConfig(change: (text: string) => string): string {
  const folder = temporaryDirectory();
  const text = readFileSync(client.layout.config('pkcs11'), 'utf8');
  writeFileSync(join(folder, 'own.cfg'), change(text));
  return folder;
}

test('CLOUDHSM_CONFIG_FILENAME names another file for the library', () => {
  const cwd = writeConfig((text) => text.replace('customerCA.crt', 'otherCA.crt'));
  const env = { CLOUDHSM_CONFIG_FILENAME: 'own.cfg' };
  expect(listSlots(client.layout.path(LIBRARY), { cwd, env })).toMatch(/otherCA.crt: No such file/);
});

function deriveRaw({ library, session }: Application): Buffer {
  const { privateKey } = library.C_GenerateKeyPair(
    session,
    { mechanism: pkcs11.CKM_EC_KEY_PAIR_GEN },
    [{ type: pkcs11.CKA_EC_PARAMS, value: Buffer.from(CURVES.secp256r1.parameters) }],
    [{ type: pkcs11.CKA_DERIVE, value: true }],
  );
  const publicData = createECDH('prime256v1').generateKeys();
  const parameter = { type: pkcs11.CK_PARAMS_EC_DH, kdf: pkcs11.CKD_NULL, publicData };
  return library.C_DeriveKey(
    session,
    { mechanism: pkcs11.CKM_ECDH1_DERIVE, parameter },
    privateKey,
    [
      { type: pkcs11.CKA_CLASS, value: pkcs11.CKO_SECRET_KEY },
      { type: pkcs11.CKA_KEY_TYPE, value: pkcs11.CKK_AES },
      { type: pkcs11.CKA_VALUE_LEN, value: 32 },
    ],
  );
}

/** Returns the subjects of what the CloudHSM check finds during `run`. */
async function check(run: () => void): Promise<string[]> {
  await startCheck(daemon.home);
  run();
  const { findings } = await readCheck(daemon.home);
  return findings.map(({ subject }) => subject);
}

test('ECDH without a KDF is refused by default, and is a finding of the check', async () => {
  const subjects = await check(() => {
    expect(() => deriveRaw(open(LIBRARY))).toThrow('CKR_MECHANISM_PARAM_INVALID');
  });
  expect(subjects).toContain('ECDH without a KDF');
});

test('ECDH without a KDF works once it is enabled', async () => {
  await client.configure('pkcs11', '--enable-ecdh-without-kdf');
  onTestFinished(() => client.configure('pkcs11', '--disable-ecdh-without-kdf'));
  const subjects = await check(() => expect(deriveRaw(open(LIBRARY))).toHaveLength(8));
  expect(subjects).not.toContain('ECDH without a KDF');
});

test('each cluster in the file is a slot with its own sessions, login and options', () => {
  const folder = writeConfig((text) => {
    const { clusters, logging } = JSON.parse(text);
    const cluster = { ...clusters[0].cluster, options: { enable_ecdh_without_kdf: true } };
    return JSON.stringify({ clusters: [...clusters, { type: 'hsm1', cluster }], logging });
  });
  vi.stubEnv('CLOUDHSM_CONFIG_FILENAME', join(folder, 'own.cfg'));
  onTestFinished(() => void vi.unstubAllEnvs());
  const first = open(LIBRARY);
  const { library } = first;
  const slots = library.C_GetSlotList(true);
  expect(slots.map((one) => one.toString('hex'))).toEqual(['0100000000000020', '0200000000000020']);
  const slot = slots[1] as Buffer;
  const session = library.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION | pkcs11.CKF_RW_SESSION);
  const second = { library, slot, session };
  expect(library.C_GetSessionInfo(session).slotID).toEqual(slot);
  expect(() => deriveRaw(second)).toThrow('CKR_USER_NOT_LOGGED_IN');
  library.C_Login(session, pkcs11.CKU_USER, client.pin);
  expect(() => deriveRaw(first)).toThrow('CKR_MECHANISM_PARAM_INVALID');
  library.C_DigestInit(session, { mechanism: pkcs11.CKM_SHA256 });
  expect(() => library.C_DigestUpdate(session, Buffer.alloc(17 << 20))).toThrow('DATA_LEN_RANGE');
  library.C_CloseAllSessions(first.slot);
  expect(deriveRaw(second)).toHaveLength(8);
  const third = Buffer.from('0300000000000020', 'hex');
  expect(() => library.C_GetTokenInfo(third)).toThrow('CKR_SLOT_ID_INVALID');
});

/** Starts the JCE provider's bridge as Java does, greets it, and returns its output. */
function greetBridge(...args: string[]): Buffer {
  const words = readFileSync(client.layout.path('libexec/keyspan-bridge.args'), 'utf8');
  const [node = '', ...rest] = words.trimEnd().split('\n');
  const options = { env: {}, input: Buffer.of(P11_DIALECT) };
  return spawnSync(node, [...rest, 'jce-bridge', ...args], options).stdout;
}

test("the bridge takes its caller's configuration, and tells the caller why it fails", () => {
  const { clusters } = JSON.parse(readFileSync(client.layout.config('jce'), 'utf8'));
  const greet = (config: object): Buffer => greetBridge('--config-json', JSON.stringify(config));
  expect(greet({ clusters })).toEqual(Buffer.of(P11_DIALECT));
  const stranger = { ...clusters[0].cluster, servers: [{ hostname: '127.0.0.99' }] };
  const failures = {
    'Failed to initialize hsm1 context': [{ type: 'hsm1', cluster: stranger }],
    'cloudhsm-jce takes only one cluster': [...clusters, ...clusters],
  };
  for (const [message, given] of Object.entries(failures)) {
    const output = greet({ clusters: given });
    expect([output[0], String(output.subarray(1))]).toEqual([BRIDGE_FAILED, message]);
  }
});

test("a program that uses AWS's names compiles against the header, and derives keys", () => {
  const program = join(temporaryDirectory(), 'vendor-names');
  const folders = [
    client.layout.path('include/pkcs11'),
    packageFile('node_modules/pkcs11js/includes/pkcs11'),
  ];
  const source = packageFile('test/cloudhsm-client/vendor-names.c');
  const flags = ['-std=c2x', '-Wall', ...WERROR, ...folders.map((one) => `-I${one}`)];
  execFileSync('cc', [...flags, source, '-ldl', '-o', program]);
  const ended = spawnSync(program, [client.layout.path(LIBRARY), client.pin], { encoding: 'utf8' });
  expect(ended).toMatchObject({ status: 0, stderr: '' });
});
