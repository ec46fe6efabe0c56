import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { runScript, seedRole } from '../../support/aws/role-project.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TOOL = `pkcs11-tool --module ${findModuleLibrary()} --token-label fixtures --pin 1234`;

const signWith = (curve: string) => `
  openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:${curve} -out key.pem
  softhsm2-util --init-token --free --label fixtures --so-pin 5678 --pin 1234
  softhsm2-util --import key.pem --token fixtures --label fixture --id 01 --pin 1234
  openssl rand 32 | ${TOOL} --sign --mechanism ECDSA --id 01 -o signature`;

async function check(suite: string) {
  const token = prepareToken(temporaryDirectory());
  const { code, stdout, stderr } = await runScript('check --all', seedRole(), suite, token);
  return { code, output: stdout + stderr };
}

test('the template of softhsm2-util --import is token set-up', async () => {
  const { code, output } = await check(signWith('P-256'));
  expect(output).toMatch(/^Token set-up.*\n(?: .*\n)* +softhsm2-util: .*CKA_/m);
  expect(code).toBe(0);
});

test("the program's use of an imported key with a foreign curve fails the check", async () => {
  const { code, output } = await check(signWith('brainpoolP256r1'));
  expect(output).toMatch(/^Refused [^]*brainpoolP256r1[^]*First call: pkcs11-tool/m);
  expect(code).toBe(1);
});
