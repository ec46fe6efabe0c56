// Faults in an installation that was started without --faults, and in programs that are running.
// @module-tag python
import { afterEach, describe, expect, test } from 'vitest';
import { useCommands } from '../support/daemon/everyday.js';
import { PythonApplication } from '../support/faults/python-application.js';

describe.each(['pkcs11', 'softhsm'])('in the %s profile', (pkcs11Profile) => {
  const { text, json } = useCommands({ pkcs11Profile });
  afterEach(() => text('fault clear'));

  /** After eight signatures, the module sends them directly to the HSM. */
  async function startSigning(count: number): Promise<PythonApplication> {
    if (pkcs11Profile === 'softhsm') await text('up --token test:1234');
    const application = new PythonApplication({ ...process.env, ...(await json('env')) });
    const signatures = Array.from({ length: count }, () => ['init a', 'sign a']).flat();
    await application.expectOk('open a', 'login a', 'generate a', ...signatures);
    return application;
  }

  test('a fault hits an Init that the module would have answered itself', async () => {
    await using application = await startSigning(3);
    await text('fault add --call C_SignInit --error CKR_HOST_MEMORY');
    expect(await application.call('init a', 'init a')).toEqual(['CKR_HOST_MEMORY', 'CKR_OK']);
  });

  test('a fault ends the direct route, and the module learns of the lost session', async () => {
    await using application = await startSigning(20);
    const lost = 'CKR_SESSION_HANDLE_INVALID';
    await text(`fault add --call C_Sign --error ${lost}`);
    expect(await application.call('init a', 'sign a', 'info a')).toEqual(['CKR_OK', lost, lost]);
  });

  test("an HSM's fault sees the calls that would have gone to it directly", async () => {
    await using application = await startSigning(20);
    const operation = pkcs11Profile === 'softhsm' ? 'partition-call' : 'p11-sign';
    await text(`fault add --hsm a --operation ${operation} --nth 1000 --delay 1`);
    await application.expectOk('init a', 'sign a');
    expect((await json('fault list'))[0].seen).toBeGreaterThan(0);
  });
});
