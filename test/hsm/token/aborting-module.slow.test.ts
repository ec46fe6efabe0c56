// A build of SoftHSM2 that aborts on AES-GCM without additional data.
// @module-tag linux
// @module-tag long
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { keyspan } from '../../support/daemon/command.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

function buildModule() {
  const folder = temporaryDirectory();
  const library = join(folder, 'libsofthsm2.so');
  const real = findModuleLibrary();
  const names = execFileSync('nm', ['-D', real], { encoding: 'utf8' }).match(/\bC_\w+/g)!;
  const others = names.filter((name) => !/^C_(GetFunctionList|(En|De)cryptInit)$/.test(name));
  const forwards = others.map((name) => `FORWARD(${name})`).join(' ');
  const flags = ['-shared', '-fPIC', `-DREAL="${real}"`, `-DOTHER_FUNCTIONS=${forwards}`];
  const source = join(import.meta.dirname, 'aborting-softhsm.c');
  execFileSync('cc', [...flags, source, '-ldl', '-o', library]);
  return { KEYSPAN_HSM_MODULE: library, XDG_CACHE_HOME: folder };
}

/** Its key is a session object, which would end with its HSM. Many calls make it a direct one. */
const PROGRAM = `
  const p = require(${JSON.stringify(packageFile('node_modules/pkcs11js'))});
  const module = new p.PKCS11();
  module.load(process.env.KEYSPAN_PKCS11_MODULE);
  module.C_Initialize();
  const [slot] = module.C_GetSlotList(true);
  const session = module.C_OpenSession(slot, p.CKF_SERIAL_SESSION | p.CKF_RW_SESSION);
  module.C_Login(session, p.CKU_USER, process.env.KEYSPAN_P11_PIN);
  const key = module.C_GenerateKey(session, { mechanism: p.CKM_AES_KEY_GEN }, [
    { type: p.CKA_VALUE_LEN, value: 32 },
    { type: p.CKA_ENCRYPT, value: true },
    { type: p.CKA_DECRYPT, value: true },
  ]);
  function attempt(verb, text, data) {
    const [iv, aad] = [Buffer.alloc(12, verb === 'Encrypt' ? 0 : 1), Buffer.from(text)];
    const parameter = { type: p.CK_PARAMS_AES_GCM_v240, iv, ivBits: 96, aad, tagBits: 128 };
    try {
      module['C_' + verb + 'Init'](session, { mechanism: p.CKM_AES_GCM, parameter }, key);
      module['C_' + verb](session, data, Buffer.alloc(64));
      return 'done';
    } catch {
      return 'refused';
    }
  }
  const data = Buffer.alloc(32);
  for (let count = 0; count < 200; count += 1) attempt('Encrypt', 'order', data);
  const results = [attempt('Encrypt', '', data), attempt('Decrypt', '', data)];
  console.log(...results, attempt('Encrypt', 'order', data));
  process.exit(1);`;

test.each([
  ['--token', 'test:1234'],
  ['--pkcs11-profile', 'cloudhsm'],
  ['--pkcs11-profile', 'pkcs11'],
])('the call is refused with the remedy, and the HSM lives on: %s %s', async (...options) => {
  const words = ['run', '--hsms', '1', ...options, '--', process.execPath, '-e', PROGRAM];
  const { stdout, stderr } = await keyspan(words, { env: buildModule() });
  expect(String(stdout), stderr).toBe('refused refused done\n');
  expect(stderr).toContain('SoftHSM2 2.7.0');
});

test('doctor names the version only for such a build, which is probed once', async () => {
  const env = buildModule();
  const doctor = async (variables: Record<string, string>): Promise<string> =>
    String((await keyspan(['doctor'], { home: temporaryDirectory(), env: variables })).stdout);
  expect(await doctor(env)).toContain('SoftHSM2 2.7.0');
  expect(await doctor({ ...env, TMPDIR: '/nowhere' })).toContain('SoftHSM2 2.7.0');
  expect(await doctor({ XDG_CACHE_HOME: env.XDG_CACHE_HOME })).not.toContain('2.7.0');
  const folder = join(env.XDG_CACHE_HOME, 'keyspan/gcm-probes');
  const answers = readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'));
  expect(answers.sort()).toEqual(['aborts', 'works']);
});
