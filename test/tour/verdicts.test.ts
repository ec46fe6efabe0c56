// Each verdict passes a correct program, and fails a broken one.
import { describe, expect, test } from 'vitest';
import { findModuleLibrary } from '../../src/core/pkcs11-libraries/module-profile.js';
import { ENCRYPT, runScript, seedRole } from '../support/aws/role-project.js';
import { curlKms } from '../support/faults/curl-kms.js';
import { prepareToken } from '../support/pkcs11/softhsm-programs.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const grantTo = (role: string): string => {
  const GranteePrincipal = `arn:aws:iam::123456789012:role/${role}`;
  const grant = { KeyId: "'$KEY'", GranteePrincipal, Operations: ['Decrypt'] };
  return `KEY=$(keyspan key create)\n${curlKms('CreateGrant', JSON.stringify(grant))}`;
};

async function judge(command: string, script: string, env?: NodeJS.ProcessEnv) {
  const { code, stdout, stderr } = await runScript(command, seedRole(), script, env);
  return { code, output: stdout + stderr };
}
const saying = (code: number, text: string) => ({ code, output: expect.stringContaining(text) });

describe('check', () => {
  test('finds what AWS would refuse', async () => {
    expect(await judge('check', grantTo('team/app'))).toMatchObject({ code: 0 });
    expect(await judge('check', grantTo('nobody'))).toEqual(saying(1, '[grant-principal]'));
  });

  test('finds what CloudHSM would refuse of a program for SoftHSM2', async () => {
    const tool = `pkcs11-tool --module ${findModuleLibrary()} --pin 1234 -k --key-type rsa:1024`;
    const judged = await judge('check', tool, prepareToken(temporaryDirectory()));
    expect(judged).toEqual(saying(1, 'CKA_MODULUS_BITS is 1024'));
  });

  test('does not pass a program of which it has seen nothing', async () => {
    expect(await judge('check', 'true')).toEqual(saying(1, 'No AWS request reached Keyspan'));
  });
});

test('a drill fails a program that does not repeat a throttled request', async () => {
  const drill = 'drill --only kms-throttles';
  expect(await judge(drill, ENCRYPT)).toEqual(saying(1, 'FAILED'));
  const patient = `for _ in 1 2 3 4 5; do ${ENCRYPT} && exit; done; exit 1`;
  expect(await judge(drill, patient)).toEqual(saying(0, 'passed'));
});

test('permissions prints what a program needs, and fails a role that lacks it', async () => {
  const { code, stdout } = await runScript('permissions', seedRole(), ENCRYPT);
  expect([code, JSON.parse(stdout).Statement]).toMatchObject([0, [{ Action: ['kms:Encrypt'] }]]);
  const compared = await runScript('permissions --as role/app', seedRole(), ENCRYPT);
  expect(compared).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/lacks:\n.*kms:Encrypt/),
  });
});

test('a report judges what an installation has seen so far', async () => {
  const script = `${ENCRYPT}; keyspan report; ${grantTo('nobody')}; ! keyspan report`;
  expect(await judge('run', script)).toEqual(saying(0, '[grant-principal]'));
});
