import { ml_dsa44, ml_dsa65, ml_dsa87 } from '@noble/post-quantum/ml-dsa.js';
import { ml_kem1024, ml_kem512, ml_kem768 } from '@noble/post-quantum/ml-kem.js';
import { createHash, randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { CKA, CKK } from '../../../src/core/pkcs11.js';
import {
  seedBytes,
  seedOfPkcs8,
  seedPkcs8,
  setOfSpki,
} from '../../../src/core/cryptography/post-quantum.js';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';
import type { VaultDirectory } from '../../../src/core/vault.js';
import { getAttribute } from '../../../src/cluster/objects/attribute-values.js';
import { KnownObject } from '../../../src/cluster/objects/known-object.js';
import { describeAttributes } from '../../../src/protocol/hsm/key-description.js';
import type { KeyInfo } from '../../../src/protocol/hsm/key-frames.js';
import type { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { type KmsFixture, newCall } from '../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../support/kms/kms-on-hsm.js';

/**
 * ML-DSA and ML-KEM keys of KMS on a real HSM. The HSM uses the same package as this test, which
 * `test/hsm/token/cryptography` compares with OpenSSL.
 */
const DSA = { ML_DSA_44: ml_dsa44, ML_DSA_65: ml_dsa65, ML_DSA_87: ml_dsa87 };
const KEM = { ML_KEM_512: ml_kem512, ML_KEM_768: ml_kem768, ML_KEM_1024: ml_kem1024 };

let cluster: ClusterFixture;
let at: KmsFixture<VaultDirectory>;
useKmsOnHsm((made) => ({ at, hsms: cluster } = made));

async function createKeyPair(
  KeySpec: string,
  KeyUsage: string,
): Promise<{ readonly KeyId: string; readonly publicKey: Buffer }> {
  const { KeyId } = await at.createKey({ KeySpec, KeyUsage });
  const { PublicKey } = await at.call('GetPublicKey', { KeyId });
  expect(setOfSpki(PublicKey)).toBe(KeySpec);
  return { KeyId, publicKey: extractPublicKeyBits(PublicKey) };
}

const shake256 = (...parts: Uint8Array[]): Buffer =>
  createHash('shake256', { outputLength: 64 }).update(Buffer.concat(parts)).digest();

describe.each(Object.entries(DSA))('%s', (spec, dsa) => {
  test('signs a message, or its representative μ', async () => {
    const { KeyId, publicKey } = await createKeyPair(spec, 'SIGN_VERIFY');
    const message = randomBytes(4_096);
    const mu = shake256(shake256(publicKey), Buffer.of(0, 0), message);
    const request = { KeyId, SigningAlgorithm: 'ML_DSA_SHAKE_256' };
    const variants = [{ Message: message }, { Message: mu, MessageType: 'EXTERNAL_MU' }];
    for (const variant of variants) {
      const { Signature } = await at.call('Sign', { ...request, ...variant });
      expect(dsa.verify(Signature, message, publicKey)).toBe(true);
      for (const other of variants) {
        const verified = await at.call('Verify', { ...request, ...other, Signature });
        expect(verified).toMatchObject({ SignatureValid: true });
      }
      const wrong = Buffer.from(Signature);
      wrong[9] = (wrong[9] ?? 0) ^ 1;
      for (const bad of [wrong, wrong.subarray(1), Buffer.of(1), Buffer.alloc(6_144)]) {
        expect(await at.refused('Verify', { ...request, ...variant, Signature: bad })).toBe(
          'KMSInvalidSignatureException: ',
        );
      }
    }
  });

  test('refuses a digest, and a μ of the wrong length', async () => {
    const { KeyId } = await createKeyPair(spec, 'SIGN_VERIFY');
    const request = { KeyId, SigningAlgorithm: 'ML_DSA_SHAKE_256', Message: randomBytes(63) };
    expect(await at.refused('Sign', { ...request, MessageType: 'DIGEST' })).toBe(
      `ValidationException: Message type DIGEST is incompatible with key spec ${spec}.`,
    );
    expect(await at.refused('Sign', { ...request, MessageType: 'EXTERNAL_MU' })).toBe(
      'ValidationException: External Mu is invalid length for algorithm ML_DSA_SHAKE_256.',
    );
    expect(await at.refused('Sign', { ...request, SigningAlgorithm: 'ECDSA_SHA_256' })).toBe(
      `InvalidKeyUsageException: Algorithm ECDSA_SHA_256 is incompatible with key spec ${spec}.`,
    );
  });
});

describe.each(Object.entries(KEM))('%s', (spec, kem) => {
  test('shares a secret with whoever has the public key', async () => {
    const { KeyId, publicKey } = await createKeyPair(spec, 'ENCAPSULATE_DECAPSULATE');
    const request = { KeyId, EncapsulationAlgorithm: 'ML_KEM' };
    const { cipherText, sharedSecret } = kem.encapsulate(publicKey);
    const opened = await at.call('Decapsulate', {
      ...request,
      SharedSecretCiphertextBlob: cipherText,
    });
    expect(Buffer.from(opened.SharedSecret)).toEqual(Buffer.from(sharedSecret));
    const made = await at.call('Encapsulate', request);
    expect(made).toMatchObject({ EncapsulationAlgorithm: 'ML_KEM' });
    const { SharedSecretCiphertextBlob } = made;
    expect(SharedSecretCiphertextBlob).toHaveLength(cipherText.length);
    const again = await at.call('Decapsulate', { ...request, SharedSecretCiphertextBlob });
    expect(again.SharedSecret).toEqual(made.SharedSecret);
    const short = { ...request, SharedSecretCiphertextBlob: cipherText.subarray(1) };
    expect(await at.refused('Decapsulate', short)).toBe(
      `InvalidCiphertextException: SharedSecretCiphertextBlob length mismatch for ${spec} ` +
        `KeySpec: expected ${cipherText.length} bytes, got ${cipherText.length - 1} bytes.`,
    );
    const changed = Buffer.from(cipherText);
    changed[0] = (changed[0] ?? 0) ^ 1;
    const other = await at.call('Decapsulate', { ...request, SharedSecretCiphertextBlob: changed });
    expect(other.SharedSecret).toHaveLength(32);
    expect(Buffer.from(other.SharedSecret)).not.toEqual(Buffer.from(sharedSecret));
  });

  test('can be generated as a data key pair whose private key is a seed', async () => {
    const { KeyId } = await at.createKey();
    const pair = await at.call('GenerateDataKeyPair', { KeyId, KeyPairSpec: spec });
    const { set, seed = Buffer.alloc(0) } = seedOfPkcs8(pair.PrivateKeyPlaintext) ?? {};
    expect(set).toBe(spec);
    expect(Buffer.from(kem.keygen(seed).publicKey)).toEqual(extractPublicKeyBits(pair.PublicKey));
    const { Plaintext } = await at.call('Decrypt', {
      CiphertextBlob: pair.PrivateKeyCiphertextBlob,
    });
    expect(Buffer.from(Plaintext)).toEqual(Buffer.from(pair.PrivateKeyPlaintext));
  });
});

test.each(['ML_DSA_44', 'ML_KEM_768'] as const)('%s is imported as a seed', async (set) => {
  const { vault } = cluster.cluster;
  const seed = randomBytes(seedBytes(set));
  const kind = { spec: set, purpose: set === 'ML_DSA_44' ? 'sign' : 'encapsulate' } as const;
  const made = await vault.importKey(kind, seedPkcs8(set, seed), newCall());
  made.abandon();
  const { publicKey } = (set === 'ML_DSA_44' ? ml_dsa44 : ml_kem768).keygen(seed);
  expect(extractPublicKeyBits(made.publicKey ?? Buffer.alloc(0))).toEqual(Buffer.from(publicKey));
  const other = vault.importKey({ ...kind, spec: 'ML_DSA_87' }, seedPkcs8(set, seed), newCall());
  await expect(other).rejects.toMatchObject({ code: 'VaultDataInvalid' });
});

test('with DryRun both actions say whether they would succeed', async () => {
  const { KeyId } = await createKeyPair('ML_KEM_512', 'ENCAPSULATE_DECAPSULATE');
  const request = { KeyId, EncapsulationAlgorithm: 'ML_KEM', DryRun: true };
  const SharedSecretCiphertextBlob = Buffer.alloc(768);
  for (const [action, params] of [
    ['Encapsulate', request],
    ['Decapsulate', { ...request, SharedSecretCiphertextBlob }],
  ] as const) {
    expect(await at.refused(action, params)).toMatch(/^DryRunOperationException: /);
  }
  const short = { ...request, SharedSecretCiphertextBlob: Buffer.alloc(767) };
  expect(await at.refused('Decapsulate', short)).toMatch(/^InvalidCiphertextException/);
});

test('cloudhsm-cli and PKCS #11 can show the keys', async () => {
  await createKeyPair('ML_DSA_87', 'SIGN_VERIFY');
  const { id } = cluster.cluster;
  const password = await cluster.secrets.getPassword(id, USERS.kms);
  const session = await cluster.cluster.login(USERS.kms, password);
  const filter = { attributes: { 'key-type': 'ml-dsa' } };
  const { keys } = await session.run('key-find', { filter, limit: 100, verbose: true }, newCall());
  const infos = keys as readonly KeyInfo[];
  expect(infos.length).toBeGreaterThan(0);
  for (const { object, label } of infos) {
    const shown = describeAttributes(object, label);
    expect(shown).toMatchObject({ 'key-type': 'ml-dsa', class: 'private-key', sign: true });
    expect(shown).not.toHaveProperty('curve');
  }
  const { objects } = await session.run('object-find', { limit: 500 }, newCall());
  const types = objects.map((info) => {
    const known = new KnownObject(info);
    return [getAttribute(known, CKA.KEY_TYPE), getAttribute(known, CKA.PARAMETER_SET)];
  });
  expect(types).toContainEqual([CKK.ML_DSA, 3]);
  cluster.cluster.logout(session);
});

test.each(Object.entries(DSA))(
  'a data key pair of %s is in seed format',
  async (KeyPairSpec, dsa) => {
    const { KeyId } = await at.createKey();
    const pair = await at.call('GenerateDataKeyPair', { KeyId, KeyPairSpec });
    expect(pair.PrivateKeyPlaintext).toHaveLength(54);
    expect(setOfSpki(pair.PublicKey)).toBe(KeyPairSpec);
    const { publicKey } = dsa.keygen(pair.PrivateKeyPlaintext.subarray(-32));
    expect(extractPublicKeyBits(pair.PublicKey)).toEqual(Buffer.from(publicKey));
  },
);
