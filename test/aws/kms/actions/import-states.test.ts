// What imports and expiries do to a key's state, and the imports that a kind of key refuses.
import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { openAccessScene } from '../../../support/kms/access-scene.js';
import {
  emptyKey,
  expiresIn,
  fetchMetadata,
  FOREVER,
  importInto,
  wrapped,
  WRAPPING,
} from '../../../support/kms/imported-key.js';
import { inRegion, KmsFixture, ROOT } from '../../../support/kms/kms-fixture.js';

const DAY_MS = 86_400_000;
const NEW = { ...FOREVER, ImportType: 'NEW_KEY_MATERIAL' };
const ALL = { IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
const HMAC = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' };

async function listMaterials(at: KmsFixture, KeyId: string): Promise<string[]> {
  const { Rotations } = await at.call('ListKeyRotations', { KeyId, ...ALL });
  return Rotations.map((entry) => `${entry.KeyMaterialState} ${entry.ImportState}`).sort();
}

describe('a disabled key', () => {
  test('is enabled when its material is imported again', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const material = randomBytes(32);
    await importInto(at, KeyId, material);
    await at.call('DisableKey', { KeyId });
    await importInto(at, KeyId, material, expiresIn(at, 1));
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Enabled' });
  });

  test('stays disabled when its next material expires or is deleted', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    await importInto(at, KeyId, randomBytes(32));
    const expiring = { ...expiresIn(at, 1), ImportType: 'NEW_KEY_MATERIAL' };
    const KeyMaterialId = await importInto(at, KeyId, randomBytes(32), expiring);
    await at.call('DisableKey', { KeyId });
    at.time.simulated += DAY_MS;
    await at.kms.jobs.run();
    await at.call('DeleteImportedKeyMaterial', { KeyId, KeyMaterialId });
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Disabled' });
  });
});

describe('material that expires before its rotation', () => {
  async function letExpire(at: KmsFixture) {
    const { KeyId } = await emptyKey(at);
    const next = randomBytes(32);
    await importInto(at, KeyId, randomBytes(32));
    const expiring = { ...expiresIn(at, 1), ImportType: 'NEW_KEY_MATERIAL' };
    const KeyMaterialId = await importInto(at, KeyId, next, expiring);
    at.time.simulated += DAY_MS;
    await at.kms.jobs.run();
    return { KeyId, KeyMaterialId, next };
  }

  test('stays pending, so its bytes are not new to the key', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, next } = await letExpire(at);
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Enabled' });
    expect(await listMaterials(at, KeyId)).toEqual([
      'CURRENT IMPORTED',
      'PENDING_ROTATION PENDING_IMPORT',
    ]);
    const again = { ...(await wrapped(at, KeyId, next)), ...NEW };
    expect(await at.refused('ImportKeyMaterial', again)).toMatch(/^IncorrectKeyMaterialException/);
  });

  test('can become current, and the key then waits for it', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, KeyMaterialId, next } = await letExpire(at);
    await at.call('RotateKeyOnDemand', { KeyId });
    expect(await fetchMetadata(at, KeyId)).toMatchObject({
      KeyState: 'PendingImport',
      CurrentKeyMaterialId: KeyMaterialId,
    });
    await importInto(at, KeyId, next);
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Enabled' });
  });

  test('can be deleted, which makes room for other material', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, KeyMaterialId } = await letExpire(at);
    await at.call('DeleteImportedKeyMaterial', { KeyId, KeyMaterialId });
    await importInto(at, KeyId, randomBytes(32), NEW);
    expect(await listMaterials(at, KeyId)).toEqual([
      'CURRENT IMPORTED',
      'PENDING_ROTATION IMPORTED',
    ]);
  });
});

test.each([
  [{}, 'RSAES_PKCS1_V1_5'],
  [{}, 'RSA_AES_KEY_WRAP_SHA_1'],
  [{}, 'RSA_AES_KEY_WRAP_SHA_256'],
  [HMAC, 'RSA_AES_KEY_WRAP_SHA_256'],
])('the secret of a key like %j cannot be wrapped with %s', async (kind, WrappingAlgorithm) => {
  await using at = await KmsFixture.open();
  const { KeyId } = await emptyKey(at, kind);
  const request = { KeyId, ...WRAPPING, WrappingAlgorithm };
  expect(await at.refused('GetParametersForImport', request)).toMatch(/^ValidationException/);
});

test.each([
  ['RSAES_OAEP_SHA_256', 'done, ed25519-wrapping'],
  ['RSA_AES_KEY_WRAP_SHA_256', 'done'],
])('wrapping Ed25519 material with %s and RSA_2048: %s', async (WrappingAlgorithm, outcome) => {
  const { at, attempt } = await openAccessScene({ enforce: true });
  const kind = { KeySpec: 'ECC_NIST_EDWARDS25519', KeyUsage: 'SIGN_VERIFY' };
  const { KeyId } = await emptyKey(at, kind);
  const request = { KeyId, ...WRAPPING, WrappingAlgorithm };
  expect(await attempt('GetParametersForImport', request, ROOT)).toBe(outcome);
});

test('a replica takes neither new material nor a description', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await emptyKey(at, { MultiRegion: true });
  await importInto(at, KeyId, randomBytes(32));
  await at.call('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  const request = await wrapped(at, KeyId, randomBytes(32));
  const abroad = inRegion(ROOT, 'eu-west-1');
  for (const params of [NEW, { ...FOREVER, KeyMaterialDescription: 'mine' }]) {
    const refusal = await at.refused('ImportKeyMaterial', { ...request, ...params }, abroad);
    expect(refusal).toMatch(/^ValidationException/);
  }
});

test('only a symmetric key has a rotation status and a list of materials', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await emptyKey(at);
  expect((await at.call('GetKeyRotationStatus', { KeyId })).KeyRotationEnabled).toBe(false);
  const mac = { KeyId: (await emptyKey(at, HMAC)).KeyId };
  expect(await at.refused('GetKeyRotationStatus', mac)).toMatch(/^UnsupportedOperationException/);
  expect(await at.refused('ListKeyRotations', { ...mac, ...ALL })).toMatch(/^ValidationException/);
});
