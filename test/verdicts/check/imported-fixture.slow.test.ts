import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { runScript, seedRole } from '../../support/aws/role-project.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SUITE = `openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out key.pem
  softhsm2-util --init-token --free --label fixtures --so-pin 5678 --pin 1234
  softhsm2-util --import key.pem --token fixtures --label fixture --id 01 --pin 1234
  openssl rand 32 | pkcs11-tool --module ${findModuleLibrary()} --token-label fixtures \\
    --pin 1234 --sign --mechanism ECDSA --id 01 -o signature`;

const check = (command: string) =>
  runScript(command, seedRole(), SUITE, prepareToken(temporaryDirectory()));

test('a finding of softhsm2-util --import names a step that works', async () => {
  const { code, stdout, stderr } = await check('check --softhsm');
  expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('--program NAME')]);
  expect(await check('check --softhsm --program pkcs11-tool')).toMatchObject({ code: 0 });
});
