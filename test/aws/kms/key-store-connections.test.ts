// Changes to a key store that overlap with its requests, or with each other.
import { setImmediate } from 'node:timers/promises';
import { assert, describe, expect, test, vi } from 'vitest';
import { KeyspanError } from '../../../src/core/errors.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { holdNextCall, HoldPoint } from '../../support/faults/hold-point.js';
import { connectionEnd } from '../../support/kms/key-store-scene.js';
import { KmsFixture, text } from '../../support/kms/kms-fixture.js';
import { SoftwareKeyStores } from '../../support/kms/software-key-stores.js';
import { ExternalKeyScene } from '../../support/xks/external-key-scene.js';
import { CREDENTIALS } from '../../support/xks/proxy-guards.js';
import { sendJson, XksProxy } from '../../support/xks/xks-proxy.js';

const LETTER = 'dear bob';
const [, [AccessKeyId, RawSecretAccessKey]] = CREDENTIALS;
const ROTATION = { XksProxyAuthenticationCredential: { AccessKeyId, RawSecretAccessKey } };

/** Holds the proxy's next answer, which is the honest one unless an error is given. */
function holdNextAnswer(proxy: XksProxy, errorName?: string): HoldPoint {
  const point = new HoldPoint();
  proxy.fault = (response, { status, body }) => {
    proxy.fault = undefined;
    const answer = errorName ? { status: 401, body: { errorName } } : { status, body };
    void point.wait().then(() => sendJson(response, answer.status, answer.body));
  };
  return point;
}

describe.each([
  ['UpdateCustomKeyStore', ROTATION],
  ['DisconnectCustomKeyStore', {}],
] as const)('%s of an external key store', (action, params) => {
  const change = ({ at, keyStore }: ExternalKeyScene): Promise<object> =>
    at.call(action, { CustomKeyStoreId: keyStore, ...params });

  test('lets a request finish that has not been signed yet', async () => {
    await using scene = await ExternalKeyScene.open();
    const { KeyId } = await scene.at.createKey(scene.keyParams('external-1'));
    const point = holdNextCall(scene.at.vault, 'random');
    const request = scene.at.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256' });
    await point.reached;
    await change(scene);
    point.release();
    expect((await request).Plaintext).toHaveLength(32);
  });

  test('lets a request finish that waits for the proxy, and then closes the client', async () => {
    await using scene = await ExternalKeyScene.open();
    const { at, proxy } = scene;
    const { KeyId } = await at.createKey(scene.keyParams('external-1'));
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.from(LETTER) });
    const point = holdNextAnswer(proxy);
    const request = at.call('Decrypt', { CiphertextBlob });
    await point.reached;
    await change(scene);
    point.release();
    expect(text((await request).Plaintext)).toBe(LETTER);
    expect(proxy.seen.filter(({ path }) => path.endsWith('/decrypt'))).toHaveLength(1);
    await eventually(async () => (await proxy.connections()) === 0 || undefined, 'no connection');
  });

  test('lets a ReEncrypt finish that is still decrypting with another key', async () => {
    await using scene = await ExternalKeyScene.open();
    const { at } = scene;
    const { Arn: DestinationKeyId } = await at.createKey(scene.keyParams('external-1'));
    const { KeyId } = await at.createKey();
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.from(LETTER) });
    const point = holdNextCall(at.vault, 'decrypt');
    const request = at.call('ReEncrypt', { CiphertextBlob, DestinationKeyId });
    await point.reached;
    await change(scene);
    point.release();
    expect(await request).toMatchObject({ KeyId: DestinationKeyId });
  });
});

test("the old proxy's answer to an abandoned connect does not decide the next one", async () => {
  await using scene = await ExternalKeyScene.open();
  await using next = await XksProxy.start();
  const { at } = scene;
  const id = { CustomKeyStoreId: scene.keyStore };
  await at.call('DisconnectCustomKeyStore', id);
  const point = holdNextAnswer(scene.proxy, 'AuthenticationFailedException');
  await at.call('ConnectCustomKeyStore', id);
  await point.reached;
  await at.call('DisconnectCustomKeyStore', id);
  await at.call('UpdateCustomKeyStore', { ...id, XksProxyUriEndpoint: next.endpoint });
  await at.call('ConnectCustomKeyStore', id);
  point.release();
  expect(await connectionEnd(() => scene.state())).toBe('CONNECTED');
  expect(next.seen.at(-1)?.body).toMatchObject({
    requestMetadata: { kmsOperation: 'ConnectCustomKeyStore' },
  });
});

describe('a CloudHSM key store', () => {
  async function open(step?: (name: string) => Promise<void>) {
    const peers = new SoftwareKeyStores();
    const keyStores = { connectors: { AWS_CLOUDHSM: peers }, timeScale: 0 };
    const at = await KmsFixture.open(undefined, undefined, { keyStores, step });
    const { CustomKeyStoreId } = await at.call('CreateCustomKeyStore', {
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: 'cluster-abcdefg2345',
      KeyStorePassword: 'kmsPswd1',
      TrustAnchorCertificate: 'x',
    });
    const id = { CustomKeyStoreId };
    const readState = async (): Promise<string> =>
      (await at.call('DescribeCustomKeyStores', id)).CustomKeyStores[0]?.ConnectionState ?? '';
    const connect = async (): Promise<string> => {
      await at.call('ConnectCustomKeyStore', id);
      return await connectionEnd(readState);
    };
    const dispose = (): Promise<void> => at[Symbol.asyncDispose]();
    return { at, peers, id, readState, connect, [Symbol.asyncDispose]: dispose };
  }

  test('connects with its new password after an abandoned connect', async () => {
    await using scene = await open();
    const { at, peers, id } = scene;
    const point = new HoldPoint();
    const connect = peers.connect.bind(peers);
    vi.spyOn(peers, 'connect').mockImplementationOnce(async (...args) => {
      await point.wait();
      return await connect(...args);
    });
    await at.call('ConnectCustomKeyStore', id);
    await point.reached;
    await at.call('DisconnectCustomKeyStore', id);
    await at.call('UpdateCustomKeyStore', { ...id, KeyStorePassword: 'another1' });
    await at.call('ConnectCustomKeyStore', id);
    point.release();
    expect(await connectionEnd(scene.readState)).toBe('CONNECTED');
    expect(peers.secrets).toEqual(['kmsPswd1', 'another1']);
  });

  test('stays usable if a connect overtakes the end of a disconnect', async () => {
    const point = new HoldPoint();
    await using scene = await open(async (name) => {
      if (name === 'key-store.disconnected') await point.wait();
    });
    const { at, peers, id } = scene;
    await scene.connect();
    const disconnects = vi.spyOn(peers, 'disconnect');
    const disconnecting = at.call('DisconnectCustomKeyStore', id);
    await point.reached;
    expect(await scene.connect()).toBe('CONNECTED');
    expect(disconnects).toHaveBeenCalledOnce();
    point.release();
    await disconnecting;
    expect(disconnects).toHaveBeenCalledOnce();
    await at.createKey({ ...id, Origin: 'AWS_CLOUDHSM' });
  });

  test.each([
    ['CreateKey', 'createKey', { Origin: 'AWS_CLOUDHSM' }],
    ['GenerateRandom', 'random', { NumberOfBytes: 8 }],
  ] as const)('reports its state to a %s that a disconnect ends', async (action, method, more) => {
    await using scene = await open();
    const { at, peers, id } = scene;
    await scene.connect();
    const vault = peers.vaults.get(id.CustomKeyStoreId);
    assert(vault);
    vi.spyOn(vault, method).mockImplementationOnce(async () => {
      await at.call('DisconnectCustomKeyStore', id);
      // the error of a vault whose user is logged out
      throw new KeyspanError('KMSInvalidStateException');
    });
    expect(await at.refused(action, { ...id, ...more })).toMatch(
      /^CustomKeyStoreInvalidStateException: .* is DISCONNECTED/,
    );
  });

  test('stays logged in on a follower when it is renamed', async () => {
    await using scene = await open();
    const { at, peers, id } = scene;
    await scene.connect();
    await using follower = await at.another({ forward: () => undefined });
    const disconnects = vi.spyOn(peers, 'disconnect');
    await at.call('UpdateCustomKeyStore', { ...id, NewCustomKeyStoreName: 'renamed' });
    await eventually(
      async () => follower.listKeyStores().find(({ name }) => name === 'renamed'),
      'the follower knows the new name',
    );
    await setImmediate();
    expect(disconnects).not.toHaveBeenCalled();
  });
});
