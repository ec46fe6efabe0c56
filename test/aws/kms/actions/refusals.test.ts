import { expect, test } from 'vitest';
import type { VaultDirectory } from '../../../../src/core/vault.js';
import { type KmsFixture, ROOT } from '../../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../../support/kms/kms-on-hsm.js';

let at: KmsFixture<VaultDirectory>;
useKmsOnHsm((made) => ({ at } = made));

test('the usage is checked before the state, and the state before the spec', async () => {
  const { KeyId } = await at.createKey({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
  await at.call('DisableKey', { KeyId });
  const data = { Message: Buffer.of(1), Plaintext: Buffer.of(1), NumberOfBytes: 1 };
  const request = { KeyId, SigningAlgorithm: 'ECDSA_SHA_256', ...data };
  for (const action of ['Sign', 'Encrypt', 'GenerateDataKey']) {
    expect(await at.refused(action, request)).toMatch(/^InvalidKeyUsageException/);
  }
  for (const action of ['EnableKeyRotation', 'DisableKeyRotation', 'RotateKeyOnDemand']) {
    expect(await at.refused(action, request)).toMatch(/^DisabledException/);
  }
});

test.each(['Decrypt', 'ReEncrypt'])('%s checks the ciphertext before the state', async (action) => {
  const own = await at.createKey();
  const { CiphertextBlob } = await at.call('Encrypt', {
    KeyId: own.KeyId,
    Plaintext: Buffer.of(1),
  });
  const { KeyId } = await at.createKey({ Origin: 'EXTERNAL' });
  const keys = { KeyId, SourceKeyId: KeyId, DestinationKeyId: own.KeyId };
  expect(await at.refused(action, { ...keys, CiphertextBlob })).toMatch(/^IncorrectKeyException/);
  expect(await at.refused(action, { ...keys, CiphertextBlob: Buffer.of(1) })).toBe(
    'InvalidCiphertextException: ',
  );
});

test("validation messages have AWS's wording", async () => {
  const refusal = await at.refused('GenerateMac', { MacAlgorithm: 'NONE' });
  expect(refusal).toContain("Value null at 'keyId' failed");
  expect(refusal).toContain("Value at 'message' failed");
  expect(refusal).toContain('[HMAC_SHA_384, HMAC_SHA_256, HMAC_SHA_224, HMAC_SHA_512]');
});

test('China has no post-quantum data key pairs', async () => {
  const caller = { ...ROOT, region: 'cn-north-1' };
  const { KeyId } = await at.createKey({}, caller);
  for (const KeyPairSpec of ['ML_DSA_44', 'ML_KEM_512']) {
    expect(await at.refused('GenerateDataKeyPair', { KeyId, KeyPairSpec }, caller)).toMatch(
      /^UnsupportedOperationException/,
    );
  }
});
