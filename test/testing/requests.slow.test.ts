import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { expect, test } from 'vitest';
import { startKeyspan } from '../../src/testing/testing.js';
import { MANY_STEPS, step } from '../support/step.js';

test("requests() lists what a test's clients have sent", MANY_STEPS, async () => {
  await using installation = await startKeyspan({ hsms: 1 });
  const kms = new KMS({ ...installation.aws, maxAttempts: 1 });
  const create = async () => (await kms.createKey({})).KeyMetadata?.Arn ?? '';
  const [key, otherKey] = [await create(), await create()];
  const caller = `arn:aws:iam::${installation.accountId}:root`;
  const encryptionContext = { tenant: 'a' };
  const Plaintext = Buffer.from('a secret');
  await expect(installation.requests()).rejects.toThrow('only within a test');

  await step("KMS, without the kit's own work", async () => {
    await using keyspan = await installation.beginTest('kms');
    await keyspan.restoreAfterTest();
    await keyspan.seed({ keys: [{ aliases: ['alias/seeded'] }] });
    await keyspan.token();
    await keyspan.account();
    expect(await keyspan.requests()).toEqual([]);

    const letter = { KeyId: key, Plaintext, EncryptionContext: encryptionContext };
    const { CiphertextBlob } = await kms.encrypt(letter);
    await kms.decrypt({ CiphertextBlob, EncryptionContext: encryptionContext });
    await kms.reEncrypt({
      CiphertextBlob,
      SourceEncryptionContext: encryptionContext,
      DestinationKeyId: otherKey,
      DestinationEncryptionContext: { tenant: 'b' },
    });
    await expect(kms.encrypt({ ...letter, KeyId: 'alias/absent' })).rejects.toThrow('not found');
    await keyspan.fault({ action: 'kms:Encrypt', error: 'ThrottlingException' });
    await expect(kms.encrypt(letter)).rejects.toThrow('injected');
    const common = { key, encryptionContext, caller };
    expect(await keyspan.requests()).toEqual([
      { action: 'kms:Encrypt', ...common },
      { action: 'kms:Decrypt', ...common },
      { action: 'kms:ReEncrypt', key: otherKey, encryptionContext: { tenant: 'b' }, caller },
      { action: 'kms:Encrypt', ...common, key: 'alias/absent', error: 'NotFoundException' },
      { action: 'kms:Encrypt', ...common, error: 'ThrottlingException' },
    ]);
  });

  await step('the WebSocket', async () => {
    await using keyspan = await installation.beginTest('websocket');
    const client = await keyspan.client();
    await client.call('Encrypt', { KeyId: key, Plaintext, EncryptionContext: encryptionContext });
    await client.call('UserList', {});
    expect(await keyspan.requests()).toEqual([
      { action: 'kms:Encrypt', key, encryptionContext, caller },
      { action: 'UserList', encryptionContext: {}, caller },
    ]);
  });

  await step('S3 without its own requests to KMS, and a wrong signature', async () => {
    await using keyspan = await installation.beginTest('s3');
    const s3 = new S3({ ...keyspan.aws, forcePathStyle: true });
    await s3.createBucket({ Bucket: 'letters' });
    const encryption = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: key } as const;
    await s3.putObject({ Bucket: 'letters', Key: 'a', Body: Plaintext, ...encryption });
    const credentials = { ...keyspan.aws.credentials, secretAccessKey: 'wrong' };
    const stranger = new KMS({ ...keyspan.aws, credentials, maxAttempts: 1 });
    await expect(stranger.listKeys({})).rejects.toThrow('signature');
    expect(await keyspan.requests()).toEqual([
      { action: 's3:CreateBucket', encryptionContext: {}, caller },
      { action: 's3:PutObject', encryptionContext: {}, caller },
      { action: 'kms:ListKeys', encryptionContext: {}, error: 'InvalidSignatureException' },
    ]);
  });
});
