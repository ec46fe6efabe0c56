// @module-tag archive
// @module-tag archive-sample
import {
  buildClient,
  CommitmentPolicy,
  getClient,
  KMS,
  KmsKeyringNode,
} from '@aws-crypto/client-node';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { awsEnvironment, sdkConfig } from '../support/kms/kms-client.js';
import { KeyStoreScene } from '../support/kms/key-store-scene.js';

/** Programs work with a key in a key store without knowing of the store. */
let scene: KeyStoreScene;
beforeAll(async () => {
  scene = await KeyStoreScene.open({ cluster: true, hsms: 1 });
});
afterAll(() => scene[Symbol.asyncDispose]());

test('the AWS Encryption SDK encrypts with a key in the store while an HSM is down', async () => {
  const store = await scene.create();
  expect(await scene.connect(store)).toBe('CONNECTED');
  const { Arn: generatorKeyId = '' } = await scene.createKey(store);
  const config = sdkConfig(await awsEnvironment(scene.account.daemon));
  const clientProvider = getClient(KMS, config);
  const keyring = new KmsKeyringNode({ clientProvider, generatorKeyId });
  const { encrypt, decrypt } = buildClient(CommitmentPolicy.REQUIRE_ENCRYPT_REQUIRE_DECRYPT);
  const text = 'dear bob, '.repeat(10_000);
  const { result } = await encrypt(keyring, text, { encryptionContext: { to: 'bob' } });
  expect(result.includes('dear bob')).toBe(false);
  const [first] = await scene.account.active(scene.cluster, 2);
  await scene.operate('HsmKill', { id: first?.HsmId });
  expect((await decrypt(keyring, result)).plaintext.toString()).toBe(text);
  await scene.disconnect(store);
  await expect(decrypt(keyring, result)).rejects.toThrow(/KMSInvalidState|unavailable/i);
});
