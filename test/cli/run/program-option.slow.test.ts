import { expect, test } from 'vitest';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { curlKms } from '../../support/faults/curl-kms.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const SCRIPT = `pkcs11-tool --module ${findModuleLibrary()} --pin 1234 -k --key-type rsa:1024
  softhsm2-util --init-token --free --label b --pin 1234 --so-pin 5678
  ${curlKms('ListKeys', '{}')}`;

async function check(...programs: string[]) {
  using directory = new RunDirectory('check');
  const options = ['--hsms', '1', '--all', ...programs.flatMap((name) => ['--program', name])];
  const env = prepareToken(temporaryDirectory());
  return await directory.run([...options, '--', 'sh', '-c', SCRIPT], env);
}

test('a check judges only the calls and requests of the programs that it is given', async () => {
  const clean = await check('softhsm2-util', 'curl');
  expect(clean.code, clean.stderr).toBe(0);
  expect(clean.stderr).toMatch(/ListKeys[^]*the calls of pkcs11-tool, which --program left out/);
  const faulty = await check('pkcs11-tool');
  expect([faulty.code, faulty.stderr]).toEqual([1, expect.stringContaining('1024')]);
  expect(faulty.stderr).not.toContain('ListKeys');
});

test('a check fails if one of its programs makes no call', async () => {
  const { code, stderr } = await check('softhsm2-util', 'crul');
  expect([code, stderr]).toEqual([1, expect.stringContaining('No program named crul made a call')]);
});
