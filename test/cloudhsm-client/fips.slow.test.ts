// The rules of FIPS mode that AWS's client applies, and the option that lifts one of them.
import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import pkcs11 from 'pkcs11js';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { writeClient } from '../../src/cloudhsm-client/install.js';
import { CA_FILE, Layout } from '../../src/cloudhsm-client/layout.js';
import { runTool } from '../../src/cloudhsm-client/tools.js';
import { KeyStoreScene, KMS_PASSWORD } from '../support/kms/key-store-scene.js';

const PIN = `kmsuser:${KMS_PASSWORD}`;
const ALLOW = '--enable-ecdsa-with-weak-hash-function';
let scene: KeyStoreScene;
let layout: Layout;

async function configure(component: 'cli' | 'pkcs11', ...args: string[]): Promise<void> {
  expect(await runTool(layout.prefix, `configure-${component}`, args)).toBe(0);
}

/** @returns the `data` of the answer */
const cli = (line: string): Promise<unknown> =>
  new Promise((resolve) => {
    const env = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: PIN };
    execFile(layout.path('bin/cloudhsm-cli'), line.split(' '), { env }, (_, output) =>
      resolve(JSON.parse(output).data),
    );
  });

const sign = (curve: string, hash: string): Promise<unknown> =>
  cli(`crypto sign ecdsa --key-filter attr.label=${curve} --hash-function ${hash} --data YWJj`);

beforeAll(async () => {
  // a cluster created through the CloudHSM API is in FIPS mode by default
  scene = await KeyStoreScene.open();
  const home = scene.account.daemon.home.root;
  layout = new Layout(join(home, 'cloudhsm'));
  await writeClient(layout, { prefix: layout.prefix, home });
  writeFileSync(layout.path(CA_FILE), scene.trustAnchor);
  await configure('cli', '--cluster-id', scene.cluster);
  await configure('pkcs11', '--cluster-id', scene.cluster);
  for (const curve of ['secp256r1', 'secp521r1']) {
    const labels = `--public-label public --private-label ${curve}`;
    await cli(
      `key generate-asymmetric-pair ec --curve ${curve} ${labels} --private-attributes sign=true`,
    );
  }
});
afterAll(() => scene[Symbol.asyncDispose]());

test('cloudhsm-cli signs a hash that is weaker than its key only with the option', async () => {
  expect(await sign('secp256r1', 'sha1')).toBe(
    'Digest security strength (80) is weaker than the key security strength (128)',
  );
  expect(await sign('secp521r1', 'sha384')).toMatch(/\(192\) is weaker .* \(256\)/);
  expect(await sign('secp521r1', 'sha512')).toHaveProperty('signature');
  await configure('cli', ALLOW);
  expect(await sign('secp256r1', 'sha1')).toHaveProperty('signature');
});

test('the actions behind the JavaScript client follow both rules', async () => {
  const session = await scene.loginAsKmsUser();
  const spec = { type: 'generic-secret', length: 13 };
  const short = scene.operate('KeyGenerate', { session, spec, key: { label: 'short' } });
  await expect(short).rejects.toThrow('less than 14 bytes');
  const { privateKey } = await scene.operate('KeyGeneratePair', {
    session,
    spec: { type: 'ec', curve: 'secp384r1' },
    publicKey: { label: 'weak' },
    privateKey: { label: 'weak', attributes: { sign: true } },
  });
  const mechanism = { name: 'ecdsa', hash: 'sha256' };
  const request = { session, key: privateKey['key-reference'], mechanism, data: 'YWJj' };
  await expect(scene.operate('KeySign', request)).rejects.toThrow('is weaker than the key');
  await scene.operate('KeySign', { ...request, allowWeakHash: true });
  await scene.operate('UserLogout', { session });
});

test('cloudhsm-cli generates no secret of less than 112 bits', async () => {
  const generate = 'key generate-symmetric generic-secret --label secret --key-length-bytes';
  expect(await cli(`${generate} 13`)).toMatch(/less than 14 bytes .* FIPS mode/);
  expect(await cli(`${generate} 14`)).toHaveProperty('key');
});

function signWithSha1(): Buffer {
  const library = new pkcs11.PKCS11();
  library.load(layout.path('lib/libcloudhsm_pkcs11.so'));
  library.C_Initialize();
  try {
    const [slot = Buffer.alloc(8)] = library.C_GetSlotList(true);
    const session = library.C_OpenSession(slot, pkcs11.CKF_SERIAL_SESSION);
    library.C_Login(session, pkcs11.CKU_USER, PIN);
    library.C_FindObjectsInit(session, [{ type: pkcs11.CKA_LABEL, value: 'secp256r1' }]);
    const [key = Buffer.alloc(8)] = library.C_FindObjects(session, 1);
    library.C_FindObjectsFinal(session);
    library.C_SignInit(session, { mechanism: pkcs11.CKM_ECDSA_SHA1 }, key);
    return library.C_Sign(session, Buffer.from('abc'), Buffer.alloc(64));
  } finally {
    library.C_Finalize();
  }
}

test('the library signs a hash that is weaker than its key only with the option', async () => {
  expect(signWithSha1).toThrow('CKR_FUNCTION_FAILED');
  await configure('pkcs11', ALLOW);
  expect(signWithSha1()).toHaveLength(64);
});
