import { describe, expect, test } from 'vitest';
import { LIMITS } from '../../../../src/core/limits.js';
import { ACCOUNT, KmsFixture, text } from '../../../support/kms/kms-fixture.js';

const Plaintext = (): Buffer => Buffer.from('secret');

describe('RotateKeyOnDemand', () => {
  test('encrypts with the new material and still decrypts with previous ones', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn, CurrentKeyMaterialId } = await at.createKey();
    const blobs: Uint8Array[] = [];
    const materials = [CurrentKeyMaterialId];
    for (let n = 0; n < 3; n += 1) {
      const made = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
      blobs.push(made.CiphertextBlob);
      at.time.simulated += 1_000;
      expect(await at.call('RotateKeyOnDemand', { KeyId })).toEqual({ KeyId: Arn });
      const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
      materials.push(KeyMetadata.CurrentKeyMaterialId);
    }
    expect(new Set(materials).size).toBe(4);
    for (const [n, CiphertextBlob] of blobs.entries()) {
      const opened = await at.call('Decrypt', { CiphertextBlob });
      expect(text(opened.Plaintext)).toBe('secret');
      expect(opened.KeyMaterialId).toBe(materials[n]);
      const moved = await at.call('ReEncrypt', { CiphertextBlob, DestinationKeyId: KeyId });
      expect(moved).toMatchObject({
        SourceKeyMaterialId: materials[n],
        DestinationKeyMaterialId: materials[3],
      });
    }
    const { Rotations } = await at.call('ListKeyRotations', { KeyId });
    expect(Rotations.map((rotation) => rotation.KeyMaterialId)).toEqual(materials.slice(1));
    expect(Rotations[0]).toEqual({
      KeyId: Arn,
      KeyMaterialId: materials[1],
      KeyMaterialState: 'NON_CURRENT',
      RotationDate: 1_800_000_001.123,
      RotationType: 'ON_DEMAND',
    });
    expect(Rotations[2]?.KeyMaterialState).toBe('CURRENT');
    const events = await at.serviceEvents('RotateKey');
    expect(events.map(({ serviceEventDetails }) => serviceEventDetails)).toMatchObject(
      materials.slice(1).map((currentKeyMaterialId) => ({
        rotationType: 'ON_DEMAND',
        currentKeyMaterialId,
      })),
    );
  });

  test('has a quota', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    for (let n = 0; n < LIMITS.kms_on_demand_rotations_max; n += 1) {
      await at.call('RotateKeyOnDemand', { KeyId });
    }
    expect(await at.refused('RotateKeyOnDemand', { KeyId })).toBe(
      'LimitExceededException: The on-demand rotations limit has been reached for the given ' +
        `keyId. No more on-demand rotations can be performed for this key: ${Arn}`,
    );
  });

  test('is refused for a disabled key', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    await at.call('DisableKey', { KeyId });
    expect(await at.refused('RotateKeyOnDemand', { KeyId })).toBe(
      `DisabledException: ${Arn} is disabled.`,
    );
  });

  test('succeeds while the key changes constantly', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    at.vault.whileCreating = async () => {
      await at.call('DisableKey', { KeyId });
      await at.call('EnableKey', { KeyId });
    };
    await at.call('RotateKeyOnDemand', { KeyId });
    expect((await at.call('ListKeyRotations', { KeyId })).Rotations).toHaveLength(1);
    expect(at.vault.states()).toEqual(['live', 'live']);
  });

  test('is refused if the key was disabled meanwhile, and leaves no material', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    at.vault.whileCreating = async () => void (await at.call('DisableKey', { KeyId }));
    expect(await at.refused('RotateKeyOnDemand', { KeyId })).toBe(
      `DisabledException: ${Arn} is disabled.`,
    );
    expect(at.vault.states()).toEqual(['live', 'abandoned']);
  });

  test('adds one material for each of several concurrent requests', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const rotations = Array.from({ length: 4 }, () => at.call('RotateKeyOnDemand', { KeyId }));
    await Promise.all(rotations);
    const { Rotations } = await at.call('ListKeyRotations', { KeyId });
    expect(Rotations).toHaveLength(4);
    expect(Rotations.filter((one) => one.KeyMaterialState === 'CURRENT')).toHaveLength(1);
    const states = at.vault.states();
    expect(states.filter((state) => state === 'live')).toHaveLength(5);
    expect(states).not.toContain('prepared');
    expect(states).toContain('abandoned');
  });
});

const DAY_MS = 86_400_000;

describe('automatic rotation', () => {
  /** Returns the number of rotations so far, and the days until the next one. */
  async function rotationSummary(at: KmsFixture, KeyId: string): Promise<[number, number]> {
    const { Rotations } = await at.call('ListKeyRotations', { KeyId });
    const { NextRotationDate } = await at.call('GetKeyRotationStatus', { KeyId });
    return [Rotations.length, (NextRotationDate - at.time.simulated / 1000) / 86_400];
  }

  test('is disabled by default, and can be enabled and disabled', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const off = { KeyId: Arn, KeyRotationEnabled: false };
    expect(await at.call('GetKeyRotationStatus', { KeyId })).toEqual(off);
    expect(await at.call('DisableKeyRotation', { KeyId })).toEqual({});
    expect(await at.call('EnableKeyRotation', { KeyId })).toEqual({});
    expect(await at.call('GetKeyRotationStatus', { KeyId })).toEqual({
      KeyId: Arn,
      KeyRotationEnabled: true,
      RotationPeriodInDays: 365,
      NextRotationDate: 1_831_536_000.123,
    });
    expect(await at.call('DisableKeyRotation', { KeyId })).toEqual({});
    expect(await at.call('GetKeyRotationStatus', { KeyId })).toEqual(off);
    at.time.simulated += 400 * DAY_MS;
    await at.kms.jobs.run();
    expect((await at.call('ListKeyRotations', { KeyId })).Rotations).toEqual([]);
  });

  test.each([89, 2_561])('refuses a period of %i days', async (RotationPeriodInDays) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    expect(await at.refused('EnableKeyRotation', { KeyId, RotationPeriodInDays })).toMatch(
      /^ValidationException: 1 validation error detected: .*'rotationPeriodInDays'/,
    );
  });

  test('happens on schedule, and previous materials still decrypt', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn, CurrentKeyMaterialId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    const blobs = [];
    for (let turn = 0; turn < 3; turn += 1) {
      blobs.push((await at.call('Encrypt', { KeyId, Plaintext: Plaintext() })).CiphertextBlob);
      at.time.simulated += 90 * DAY_MS - 1;
      await at.kms.jobs.run();
      expect((await rotationSummary(at, KeyId))[0]).toBe(turn);
      at.time.simulated += 1;
      await at.kms.jobs.run();
      expect(await rotationSummary(at, KeyId)).toEqual([turn + 1, 90]);
    }
    for (const CiphertextBlob of blobs) await at.call('Decrypt', { CiphertextBlob });
    const { Rotations } = await at.call('ListKeyRotations', { KeyId });
    expect(Rotations.map(({ RotationType }) => RotationType)).toEqual(Array(3).fill('AUTOMATIC'));
    expect(Rotations[0]?.RotationDate).toBe(1_807_776_000.123);
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata.CurrentKeyMaterialId).toBe(Rotations[2]?.KeyMaterialId);
    // "Logging AWS KMS API calls with AWS CloudTrail", RotateKey
    const events = await at.serviceEvents('RotateKey');
    const ids = [CurrentKeyMaterialId, ...Rotations.map(({ KeyMaterialId }) => KeyMaterialId)];
    expect(events).toMatchObject(
      Rotations.map((_, turn) => ({
        userIdentity: { accountId: ACCOUNT, invokedBy: 'AWS Internal' },
        responseElements: null,
        resources: [{ ARN: Arn }],
        eventType: 'AwsServiceEvent',
        serviceEventDetails: {
          rotationType: 'AUTOMATIC',
          keyOrigin: 'AWS_KMS',
          previousKeyMaterialId: ids[turn],
          currentKeyMaterialId: ids[turn + 1],
          keyId: KeyId,
        },
      })),
    );
  });

  test('is independent of on-demand rotations', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    at.time.simulated += 86 * DAY_MS;
    await at.call('RotateKeyOnDemand', { KeyId });
    expect(await rotationSummary(at, KeyId)).toEqual([1, 4]);
    at.time.simulated += 4 * DAY_MS;
    await at.kms.jobs.run();
    expect(await rotationSummary(at, KeyId)).toEqual([2, 90]);
    // 25 on-demand rotations are allowed, regardless of automatic ones
    for (let n = 1; n < LIMITS.kms_on_demand_rotations_max; n += 1) {
      await at.call('RotateKeyOnDemand', { KeyId });
    }
    expect(await at.refused('RotateKeyOnDemand', { KeyId })).toMatch(/^LimitExceeded/);
    at.time.simulated += 90 * DAY_MS;
    await at.kms.jobs.run();
    expect((await rotationSummary(at, KeyId))[0]).toBe(LIMITS.kms_on_demand_rotations_max + 2);
  });

  test.each([{}, { RotationPeriodInDays: 200 }])(
    'keeps its period and its date when it is enabled again with %j',
    async (params) => {
      await using at = await KmsFixture.open();
      const { KeyId } = await at.createKey();
      await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 200 });
      const before = await at.call('GetKeyRotationStatus', { KeyId });
      at.time.simulated += 100 * DAY_MS;
      await at.call('EnableKeyRotation', { KeyId, ...params });
      expect(await at.call('GetKeyRotationStatus', { KeyId })).toEqual(before);
    },
  );

  test('is shown as enabled while a primary key waits for the deletion of its replica', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({ MultiRegion: true });
    await at.call('EnableKeyRotation', { KeyId });
    await at.call('ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
    await at.call('ScheduleKeyDeletion', { KeyId });
    expect((await at.call('GetKeyRotationStatus', { KeyId })).KeyRotationEnabled).toBe(true);
  });

  test('restarts when it is given another period, or was off', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 365 });
    at.time.simulated += 100 * DAY_MS;
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    expect(await rotationSummary(at, KeyId)).toEqual([0, 90]);
    at.time.simulated += 80 * DAY_MS;
    await at.call('DisableKeyRotation', { KeyId });
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 120 });
    expect(await rotationSummary(at, KeyId)).toEqual([0, 120]);
  });

  test('happens once after several missed periods, and restarts from then', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    at.time.simulated += 1_000 * DAY_MS;
    await at.kms.jobs.run();
    await at.kms.jobs.run();
    expect(await rotationSummary(at, KeyId)).toEqual([1, 90]);
  });

  test('pauses while the key is disabled, and catches up when it is enabled', async () => {
    await using at = await KmsFixture.open();
    const [missed, kept] = [await at.createKey(), await at.createKey()];
    for (const { KeyId } of [missed, kept]) {
      await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
      await at.call('DisableKey', { KeyId });
      for (const action of ['EnableKeyRotation', 'DisableKeyRotation']) {
        expect(await at.refused(action, { KeyId })).toMatch(
          /^DisabledException: .* is disabled\.$/,
        );
      }
      expect((await at.call('GetKeyRotationStatus', { KeyId })).KeyRotationEnabled).toBe(true);
    }
    at.time.simulated += 60 * DAY_MS;
    await at.call('EnableKey', { KeyId: kept.KeyId });
    expect(await rotationSummary(at, kept.KeyId)).toEqual([0, 30]);
    at.time.simulated += 60 * DAY_MS;
    await at.kms.jobs.run();
    expect((await rotationSummary(at, missed.KeyId))[0]).toBe(0);
    await at.call('EnableKey', { KeyId: missed.KeyId });
    await at.kms.jobs.run();
    expect(await rotationSummary(at, missed.KeyId)).toEqual([1, 90]);
  });

  test('is disabled while deletion is pending, and resumes when that is cancelled', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    at.time.simulated += 80 * DAY_MS;
    await at.call('ScheduleKeyDeletion', { KeyId });
    expect(await at.call('GetKeyRotationStatus', { KeyId })).toEqual({
      KeyId: Arn,
      KeyRotationEnabled: false,
    });
    for (const action of ['EnableKeyRotation', 'DisableKeyRotation']) {
      expect(await at.refused(action, { KeyId })).toBe(
        `KMSInvalidStateException: ${Arn} is pending deletion.`,
      );
    }
    at.time.simulated += 20 * DAY_MS;
    await at.kms.jobs.run();
    expect((await at.call('ListKeyRotations', { KeyId })).Rotations).toEqual([]);
    await at.call('CancelKeyDeletion', { KeyId });
    expect(await rotationSummary(at, KeyId)).toEqual([0, -10]);
    await at.call('EnableKey', { KeyId });
    await at.kms.jobs.run();
    expect(await rotationSummary(at, KeyId)).toEqual([1, 90]);
  });

  test('waits for its vault without delaying deletions', async () => {
    await using at = await KmsFixture.open();
    const rotating = [await at.createKey(), await at.createKey()];
    for (const { KeyId } of rotating) {
      await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    }
    const toDelete = await at.createKey();
    at.time.simulated += 90 * DAY_MS;
    await at.call('ScheduleKeyDeletion', { KeyId: toDelete.KeyId, PendingWindowInDays: 7 });
    at.time.simulated += 7 * DAY_MS;
    at.vault.failWith('VaultUnavailable');
    const asked = at.vault.asked.length;
    await at.kms.jobs.run();
    // only the first rotation tried the vault, because further attempts would have delayed
    // deletions
    expect(at.vault.asked.slice(asked)).toEqual(['createKey']);
    expect(await at.store.get(`kms/key/111122223333/eu-central-1/${toDelete.KeyId}`)).toBe(
      undefined,
    );
    at.vault.failWith(undefined);
    await at.kms.jobs.run();
    for (const { KeyId } of rotating) expect((await rotationSummary(at, KeyId))[0]).toBe(1);
  });

  test('of many keys due on one day runs concurrently', async () => {
    await using at = await KmsFixture.open();
    const keys = await Promise.all(Array.from({ length: 4 }, () => at.createKey()));
    for (const { KeyId } of keys) await at.call('EnableKeyRotation', { KeyId });
    at.time.simulated += 365 * DAY_MS;
    // the first rotation tests whether the vault responds; the others wait here for each other
    let made = 0;
    let meet = (): void => undefined;
    const together = new Promise<void>((resolve) => (meet = resolve));
    at.vault.whileCreating = async () => {
      made += 1;
      if (made === keys.length) meet();
      if (made > 1) await together;
    };
    at.kms.jobs.start();
    await at.kms.jobs.runDueJobs();
    for (const { KeyId } of keys) expect(await rotationSummary(at, KeyId)).toEqual([1, 365]);
  });

  test('skips a key that was disabled meanwhile, and leaves no material', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    at.time.simulated += 90 * DAY_MS;
    at.vault.whileCreating = async () => void (await at.call('DisableKey', { KeyId }));
    await at.kms.jobs.run();
    expect(at.vault.states()).toEqual(['live', 'abandoned']);
    expect((await at.call('ListKeyRotations', { KeyId })).Rotations).toEqual([]);
  });

  test('happens once with two daemons', async () => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const { KeyId } = await at.createKey();
    await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
    at.time.simulated += 90 * DAY_MS;
    await Promise.all([at.kms.jobs.run(), another.jobs.run()]);
    expect(await rotationSummary(at, KeyId)).toEqual([1, 90]);
    expect(at.vault.states().filter((state) => state === 'live')).toHaveLength(2);
  });
});

test('ListKeyRotations includes the first material if requested, and is paginated', async () => {
  await using at = await KmsFixture.open();
  const { KeyId, CurrentKeyMaterialId } = await at.createKey();
  for (let n = 0; n < 4; n += 1) {
    at.time.simulated += 1_000;
    await at.call('RotateKeyOnDemand', { KeyId });
  }
  const all = { KeyId, IncludeKeyMaterial: 'ALL_KEY_MATERIAL' };
  const first = await at.call('ListKeyRotations', { ...all, Limit: 3 });
  expect(first.Rotations).toHaveLength(3);
  expect(first.Rotations[0]).toEqual({
    KeyId: expect.any(String),
    KeyMaterialId: CurrentKeyMaterialId,
    KeyMaterialState: 'NON_CURRENT',
  });
  const rest = await at.call('ListKeyRotations', { ...all, Limit: 3, Marker: first.NextMarker });
  expect(rest.Rotations).toHaveLength(2);
  expect(rest.Truncated).toBe(false);
  const Marker = Buffer.from('1:x').toString('base64url');
  expect(await at.refused('ListKeyRotations', { KeyId, Marker })).toMatch(/^InvalidMarker/);
});

test('rotation on demand is refused in the 20 minutes before an automatic one', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  await at.call('EnableKeyRotation', { KeyId, RotationPeriodInDays: 90 });
  at.time.simulated += (90 * 24 * 60 - 21) * 60_000;
  await at.call('RotateKeyOnDemand', { KeyId });
  at.time.simulated += 2 * 60_000;
  expect(await at.refused('RotateKeyOnDemand', { KeyId })).toMatch(/^ConflictException/);
  await at.call('DisableKeyRotation', { KeyId });
  await at.call('RotateKeyOnDemand', { KeyId });
});
