import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { RequiredWaits } from '../../../../src/core/tasks/required-waits.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import { decodeValue } from '../../../../src/store/value.js';
import {
  emptyKey,
  fetchMetadata,
  FOREVER,
  importInto,
  wrapped,
} from '../../../support/kms/imported-key.js';
import { ACCOUNT, inRegion, KmsFixture, REGION, ROOT } from '../../../support/kms/kms-fixture.js';

const DURATION_MS = 120_000;
const DAY_MS = 86_400_000;
const NEW = { ...FOREVER, ImportType: 'NEW_KEY_MATERIAL' };
const OTHER_REGION = 'eu-west-1';

const openScaled = (timeScale = 1): Promise<KmsFixture> =>
  KmsFixture.open(undefined, undefined, { timeScale });
const openWaiting = (): Promise<KmsFixture> =>
  KmsFixture.open(undefined, undefined, { timeScale: 1, waits: new RequiredWaits() });

const fetchStart = async (at: KmsFixture, KeyId: string, caller = ROOT): Promise<unknown> =>
  (await at.call('GetKeyRotationStatus', { KeyId }, caller)).OnDemandRotationStartDate;

async function listStates(at: KmsFixture, KeyId: string, caller = ROOT): Promise<string[]> {
  const params = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
  const { Rotations } = await at.call('ListKeyRotations', params, caller);
  return Rotations.map(({ KeyMaterialState }) => KeyMaterialState).sort();
}

async function pass(at: KmsFixture, ms: number): Promise<number> {
  at.time.simulated += ms;
  return await at.kms.jobs.run();
}

async function createKey(at: KmsFixture, Origin = 'AWS_KMS'): Promise<string> {
  if (Origin === 'AWS_KMS') return (await at.createKey()).KeyId;
  const { KeyId } = await emptyKey(at);
  await importInto(at, KeyId, randomBytes(32));
  await importInto(at, KeyId, randomBytes(32), NEW);
  return KeyId;
}

const ROTATED = ['CURRENT', 'NON_CURRENT'];

describe.each([
  ['AWS_KMS', ['CURRENT']],
  ['EXTERNAL', ['CURRENT', 'PENDING_ROTATION']],
])('an on-demand rotation of a key of origin %s', (origin, before) => {
  test('changes nothing until its scaled time is over', async () => {
    await using at = await openScaled(0.5);
    const keys = [await createKey(at, origin), await createKey(at, origin)];
    const encrypt = (KeyId: string) => at.call('GenerateDataKey', { KeyId, KeySpec: 'AES_256' });
    const old = await Promise.all(keys.map(encrypt));
    const startedAt = at.time.simulated / 1_000;
    for (const KeyId of keys) await at.call('RotateKeyOnDemand', { KeyId });
    expect(await pass(at, DURATION_MS / 2 - 1)).toBe(1);
    for (const [index, KeyId] of keys.entries()) {
      expect(await fetchStart(at, KeyId)).toBe(startedAt);
      expect(await listStates(at, KeyId)).toEqual(before);
      expect((await encrypt(KeyId)).KeyMaterialId).toBe(old[index]?.KeyMaterialId);
    }
    expect(at.kms.jobs.listDueKeys(10)).toEqual([]);
    await pass(at, 1);
    for (const [index, KeyId] of keys.entries()) {
      expect(await fetchStart(at, KeyId)).toBeUndefined();
      expect(await listStates(at, KeyId)).toEqual(ROTATED);
      expect((await encrypt(KeyId)).KeyMaterialId).not.toBe(old[index]?.KeyMaterialId);
      await at.call('Decrypt', { CiphertextBlob: old[index]?.CiphertextBlob });
    }
    expect(await at.serviceEvents('RotateKey')).toHaveLength(2);
  });

  test('ends at the second poll with --require-waits', async () => {
    await using at = await openWaiting();
    const [KeyId, other] = [await createKey(at, origin), await createKey(at, origin)];
    await at.call('RotateKeyOnDemand', { KeyId });
    await at.call('RotateKeyOnDemand', { KeyId: other });
    expect(await fetchStart(at, KeyId)).toBeDefined();
    expect(await fetchStart(at, KeyId)).toBeUndefined();
    expect(await listStates(at, KeyId)).toEqual(ROTATED);
    expect(await listStates(at, other)).toEqual(before);
  });

  test('is finished once by later daemons, although the clock has moved back', async () => {
    await using at = await openScaled();
    const KeyId = await createKey(at, origin);
    await at.call('RotateKeyOnDemand', { KeyId });
    await at.call('DisableKey', { KeyId });
    at.moveClockBack(DAY_MS);
    at.time.simulated += DURATION_MS;
    await using first = await at.another();
    await using second = await at.another();
    await Promise.all([first.jobs.run(), second.jobs.run()]);
    expect(await listStates(at, KeyId)).toEqual(ROTATED);
    expect(await fetchStart(at, KeyId)).toBeUndefined();
  });

  test('happens once, however often it is requested meanwhile', async () => {
    await using at = await openScaled();
    const KeyId = await createKey(at, origin);
    const rotate = () => at.call('RotateKeyOnDemand', { KeyId });
    await Promise.all([rotate(), rotate(), rotate()]);
    await pass(at, DURATION_MS - 1);
    await rotate();
    expect(await listStates(at, KeyId)).toEqual(before);
    await pass(at, 1);
    expect(await fetchStart(at, KeyId)).toBeUndefined();
    expect(await listStates(at, KeyId)).toEqual(ROTATED);
  });

  test('leaves nothing behind if the key is deleted first', async () => {
    await using at = await openScaled();
    const KeyId = await createKey(at, origin);
    await at.call('RotateKeyOnDemand', { KeyId });
    await at.call('ScheduleKeyDeletion', { KeyId });
    await pass(at, 31 * DAY_MS);
    expect((await at.store.range(KEYSPACE.kmsDue)).entries).toEqual([]);
    expect(await at.serviceEvents('RotateKey')).toEqual([]);
  });
});

test('the record has the newest version, with and without a rotation in progress', async () => {
  await using at = await openScaled();
  const KeyId = await createKey(at);
  const read = async (): Promise<unknown> => {
    const entry = await at.store.get(`kms/key/${ACCOUNT}/${REGION}/${KeyId}`);
    return entry && decodeValue(entry.value, (record) => record);
  };
  await at.call('RotateKeyOnDemand', { KeyId });
  const pendingRotation = { startedAt: 1_800_000_000.123, dueMs: 1_800_000_120_123 };
  expect(await read()).toMatchObject({ v: 8, pendingRotation });
  await pass(at, DURATION_MS);
  expect(await read()).toMatchObject({ v: 8, onDemandRotations: 1 });
});

test('a replica that is created and promoted meanwhile finishes the rotation', async () => {
  await using at = await openScaled();
  const { KeyId } = await at.createKey({ MultiRegion: true });
  const abroad = inRegion(ROOT, OTHER_REGION);
  await at.call('RotateKeyOnDemand', { KeyId });
  await at.call('ReplicateKey', { KeyId, ReplicaRegion: OTHER_REGION });
  await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: OTHER_REGION });
  for (const caller of [ROOT, abroad]) expect(await fetchStart(at, KeyId, caller)).toBeDefined();
  await pass(at, DURATION_MS);
  for (const caller of [ROOT, abroad]) {
    expect(await fetchStart(at, KeyId, caller)).toBeUndefined();
    expect(await listStates(at, KeyId, caller)).toEqual(ROTATED);
  }
  expect((await at.store.range(KEYSPACE.kmsDue)).entries).toEqual([]);
});

test('the next import is refused during the rotation, and its retry succeeds', async () => {
  await using at = await openWaiting();
  const KeyId = await createKey(at, 'EXTERNAL');
  await at.call('RotateKeyOnDemand', { KeyId });
  const next = { ...(await wrapped(at, KeyId, randomBytes(32))), ...NEW };
  expect(await at.refused('ImportKeyMaterial', next)).toMatch(/^KMSInvalidState.*pending rotation/);
  await at.call('ImportKeyMaterial', next);
  expect(await listStates(at, KeyId)).toEqual([...ROTATED, 'PENDING_ROTATION']);
});

test('a key keeps its material if the next one is deleted during the rotation', async () => {
  await using at = await openScaled();
  const { KeyId } = await emptyKey(at);
  await importInto(at, KeyId, randomBytes(32));
  const KeyMaterialId = await importInto(at, KeyId, randomBytes(32), NEW);
  await at.call('RotateKeyOnDemand', { KeyId });
  await at.call('DeleteImportedKeyMaterial', { KeyId, KeyMaterialId });
  await pass(at, DURATION_MS);
  expect(await fetchStart(at, KeyId)).toBeUndefined();
  expect(await listStates(at, KeyId)).toEqual(['CURRENT']);
});

test('material that replaces the next one during the rotation becomes current', async () => {
  await using at = await openScaled();
  const { KeyId } = await emptyKey(at);
  await importInto(at, KeyId, randomBytes(32));
  const KeyMaterialId = await importInto(at, KeyId, randomBytes(32), NEW);
  await at.call('RotateKeyOnDemand', { KeyId });
  await at.call('DeleteImportedKeyMaterial', { KeyId, KeyMaterialId });
  const CurrentKeyMaterialId = await importInto(at, KeyId, randomBytes(32), NEW);
  await pass(at, DURATION_MS);
  expect(await fetchMetadata(at, KeyId)).toMatchObject({ CurrentKeyMaterialId, Enabled: true });
});

test('material that expires during the rotation becomes current, and the key waits for it', async () => {
  await using at = await openScaled();
  const { KeyId } = await emptyKey(at);
  await importInto(at, KeyId, randomBytes(32));
  const expiring = { ValidTo: at.time.simulated / 1_000 + 10, ImportType: 'NEW_KEY_MATERIAL' };
  const CurrentKeyMaterialId = await importInto(at, KeyId, randomBytes(32), expiring);
  await at.call('RotateKeyOnDemand', { KeyId });
  await pass(at, 10_000);
  await pass(at, DURATION_MS);
  const KeyState = 'PendingImport';
  expect(await fetchMetadata(at, KeyId)).toMatchObject({ CurrentKeyMaterialId, KeyState });
});
