// @module-tag archive
import {
  buildAwsKmsMrkAwareStrictMultiKeyringNode,
  buildClient,
  CommitmentPolicy,
  getClient,
  KMS,
  KmsKeyringNode,
  limitRegions,
  type KmsNodeClientSupplier,
} from '@aws-crypto/client-node';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { awsEnvironment, sdkConfig } from '../support/kms/kms-client.js';

/** Tests the AWS Encryption SDK with keyrings that use KMS keys. */
const ACCOUNT = '111122223333';
const arn = (id: string): string => `arn:aws:kms:us-west-2:${ACCOUNT}:key/${id}`;
const FIRST = arn('1234abcd-12ab-34cd-56ef-1234567890ab');
const SECOND = arn('0987dcba-09fe-87dc-65ba-ab0987654321');
const ALIAS = `arn:aws:kms:us-west-2:${ACCOUNT}:alias/letters`;
const SEED = {
  keys: [FIRST, SECOND].map((key, at) => ({
    id: key.slice(-36),
    account: ACCOUNT,
    ...(at === 0 && { aliases: ['alias/letters'] }),
  })),
};

let daemon: DaemonFixture;
let kms: KMS;
let clientProvider: KmsNodeClientSupplier;
beforeAll(async () => {
  daemon = DaemonFixture.prepare();
  const seed = daemon.writeSeed(SEED);
  await daemon.up({ hsms: 1, port: 0, account: ACCOUNT, region: 'us-west-2', seed });
  const config = sdkConfig(await awsEnvironment(daemon));
  clientProvider = getClient(KMS, config);
  kms = new KMS(config);
});
afterAll(async () => {
  kms?.destroy();
  await daemon?.[Symbol.asyncDispose]();
});

const { encrypt, decrypt } = buildClient(CommitmentPolicy.REQUIRE_ENCRYPT_REQUIRE_DECRYPT);
const encryptionContext = { to: 'bob', purpose: 'letter' };

async function encryptMessage(
  text: string,
  generatorKeyId: string,
  keyIds: string[] = [],
): Promise<Buffer> {
  const keyring = new KmsKeyringNode({ clientProvider, generatorKeyId, keyIds });
  return (await encrypt(keyring, text, { encryptionContext })).result;
}

/** Decrypts a message, and returns its plaintext and encryption context. */
async function decryptMessage(message: Buffer, keyring: KmsKeyringNode): Promise<[string, object]> {
  const { plaintext, messageHeader } = await decrypt(keyring, message);
  return [plaintext.toString(), messageHeader.encryptionContext];
}
const strict = (...keyIds: string[]): KmsKeyringNode =>
  new KmsKeyringNode({ clientProvider, keyIds });
const discovery = (accountID = ACCOUNT): KmsKeyringNode => {
  const discoveryFilter = { accountIDs: [accountID], partition: 'aws' };
  return new KmsKeyringNode({ clientProvider, discovery: true, discoveryFilter });
};

test('a keyring encrypts and decrypts, with a context', async () => {
  const message = await encryptMessage('dear bob', ALIAS);
  expect(message.includes('dear bob')).toBe(false);
  const [text, context] = await decryptMessage(message, strict(FIRST));
  expect(text).toBe('dear bob');
  expect(context).toMatchObject(encryptionContext);
  await expect(decryptMessage(message, strict(SECOND))).rejects.toThrow(/unencryptedDataKey/i);
});

test('a message encrypted under two keys can be decrypted with either when the other is disabled', async () => {
  const message = await encryptMessage('dear bob', FIRST, [SECOND]);
  await kms.disableKey({ KeyId: FIRST });
  try {
    expect((await decryptMessage(message, strict(FIRST, SECOND)))[0]).toBe('dear bob');
    await expect(decryptMessage(message, strict(FIRST))).rejects.toThrow(
      /DisabledException|is disabled/,
    );
    await expect(encryptMessage('dear bob', FIRST, [SECOND])).rejects.toThrow(/is disabled/);
  } finally {
    await kms.enableKey({ KeyId: FIRST });
  }
  expect((await decryptMessage(message, strict(FIRST)))[0]).toBe('dear bob');
});

test('a discovery keyring finds the key, within its filter', async () => {
  const message = await encryptMessage('dear bob', SECOND);
  expect((await decryptMessage(message, discovery()))[0]).toBe('dear bob');
  await expect(decryptMessage(message, discovery('123456789012'))).rejects.toThrow(
    /unencryptedDataKey/i,
  );
});

test('a message with a modified context is refused', async () => {
  const message = await encryptMessage('dear bob', FIRST);
  const at = message.indexOf('bob');
  expect(at).toBeGreaterThan(0);
  message.write('eve', at);
  await expect(decryptMessage(message, strict(FIRST))).rejects.toThrow(/InvalidCiphertext/);
});

test('a multi-Region keyring encrypts in one region and decrypts in another', async () => {
  const { KeyMetadata } = await kms.createKey({ MultiRegion: true });
  const { Arn: generatorKeyId = '', KeyId } = KeyMetadata ?? {};
  const there = generatorKeyId.replace('us-west-2', 'eu-west-1');
  const home = buildAwsKmsMrkAwareStrictMultiKeyringNode({ clientProvider, generatorKeyId });
  const away = buildAwsKmsMrkAwareStrictMultiKeyringNode({
    clientProvider: limitRegions(['eu-west-1'], clientProvider),
    keyIds: [there],
  });
  const { result } = await encrypt(home, 'dear bob', { encryptionContext });
  await expect(decrypt(away, result)).rejects.toThrow(/NotFoundException: Key .* does not exist/i);
  await kms.replicateKey({ KeyId, ReplicaRegion: 'eu-west-1' });
  const { plaintext, messageHeader } = await decrypt(away, result);
  expect(plaintext.toString()).toBe('dear bob');
  expect(messageHeader.encryptionContext).toMatchObject(encryptionContext);
  // a single-Region keyring does not accept the key of another region
  await expect(decryptMessage(result, strict(there))).rejects.toThrow(/unencryptedDataKey/i);
});
