import { createPublicKey, verify } from 'node:crypto';
import { expect, test } from 'vitest';
import type { VaultDirectory } from '../../../src/core/vault.js';
import type { KmsFixture } from '../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../support/kms/kms-on-hsm.js';

let at: KmsFixture<VaultDirectory>;
useKmsOnHsm((made) => ({ at } = made));

test.each([3_072, 4_096])('an HSM generates an RSA key of %i bits, which signs', async (bits) => {
  const { KeyId } = await at.createKey({ KeySpec: `RSA_${bits}`, KeyUsage: 'SIGN_VERIFY' });
  const { PublicKey } = await at.call('GetPublicKey', { KeyId });
  const key = createPublicKey({ key: Buffer.from(PublicKey), format: 'der', type: 'spki' });
  expect(key.asymmetricKeyDetails?.modulusLength).toBe(bits);
  const Message = Buffer.from('dear bob');
  const SigningAlgorithm = 'RSASSA_PKCS1_V1_5_SHA_256';
  const { Signature } = await at.call('Sign', { KeyId, Message, SigningAlgorithm });
  expect(verify('sha256', Message, key, Signature)).toBe(true);
});
