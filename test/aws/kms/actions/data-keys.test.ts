import { describe, expect, test } from 'vitest';
import { KmsFixture } from '../../../support/kms/kms-fixture.js';

describe('GenerateDataKey', () => {
  test.each<[object, number]>([
    [{ KeySpec: 'AES_256' }, 32],
    [{ KeySpec: 'AES_128' }, 16],
    [{ NumberOfBytes: 1024 }, 1024],
    [{ NumberOfBytes: 1 }, 1],
  ])('%j returns %i bytes, and a ciphertext that decrypts to them', async (size, length) => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn, CurrentKeyMaterialId } = await at.createKey();
    const EncryptionContext = { file: 'a' };
    const made = await at.call('GenerateDataKey', { KeyId, EncryptionContext, ...size });
    expect(made).toMatchObject({ KeyId: Arn, KeyMaterialId: CurrentKeyMaterialId });
    expect(made.Plaintext).toHaveLength(length);
    const { CiphertextBlob } = made;
    const opened = await at.call('Decrypt', { CiphertextBlob, EncryptionContext });
    expect(Buffer.compare(opened.Plaintext, made.Plaintext)).toBe(0);
    expect(await at.refused('Decrypt', { CiphertextBlob })).toBe('InvalidCiphertextException: ');
  });

  test('WithoutPlaintext returns only the ciphertext', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn, CurrentKeyMaterialId } = await at.createKey();
    const made = await at.call('GenerateDataKeyWithoutPlaintext', { KeyId, KeySpec: 'AES_256' });
    expect(made).toEqual({
      CiphertextBlob: expect.any(Uint8Array),
      KeyId: Arn,
      KeyMaterialId: CurrentKeyMaterialId,
    });
    const opened = await at.call('Decrypt', { CiphertextBlob: made.CiphertextBlob });
    expect(opened.Plaintext).toHaveLength(32);
  });

  test('requires exactly one of the two sizes', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const message = 'ValidationException: Please specify either number of bytes or key spec.';
    for (const size of [{}, { KeySpec: 'AES_256', NumberOfBytes: 32 }]) {
      expect(await at.refused('GenerateDataKey', { KeyId, ...size })).toBe(message);
      expect(await at.refused('GenerateDataKeyWithoutPlaintext', { KeyId, ...size })).toBe(message);
    }
  });

  test('is refused for a disabled key, and returns nothing in a dry run', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const request = { KeyId, KeySpec: 'AES_256' };
    expect(await at.refused('GenerateDataKey', { ...request, DryRun: true })).toMatch(/^DryRun/);
    await at.call('DisableKey', { KeyId });
    expect(await at.refused('GenerateDataKey', request)).toBe(
      `DisabledException: ${Arn} is disabled.`,
    );
  });
});
