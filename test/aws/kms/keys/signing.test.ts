import { ed25519ph } from '@noble/curves/ed25519.js';
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import type { VaultDirectory } from '../../../../src/core/vault.js';
import { type KmsFixture, ROOT } from '../../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../../support/kms/kms-on-hsm.js';

let at: KmsFixture<VaultDirectory>;
useKmsOnHsm((made) => ({ at } = made));

const ED25519 = { KeySpec: 'ECC_NIST_EDWARDS25519', KeyUsage: 'SIGN_VERIFY' };
const PREHASHED = 'ED25519_PH_SHA_512';
const MESSAGE = Buffer.from('hello');
const DIGEST = createHash('sha512').update(MESSAGE).digest();

test.each([
  ['RAW', MESSAGE, MESSAGE],
  ['PRE_HASH', DIGEST, MESSAGE],
  ['DIGEST', DIGEST, DIGEST],
])('Ed25519ph signs and verifies the type %s', async (MessageType, Message, signed) => {
  const { KeyId } = await at.createKey(ED25519);
  const request = { KeyId, SigningAlgorithm: PREHASHED, MessageType, Message };
  const { Signature } = await at.call('Sign', request);
  const { PublicKey } = await at.call('GetPublicKey', { KeyId });
  expect(ed25519ph.verify(Signature, signed, PublicKey.subarray(-32))).toBe(true);
  expect((await at.call('Verify', { ...request, Signature })).SignatureValid).toBe(true);
});

test.each([
  [ED25519.KeySpec, PREHASHED, `Digest is invalid length for algorithm ${PREHASHED}.`],
  [ED25519.KeySpec, 'ED25519_SHA_512', 'is incompatible with algorithm ED25519_SHA_512.'],
  ['ECC_NIST_P256', 'ECDSA_SHA_256', 'is incompatible with key spec ECC_NIST_P256.'],
  ['ML_DSA_44', 'ML_DSA_SHAKE_256', 'is incompatible with key spec ML_DSA_44.'],
])('%s with %s refuses a PRE_HASH of 32 bytes', async (KeySpec, SigningAlgorithm, message) => {
  const { KeyId } = await at.createKey({ ...ED25519, KeySpec });
  const request = { KeyId, SigningAlgorithm, MessageType: 'PRE_HASH', Message: Buffer.alloc(32) };
  expect(await at.refused('Sign', request)).toContain(message);
});

test('in China, Ed25519ph takes only a DIGEST', async () => {
  const caller = { ...ROOT, region: 'cn-north-1' };
  const { KeyId } = await at.createKey(ED25519, caller);
  const request = { KeyId, SigningAlgorithm: PREHASHED, Message: DIGEST };
  await at.call('Sign', { ...request, MessageType: 'DIGEST' }, caller);
  for (const MessageType of ['RAW', 'PRE_HASH']) {
    expect(await at.refused('Sign', { ...request, MessageType }, caller)).toMatch(/incompatible/);
  }
});
