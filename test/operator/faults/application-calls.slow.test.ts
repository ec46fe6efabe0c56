// Faults in PKCS #11 calls, as a real application sees them through each of Keyspan's libraries.
// @module-tag python
// @module-tag long
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { findHome } from '../../../src/home/find-home.js';
import { startKeyspan, type Keyspan, type KeyspanOptions } from '../../../src/testing/testing.js';
import { keyspan as run } from '../../support/daemon/command.js';
import { PythonApplication } from '../../support/faults/python-application.js';
import { installClient } from '../../support/pkcs11/client-layout.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';

const [OK, NO_SESSION, NO_LOGIN] = [
  'CKR_OK',
  'CKR_SESSION_HANDLE_INVALID',
  'CKR_USER_NOT_LOGGED_IN',
];

interface Route {
  readonly options: KeyspanOptions;
  /** returns further variables for the application */
  readonly prepare?: (keyspan: Keyspan) => Promise<object> | object;
}

const ROUTES: Readonly<Record<string, Route>> = {
  'the default profile': { options: {} },
  'the softhsm profile': { options: { token: 'test:1234' } },
  "AWS's client layout": {
    options: {},
    prepare: async ({ home }) => {
      const { layout } = await installClient({ home: findHome(home) });
      return { MODULE: layout.path('lib/libcloudhsm_pkcs11.so') };
    },
  },
  "SoftHSM2's own library": {
    options: { softhsm: true },
    prepare: ({ home }) => ({
      ...prepareToken(home),
      MODULE: findModuleLibrary(),
      KEYSPAN_P11_PIN: '1234',
    }),
  },
};

describe.each(Object.entries(ROUTES))('through %s', (_, { options, prepare }) => {
  let keyspan: Keyspan;
  let env: NodeJS.ProcessEnv;
  beforeAll(async () => {
    keyspan = await startKeyspan({ hsms: 1, ...options });
    const { stdout } = await run(['pkcs11', 'env', '--json'], { home: keyspan.home });
    env = { ...keyspan.env, ...JSON.parse(stdout.toString()), ...(await prepare?.(keyspan)) };
  }, 120_000);
  afterEach(() => keyspan.clearFaults());
  afterAll(() => keyspan.stop());

  /** It has the sessions a and b, and has signed so often that the module holds its Inits back. */
  async function startSigning(): Promise<PythonApplication> {
    const application = new PythonApplication(env);
    const signatures = Array.from({ length: 12 }, () => ['init a', 'sign a']).flat();
    await application.expectOk('open a', 'open b', 'login a', 'generate a', ...signatures);
    return application;
  }

  test('an error reaches exactly the named call, and ends its operation', async () => {
    await using application = await startSigning();
    await keyspan.fault({ call: 'C_SignInit', error: 'CKR_HOST_MEMORY', nth: 2 });
    await keyspan.fault({ call: 'C_Sign', error: 'CKR_FUNCTION_FAILED' });
    expect(await application.call('init a', 'sign a', 'sign a', 'init a')).toEqual([
      OK,
      'CKR_FUNCTION_FAILED',
      'CKR_OPERATION_NOT_INITIALIZED',
      'CKR_HOST_MEMORY',
    ]);
    await application.expectOk('init a', 'sign a');
    expect(await keyspan.faults()).toMatchObject([
      { operation: 'C_SignInit', seen: 2, fired: 1 },
      { operation: 'C_Sign', seen: 1, fired: 1 },
    ]);
  });

  test('a fault added between an Init and its operation strikes the operation', async () => {
    await using application = await startSigning();
    await application.expectOk('init a');
    await keyspan.fault({ call: 'C_SignInit', error: 'CKR_HOST_MEMORY' });
    await keyspan.fault({ call: 'C_Sign', error: 'CKR_DEVICE_MEMORY' });
    const results = await application.call('sign a', 'init a');
    expect(results).toEqual(['CKR_DEVICE_MEMORY', 'CKR_HOST_MEMORY']);
  });

  test('calls that the module usually answers itself fail too', async () => {
    await using application = await startSigning();
    const error = 'CKR_DEVICE_ERROR';
    for (const call of ['C_GetSessionInfo', 'C_CloseSession', 'C_CloseAllSessions']) {
      await keyspan.fault({ call, error });
    }
    const results = await application.call('info a', 'close a', 'closeall a', 'info a', 'close a');
    expect(results).toEqual([error, error, error, 'user', OK]);
  });

  test('a lost session is gone with its objects, and the others stay', async () => {
    await using application = await startSigning();
    await keyspan.fault({ call: 'C_Sign', error: NO_SESSION });
    expect(await application.call('count b', 'init a', 'sign a')).toEqual([
      '2 objects',
      OK,
      NO_SESSION,
    ]);
    await keyspan.clearFaults();
    const results = await application.call('init a', 'info a', 'close a', 'info b', 'count b');
    expect(results).toEqual([NO_SESSION, NO_SESSION, NO_SESSION, 'user', '0 objects']);
  });

  test('a lost login is gone in all sessions until the next one', async () => {
    await using application = await startSigning();
    await keyspan.fault({ call: 'C_Sign', error: NO_LOGIN });
    const results = await application.call('init a', 'sign a', 'init a', 'info a', 'info b');
    expect(results).toEqual([OK, NO_LOGIN, NO_LOGIN, 'public', 'public']);
    await application.expectOk('login b', 'generate a', 'init a', 'sign a');
  });

  test('a removed device takes every session with it', async () => {
    await using application = await startSigning();
    await keyspan.fault({ call: 'C_SignInit', error: 'CKR_DEVICE_REMOVED' });
    const results = await application.call('init a', 'info a', 'info b', 'open c', 'info c');
    expect(results).toEqual(['CKR_DEVICE_REMOVED', NO_SESSION, NO_SESSION, OK, 'public']);
    await application.expectOk('login c', 'generate c', 'init c', 'sign c');
  });

  test('an error after a call leaves its change behind', async () => {
    await using application = await startSigning();
    await keyspan.fault({ call: 'C_GenerateKeyPair', error: 'CKR_DEVICE_ERROR', when: 'after' });
    const results = await application.call('generate a', 'count a');
    expect(results).toEqual(['CKR_DEVICE_ERROR', '4 objects']);
  });

  test('the trace marks a delay and an error', async () => {
    await using application = await startSigning();
    const home = findHome(keyspan.home);
    const { next: from } = await callOperator(home, 'Pkcs11Trace');
    await keyspan.fault({ call: 'C_SignInit', delay: 20 });
    await keyspan.fault({ call: 'C_Sign', error: 'CKR_DEVICE_ERROR' });
    await application.call('init a', 'sign a');
    expect((await callOperator(home, 'Pkcs11Trace', { from })).calls).toMatchObject([
      { function: 'C_SignInit', rv: OK, fault: expect.stringContaining('a delay of 20 ms') },
      { function: 'C_Sign', reason: expect.stringMatching(/^injected by fault \d+$/) },
    ]);
  });
});
