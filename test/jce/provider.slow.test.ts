// The provider on one HSM, with the JDK on the PATH.
// @module-tag archive
// @module-tag archive-sample
// @module-tag jdk
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { openJceClient } from '../../src/cloudhsm-client/jce-client.js';
import { failNextCall } from '../support/faults/call-fault.js';
import {
  expectChecks,
  expectSignature,
  JavaScene,
  QUICK_START,
  type Signer,
} from '../support/programs/java-scene.js';

let scene: JavaScene;

beforeAll(async () => {
  scene = await JavaScene.start({ hsms: 1, faults: true }, ['Algorithms', 'Refusals', 'Signer']);
  await scene.client.configure('jce', '--disable-key-availability-check');
  await scene.client.configure('cli', '--disable-key-availability-check');
});
afterAll(() => scene?.[Symbol.asyncDispose]());

test("it refuses what AWS's provider refuses", async () => {
  const args = ['Refusals', scene.client.user, scene.client.password];
  expectChecks(await scene.java(args, { HSM_USER: undefined, HSM_PASSWORD: undefined }), 8);
});

test('every algorithm agrees with the JDK', async () => {
  onTestFinished(await scene.allowClearSecrets());
  expectChecks(await scene.java(['Algorithms']), 70);
});

test('system properties take the place of all variables', async () => {
  using client = await openJceClient(scene.daemon.home);
  const configure = `${client.properties['keyspan.cloudhsm.prefix']}/bin/configure-jce`;
  await scene.run(configure, ['--disable-key-availability-check']);
  const options = Object.entries(client.properties).map(([name, value]) => `-D${name}=${value}`);
  const unset = ['KEYSPAN_HOME', ...Object.keys(scene.client.env)].filter((one) => one !== 'PATH');
  const signer = await scene.startSigner('by-properties', {
    ...Object.fromEntries(unset.map((name) => [name, undefined])),
    JAVA_TOOL_OPTIONS: [QUICK_START, ...options].join(' '),
  });
  expectSignature(await signer.ask('sign'), signer);
});

describe('a running application', () => {
  let signer: Signer;

  beforeAll(async () => {
    signer = await scene.startSigner('from-java');
  });

  test('notices that a key has lost or gained a usage since it was found', async () => {
    const setSign = (value: boolean) =>
      scene.run(
        'cloudhsm-cli',
        `key set-attribute --filter attr.label=from-java --name sign --value ${value}`.split(' '),
      );
    await setSign(false);
    expect(await signer.ask('sign')).toMatch(/KeyUsageException: .*CKA_SIGN is false/);
    await signer.ask('reload');
    await setSign(true);
    expectSignature(await signer.ask('sign'), signer);
  });

  test.each(['SESSION_HANDLE_INVALID', 'USER_NOT_LOGGED_IN'])(
    'recovers from CKR_%s',
    async (code) => {
      await failNextCall(scene.daemon, { call: 'C_Sign', code });
      expectSignature(await signer.ask('sign'), signer);
    },
  );

  const LOST = ['SESSION_HANDLE_INVALID', 'after', 'connection was lost'] as const;

  test.each([
    ['C_GenerateKey', 'SESSION_HANDLE_INVALID', 'before', 'created'],
    ['C_GenerateKey', 'USER_NOT_LOGGED_IN', 'after', 'AuthenticationException'],
    ['C_GenerateKey', ...LOST],
    ['C_GenerateKeyPair', ...LOST],
    ['C_CreateObject', ...LOST],
    ['C_UnwrapKey', ...LOST],
    ['C_DeriveKey', ...LOST],
    ['C_CopyObject', ...LOST],
  ])('creates one key with %s despite CKR_%s %s the call', async (call, code, when, answer) => {
    const label = [call, code, when].join('-');
    await failNextCall(scene.daemon, { call, code, when });
    expect(await signer.ask(`create ${call} ${label}`)).toContain(answer);
    expect(await signer.ask(`count ${label}`)).toBe('1');
  });

  test.each([
    ['FUNCTION_FAILED', /InternalException: .* could not queue the request for processing/],
    ['DEVICE_MEMORY', /InternalException: .* could not queue the request for processing/],
    ['KEY_HANDLE_INVALID', /KeyUsageException: Key not found/],
    ['DEVICE_REMOVED', /ProviderException: The underlying Provider connection was lost/],
  ])("gets AWS's exception for CKR_%s, and can go on", async (code, exception) => {
    await failNextCall(scene.daemon, { call: 'C_Sign', code });
    expect(await signer.ask('sign')).toMatch(exception);
    expectSignature(await signer.ask('sign'), signer);
  });

  test.each(['C_FindObjectsInit', 'C_SignInit'])('gets the faults of %s', async (call) => {
    await failNextCall(scene.daemon, { call, code: 'DEVICE_ERROR' });
    expect(await signer.ask('label from-java')).toContain('connection was lost');
    expectSignature(await signer.ask('label from-java'), signer);
  });
});
