import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { ExternalKeyScene } from '../../support/xks/external-key-scene.js';
import {
  ACCOUNT,
  allow,
  makeCaller,
  makePolicy,
  ROOT,
  text,
  type KmsFixture,
} from '../../support/kms/kms-fixture.js';
import { sendJson } from '../../support/xks/xks-proxy.js';

const Plaintext = Buffer.from('a plaintext');
const EncryptionContext = { name: 'value' };
const DAY_MS = 86_400_000;

let scene: ExternalKeyScene;
let at: KmsFixture;
let KeyId: string;

beforeEach(async () => {
  scene = await ExternalKeyScene.open();
  ({ at } = scene);
  ({ KeyId } = await at.createKey(scene.keyParams('external-1')));
});
afterEach(() => scene[Symbol.asyncDispose]());

const encrypted = async (key = KeyId, plaintext = Plaintext): Promise<Uint8Array> => {
  const params = { KeyId: key, Plaintext: Buffer.from(plaintext), EncryptionContext };
  return (await at.call('Encrypt', params)).CiphertextBlob;
};

describe('a KMS key in an external key manager', () => {
  test('is described with its external key', async () => {
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata).toMatchObject({
      Origin: 'EXTERNAL_KEY_STORE',
      KeyState: 'Enabled',
      CustomKeyStoreId: scene.keyStore,
      XksKeyConfiguration: { Id: 'external-1' },
    });
    expect(KeyMetadata).not.toHaveProperty('CurrentKeyMaterialId');
  });

  test('encrypts and decrypts, and tells the proxy who the caller is', async () => {
    const CiphertextBlob = await encrypted();
    const answer = await at.call('Decrypt', { CiphertextBlob, EncryptionContext });
    expect(text(answer.Plaintext)).toBe('a plaintext');
    const { path, body } = scene.proxy.seen.at(-1) ?? {};
    expect(path).toMatch(/external-1\/decrypt$/);
    expect(body).toMatchObject({
      requestMetadata: {
        awsPrincipalArn: 'arn:aws:iam::111122223333:root',
        kmsKeyArn: expect.stringContaining(KeyId) as string,
        kmsOperation: 'Decrypt',
      },
    });
  });

  test("tells the proxy a session's role", async () => {
    const role = `arn:aws:iam::${ACCOUNT}:role/orders`;
    const session = makeCaller(`arn:aws:sts::${ACCOUNT}:assumed-role/orders/one`);
    const Policy = makePolicy(allow(ROOT.principal.arn), allow(role));
    await at.call('PutKeyPolicy', { KeyId, Policy });
    await at.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256' }, session);
    const { body } = scene.proxy.seen.at(-1) ?? {};
    expect(body).toMatchObject({ requestMetadata: { awsPrincipalArn: role } });
  });

  test("fails a dry run with the proxy's refusal", async () => {
    scene.proxy.fault = (response) =>
      sendJson(response, 403, { errorName: 'AccessDeniedException' });
    const params = { KeyId, Plaintext: Buffer.from(Plaintext), NumberOfBytes: 8, DryRun: true };
    expect(await at.refused('Encrypt', params)).toMatch(/proxy denied access/);
    expect(await at.refused('GenerateDataKey', params)).toMatch(/proxy denied access/);
  });

  test('wraps data keys', async () => {
    const made = await at.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256' });
    const { CiphertextBlob } = made;
    const opened = await at.call('Decrypt', { CiphertextBlob });
    expect(Buffer.from(opened.Plaintext)).toEqual(Buffer.from(made.Plaintext));
  });

  test('can re-encrypt ciphertexts from and to standard KMS keys', async () => {
    const own = await at.createKey();
    const { CiphertextBlob } = await at.call('ReEncrypt', {
      CiphertextBlob: await encrypted(own.KeyId),
      SourceEncryptionContext: EncryptionContext,
      DestinationKeyId: KeyId,
    });
    const back = await at.call('ReEncrypt', { CiphertextBlob, DestinationKeyId: own.KeyId });
    const opened = await at.call('Decrypt', { CiphertextBlob: back.CiphertextBlob });
    expect(text(opened.Plaintext)).toBe('a plaintext');
  });

  test('has exclusive use of its external key until it is deleted', async () => {
    const { proxy } = scene;
    proxy.addKey('wanted');
    const wanted = scene.keyParams('wanted');
    const made = await Promise.allSettled([at.createKey(wanted), at.createKey(wanted)]);
    const [one] = made.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    const refusals = made.flatMap((one) =>
      one.status === 'rejected' ? [(one.reason as { code: string }).code] : [],
    );
    expect(refusals).toEqual(['XksKeyAlreadyInUseException']);
    expect(await at.refused('CreateKey', wanted)).toMatch(/^XksKeyAlreadyInUseException: /);
    await at.call('ScheduleKeyDeletion', { KeyId: one?.KeyId, PendingWindowInDays: 7 });
    at.time.simulated += 8 * DAY_MS;
    await at.kms.jobs.run();
    expect(await at.createKey(wanted)).toMatchObject({ XksKeyConfiguration: { Id: 'wanted' } });
  });

  test('is refused with the reason when the external key is unusable', async () => {
    expect(await at.refused('CreateKey', scene.keyParams('absent'))).toMatch(
      /^XksKeyNotFoundException: .* could not find the external key/,
    );
    const params = { KeyId, Plaintext: Buffer.from(Plaintext) };
    scene.proxy.fault = (response) =>
      sendJson(response, 403, { errorName: 'AccessDeniedException' });
    expect(await at.refused('Encrypt', params)).toMatch(
      /^KMSInvalidStateException: The external key store proxy denied access/,
    );
  });

  test('does not decrypt with a different encryption context', async () => {
    const CiphertextBlob = await encrypted();
    expect(await at.refused('Decrypt', { CiphertextBlob })).toMatch(
      /^KMSInvalidStateException: The external key store proxy rejected the request because/,
    );
  });

  test('refuses operations that external key managers do not support', async () => {
    const pair = { KeyId, KeyPairSpec: 'ECC_NIST_P256' };
    expect(await at.refused('GenerateDataKeyPair', pair)).toMatch(/^UnsupportedOperation/);
    const random = { NumberOfBytes: 8, CustomKeyStoreId: scene.keyStore };
    expect(await at.refused('GenerateRandom', random)).toMatch(/^UnsupportedOperation/);
  });
});

describe('an external key store', () => {
  test('refuses requests while disconnected, and works again after reconnecting', async () => {
    const CiphertextBlob = await encrypted();
    const { keyStore: CustomKeyStoreId } = scene;
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId });
    expect(await at.refused('Decrypt', { CiphertextBlob })).toMatch(/^KMSInvalidStateException/);
    expect(await scene.connect()).toBe('CONNECTED');
    const answer = await at.call('Decrypt', { CiphertextBlob, EncryptionContext });
    expect(text(answer.Plaintext)).toBe('a plaintext');
  });

  /** the store entries of the HSM ledger and of external keys */
  const entries = async (): Promise<string[]> => {
    const ranges = ['ledger/', 'xks-key/', 'xks-key-use/'].map((one) => at.store.range(one));
    return (await Promise.all(ranges)).flatMap((one) => one.entries.map(({ key }) => key));
  };

  test('that is disconnected still deletes its keys when their waiting period ends, and can then be deleted', async () => {
    const { keyStore: CustomKeyStoreId } = scene;
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId });
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    at.time.simulated += 8 * DAY_MS;
    expect(await entries()).toHaveLength(3);
    await at.kms.jobs.run();
    expect(await entries()).toEqual([]);
    await at.call('DeleteCustomKeyStore', { CustomKeyStoreId });
  });

  test("fails to connect with the proxy's reason, and can be repaired", async () => {
    const { keyStore: CustomKeyStoreId, proxy } = scene;
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId });
    proxy.fault = (response) => sendJson(response, 403, { errorName: 'AccessDeniedException' });
    expect(await scene.connect()).toBe('FAILED XKS_PROXY_ACCESS_DENIED');
    proxy.fault = undefined;
    await at.call('DisconnectCustomKeyStore', { CustomKeyStoreId });
    expect(await scene.connect()).toBe('CONNECTED');
  });

  test('can be updated only to settings that its proxy accepts', async () => {
    const { keyStore: CustomKeyStoreId, proxy } = scene;
    const { accessKeyId: AccessKeyId, secretAccessKey } = proxy.access;
    const change = (RawSecretAccessKey: string): object => ({
      CustomKeyStoreId,
      XksProxyAuthenticationCredential: { AccessKeyId, RawSecretAccessKey },
    });
    expect(await at.refused('UpdateCustomKeyStore', change('a'.repeat(43)))).toMatch(
      /^XksProxyIncorrectAuthenticationCredentialException: /,
    );
    await at.call('UpdateCustomKeyStore', change(secretAccessKey.toString()));
    expect(await encrypted()).toBeDefined();
    const elsewhere = { CustomKeyStoreId, XksProxyUriPath: '/elsewhere/kms/xks/v1' };
    expect(await at.refused('UpdateCustomKeyStore', elsewhere)).toMatch(
      /^XksProxyInvalidConfigurationException: /,
    );
  });
});
