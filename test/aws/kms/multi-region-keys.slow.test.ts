import {
  createPublicKey,
  constants,
  diffieHellman,
  generateKeyPairSync,
  publicEncrypt,
  randomBytes,
  verify,
} from 'node:crypto';
import { describe, expect, test } from 'vitest';
import type { VaultDirectory } from '../../../src/core/vault.js';
import type { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { inRegion, type KmsFixture, ROOT } from '../../support/kms/kms-fixture.js';
import { useKmsOnHsm } from '../../support/kms/kms-on-hsm.js';
import { wrapMaterial } from '../../support/kms/wrapped-material.js';

/**
 * Tests multi-Region keys of every kind on a real HSM: each region accepts what another one
 * produces.
 */
const OHIO = inRegion(ROOT, 'us-east-2');
const DAY_MS = 86_400_000;

let cluster: ClusterFixture;
let at: KmsFixture<VaultDirectory>;
useKmsOnHsm((made) => ({ at, hsms: cluster } = made));

/** Creates a key and replicates it to the second region. */
async function replicated(KeySpec: string, KeyUsage: string): Promise<string> {
  const { KeyId } = await at.createKey({ KeySpec, KeyUsage, MultiRegion: true });
  await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO.region });
  return KeyId;
}

const publicKeyIn = async (caller: typeof ROOT, KeyId: string): Promise<Buffer> =>
  Buffer.from((await at.call('GetPublicKey', { KeyId }, caller)).PublicKey);

test.each([
  ['RSA_2048', 'RSASSA_PKCS1_V1_5_SHA_256'],
  ['ECC_NIST_P256', 'ECDSA_SHA_256'],
  ['ECC_NIST_P384', 'ECDSA_SHA_384'],
  ['ECC_NIST_P521', 'ECDSA_SHA_512'],
  ['ECC_SECG_P256K1', 'ECDSA_SHA_256'],
  ['ECC_NIST_EDWARDS25519', 'ED25519_SHA_512'],
])("%s: a replica's signature is valid for the primary key", async (spec, SigningAlgorithm) => {
  const KeyId = await replicated(spec, 'SIGN_VERIFY');
  const der = await publicKeyIn(ROOT, KeyId);
  expect(await publicKeyIn(OHIO, KeyId)).toEqual(der);
  const Message = randomBytes(100);
  const signed = await at.call('Sign', { KeyId, Message, SigningAlgorithm }, OHIO);
  const key = createPublicKey({ key: der, format: 'der', type: 'spki' });
  const hash = spec === 'ECC_NIST_EDWARDS25519' ? null : `sha${SigningAlgorithm.slice(-3)}`;
  expect(verify(hash, Message, key, signed.Signature)).toBe(true);
  const { Signature } = signed;
  await at.call('Verify', { KeyId, Message, SigningAlgorithm, Signature });
});

test('RSA: both regions decrypt what OpenSSL encrypted', async () => {
  const KeyId = await replicated('RSA_2048', 'ENCRYPT_DECRYPT');
  const key = createPublicKey({ key: await publicKeyIn(ROOT, KeyId), format: 'der', type: 'spki' });
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  const CiphertextBlob = publicEncrypt({ key, padding, oaepHash: 'sha256' }, Buffer.from('dear'));
  const EncryptionAlgorithm = 'RSAES_OAEP_SHA_256';
  for (const caller of [ROOT, OHIO]) {
    const request = { KeyId, CiphertextBlob, EncryptionAlgorithm };
    const { Plaintext } = await at.call('Decrypt', request, caller);
    expect(Buffer.from(Plaintext).toString()).toBe('dear');
  }
});

test('HMAC and ECDH: both regions compute the same result', async () => {
  const mac = await replicated('HMAC_256', 'GENERATE_VERIFY_MAC');
  const request = { KeyId: mac, Message: Buffer.from('a'), MacAlgorithm: 'HMAC_SHA_256' };
  const { Mac } = await at.call('GenerateMac', request);
  expect((await at.call('GenerateMac', request, OHIO)).Mac).toEqual(Mac);

  const KeyId = await replicated('ECC_NIST_P256', 'KEY_AGREEMENT');
  const other = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const PublicKey = other.publicKey.export({ format: 'der', type: 'spki' });
  const asked = { KeyId, PublicKey, KeyAgreementAlgorithm: 'ECDH' };
  const { SharedSecret } = await at.call('DeriveSharedSecret', asked, OHIO);
  const der = await publicKeyIn(ROOT, KeyId);
  const publicKey = createPublicKey({ key: der, format: 'der', type: 'spki' });
  const expected = diffieHellman({ privateKey: other.privateKey, publicKey });
  expect(Buffer.from(SharedSecret)).toEqual(expected);
});

test('the HSM keeps the material until the key is deleted in the last region', async () => {
  const Plaintext = (): Buffer => Buffer.from('secret');
  const held = async (): Promise<number> => (await cluster.cluster.status())[0]?.keys ?? -1;
  // the wrapping keys of other tests' imports must expire before the keys are counted
  at.time.simulated += 7 * DAY_MS;
  await at.kms.jobs.run();
  await cluster.clean();
  const before = await held();
  const KeyId = await replicated('SYMMETRIC_DEFAULT', 'ENCRYPT_DECRYPT');
  await at.call('RotateKeyOnDemand', { KeyId });
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
  expect(await held()).toBe(before + 2);
  for (const caller of [ROOT, OHIO]) {
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 }, caller);
  }
  at.time.simulated += 7 * DAY_MS;
  await at.kms.jobs.run();
  await at.call('CancelKeyDeletion', { KeyId });
  await at.call('EnableKey', { KeyId });
  const opened = await at.call('Decrypt', { CiphertextBlob });
  expect(Buffer.from(opened.Plaintext).toString()).toBe('secret');
  expect(await held()).toBe(before + 2);
  await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  at.time.simulated += 7 * DAY_MS;
  await at.kms.jobs.run();
  await expect.poll(held).toBe(before);
});

describe('with imported material', () => {
  const WrappingAlgorithm = 'RSAES_OAEP_SHA_256';

  /**
   * Imports material into the key in the caller's region.
   * @returns the error, if the import is refused
   */
  async function importInto(
    caller: typeof ROOT,
    KeyId: string,
    material: Buffer,
    more: object = {},
  ): Promise<string | undefined> {
    // materials are listed in the order of their imports
    at.time.simulated += 1_000;
    const wrapping = { KeyId, WrappingAlgorithm, WrappingKeySpec: 'RSA_2048' };
    const { PublicKey, ImportToken } = await at.call('GetParametersForImport', wrapping, caller);
    const request = {
      KeyId,
      ImportToken,
      EncryptedKeyMaterial: wrapMaterial(PublicKey, WrappingAlgorithm, material),
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
      ...more,
    };
    try {
      await at.call('ImportKeyMaterial', request, caller);
      return undefined;
    } catch (error) {
      return (error as { code: string }).code;
    }
  }

  const stateIn = async (caller: typeof ROOT, KeyId: string): Promise<string> =>
    (await at.call('DescribeKey', { KeyId }, caller)).KeyMetadata.KeyState;

  /** The states of all materials in a region, oldest first. */
  const materialsIn = async (caller: typeof ROOT, KeyId: string): Promise<string[]> => {
    const request = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
    const { Rotations } = await at.call('ListKeyRotations', request, caller);
    return Rotations.map((one) => `${one.KeyMaterialState} ${one.ImportState}`);
  };

  test('each region must import the same material', async () => {
    const { KeyId } = await at.createKey({ Origin: 'EXTERNAL', MultiRegion: true });
    const replicate = { KeyId, ReplicaRegion: OHIO.region };
    expect(await at.refused('ReplicateKey', replicate)).toMatch(/is pending import\.$/);
    const material = randomBytes(32);
    expect(await importInto(ROOT, KeyId, material)).toBeUndefined();
    await at.call('ReplicateKey', replicate);
    expect(await stateIn(OHIO, KeyId)).toBe('PendingImport');
    const wrong = 'IncorrectKeyMaterialException';
    expect(await importInto(OHIO, KeyId, randomBytes(32))).toBe(wrong);
    const again = { ImportType: 'NEW_KEY_MATERIAL' };
    expect(await importInto(OHIO, KeyId, randomBytes(32), again)).toBe('ValidationException');
    expect(await importInto(OHIO, KeyId, material)).toBeUndefined();
    expect(await stateIn(OHIO, KeyId)).toBe('Enabled');

    const request = { KeyId, Plaintext: Buffer.from('secret') };
    const { CiphertextBlob } = await at.call('Encrypt', request);
    await at.call('DeleteImportedKeyMaterial', { KeyId });
    expect(await stateIn(ROOT, KeyId)).toBe('PendingImport');
    const { Plaintext } = await at.call('Decrypt', { CiphertextBlob }, OHIO);
    expect(Buffer.from(Plaintext).toString()).toBe('secret');
  });

  test('rotation waits until every region has the new material', async () => {
    const { KeyId } = await at.createKey({ Origin: 'EXTERNAL', MultiRegion: true });
    const [first, second, third] = [randomBytes(32), randomBytes(32), randomBytes(32)];
    await importInto(ROOT, KeyId, first);
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO.region });
    await importInto(OHIO, KeyId, first);
    const again = { ImportType: 'NEW_KEY_MATERIAL' };
    expect(await importInto(ROOT, KeyId, second, again)).toBeUndefined();
    const waiting = 'PENDING_MULTI_REGION_IMPORT_AND_ROTATION';
    expect(await materialsIn(ROOT, KeyId)).toEqual(['CURRENT IMPORTED', `${waiting} IMPORTED`]);
    expect(await at.refused('RotateKeyOnDemand', { KeyId })).toMatch(
      /^KMSInvalidStateException: Cannot perform key material rotation/,
    );
    // material that awaits its rotation can still be replaced, for all regions
    const { Rotations } = await at.call('ListKeyRotations', {
      KeyId,
      IncludeKeyMaterial: 'ALL_KEY_MATERIAL',
    });
    const KeyMaterialId = Rotations[1]?.KeyMaterialId;
    await importInto(OHIO, KeyId, second);
    await at.call('DeleteImportedKeyMaterial', { KeyId, KeyMaterialId });
    expect(await materialsIn(OHIO, KeyId)).toEqual(['CURRENT IMPORTED']);
    expect(await importInto(ROOT, KeyId, third, again)).toBeUndefined();
    expect(await importInto(OHIO, KeyId, third)).toBeUndefined();
    expect(await materialsIn(OHIO, KeyId)).toEqual([
      'CURRENT IMPORTED',
      'PENDING_ROTATION IMPORTED',
    ]);
    await at.call('RotateKeyOnDemand', { KeyId });
    const rotated = ['NON_CURRENT IMPORTED', 'CURRENT IMPORTED'];
    expect(await materialsIn(ROOT, KeyId)).toEqual(rotated);
    expect(await materialsIn(OHIO, KeyId)).toEqual(rotated);
    const request = { KeyId, Plaintext: Buffer.from('secret') };
    const { CiphertextBlob } = await at.call('Encrypt', request, OHIO);
    const { Plaintext } = await at.call('Decrypt', { CiphertextBlob });
    expect(Buffer.from(Plaintext).toString()).toBe('secret');
  });
});
