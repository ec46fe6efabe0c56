import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { KMS } from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { KeyStoreScene, KMS_PASSWORD } from '../support/kms/key-store-scene.js';
import { awsEnvironment, sdkConfig } from '../support/kms/kms-client.js';
import { XksProxy } from '../support/xks/xks-proxy.js';

const Plaintext = Buffer.from('dear bob');

test("a CloudHSM key store needs kmsuser's password, and works only while it is connected", async () => {
  await using scene = await KeyStoreScene.open();
  const store = await scene.create();
  await scene.resetPassword('changed-by-someone');
  expect(await scene.connect(store)).toBe('FAILED INVALID_CREDENTIALS');
  await scene.disconnect(store);
  await scene.resetPassword();
  expect(await scene.connect(store)).toBe('CONNECTED');

  const ciphertext = await scene.encrypt((await scene.createKey(store)).KeyId);
  expect(await scene.decrypt(ciphertext)).toBe('dear bob');
  await scene.disconnect(store);
  await expect(scene.decrypt(ciphertext)).rejects.toMatchObject({
    name: 'KMSInvalidStateException',
  });
});

test('a kmsuser that is no crypto-user cannot connect a key store', async () => {
  await using scene = await KeyStoreScene.open();
  const store = await scene.create();
  const admin = { username: 'kmsuser', role: 'admin' };
  await scene.asAdmin('UserDelete', { username: 'kmsuser', role: 'crypto-user' });
  // with another password, a login would count against that admin
  for (const password of [KMS_PASSWORD, 'another-password']) {
    await scene.asAdmin('UserCreate', { ...admin, password });
    expect(await scene.connect(store)).toBe('FAILED USER_NOT_FOUND');
    await scene.disconnect(store);
    await scene.asAdmin('UserDelete', admin);
  }
});

test('an external key store hides the plaintext from its proxy, and needs the external key', async () => {
  await using proxy = await XksProxy.start();
  await using daemon = DaemonFixture.prepare();
  const keyStoreCa = join(daemon.home.root, 'proxy-ca.pem');
  writeFileSync(keyStoreCa, proxy.ca);
  // a busy machine needs more than the 250 ms that AWS gives a proxy
  writeFileSync(daemon.home.config, JSON.stringify({ keyStoreCa, keyStoreTimeoutMs: 10_000 }));
  await daemon.up({ hsms: 1, port: 0, region: proxy.region });
  const kms = new KMS(sdkConfig(await awsEnvironment(daemon)));

  const { CustomKeyStoreId } = await kms.createCustomKeyStore(proxy.keyStoreParams);
  await kms.connectCustomKeyStore({ CustomKeyStoreId });
  const getState = async () =>
    (await kms.describeCustomKeyStores({ CustomKeyStoreId })).CustomKeyStores[0].ConnectionState;
  await expect.poll(getState).toBe('CONNECTED');
  const key = { Origin: 'EXTERNAL_KEY_STORE', CustomKeyStoreId, XksKeyId: 'external-1' } as const;
  const { KeyId } = (await kms.createKey(key)).KeyMetadata;

  const { CiphertextBlob } = await kms.encrypt({ KeyId, Plaintext });
  expect(Buffer.from((await kms.decrypt({ CiphertextBlob })).Plaintext)).toEqual(Plaintext);
  expect(proxy.seen.filter(({ path }) => /\/(?:en|de)crypt$/.test(path))).toHaveLength(2);
  expect(JSON.stringify(proxy.seen)).not.toContain(Plaintext.toString('base64'));
  proxy.addKey('external-1');
  await expect(kms.decrypt({ CiphertextBlob })).rejects.toMatchObject({
    name: 'KMSInvalidStateException',
  });
});
