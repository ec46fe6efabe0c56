import { randomBytes } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import {
  emptyKey,
  expiresIn,
  importInto,
  ledgerSize,
  fetchMetadata,
} from '../../../support/kms/imported-key.js';
import { KmsFixture, text } from '../../../support/kms/kms-fixture.js';

const DAY_MS = 86_400_000;
const Plaintext = (): Buffer => Buffer.from('secret');

describe('imported material expires', () => {
  test('on time for requests, and a job then destroys it', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await emptyKey(at);
    const material = randomBytes(32);
    const { ValidTo } = expiresIn(at, 30);
    // KMS drops the fraction of a second
    const id = await importInto(at, KeyId, material, { ValidTo: ValidTo + 0.9 });
    const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
    at.time.simulated = ValidTo * 1_000 - 1;
    await at.call('Decrypt', { CiphertextBlob });
    at.time.simulated += 1;
    const pending = `KMSInvalidStateException: ${Arn} is pending import.`;
    const expired = { KeyState: 'PendingImport', Enabled: false, CurrentKeyMaterialId: id };
    const isExpired = async (): Promise<void> => {
      expect(await at.refused('Decrypt', { CiphertextBlob })).toBe(pending);
      const now = await fetchMetadata(at, KeyId);
      expect(now).toMatchObject(expired);
      expect(now).not.toHaveProperty('ExpirationModel');
      expect(now).not.toHaveProperty('ValidTo');
      const { Rotations } = await at.call('ListKeyRotations', {
        KeyId,
        IncludeKeyMaterial: 'ALL_KEY_MATERIAL',
      });
      expect(Rotations).toEqual([
        {
          KeyId: Arn,
          KeyMaterialId: id,
          KeyMaterialState: 'CURRENT',
          ImportState: 'PENDING_IMPORT',
        },
      ]);
    };
    await isExpired();
    await at.kms.jobs.run();
    await isExpired();
    // the wrapping key has expired as well
    expect(await ledgerSize(at)).toBe(0);
    expect((await at.store.range(KEYSPACE.kmsDue)).entries).toEqual([]);
    await importInto(at, KeyId, material);
    expect(text((await at.call('Decrypt', { CiphertextBlob })).Plaintext)).toBe('secret');
    expect(await at.serviceEvents('DeleteExpiredKeyMaterial')).toMatchObject([
      { serviceEventDetails: { keyId: KeyId, keyMaterialId: id } },
    ]);
  });

  test('even if the key changes between the expiry and the job', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const material = randomBytes(32);
    await importInto(at, KeyId, material, expiresIn(at, 1));
    at.time.simulated += 3 * DAY_MS;
    await at.call('UpdateKeyDescription', { KeyId, Description: 'new' });
    await at.kms.jobs.run();
    expect(await ledgerSize(at)).toBe(0);
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'PendingImport' });
  });

  test('unless it is reimported before the job runs', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await emptyKey(at);
    const material = randomBytes(32);
    await importInto(at, KeyId, material, expiresIn(at, 1));
    at.time.simulated += 2 * DAY_MS;
    await importInto(at, KeyId, material, expiresIn(at, 1));
    await at.kms.jobs.run();
    expect(await fetchMetadata(at, KeyId)).toMatchObject({
      KeyState: 'Enabled',
      ...expiresIn(at, 1),
    });
    await at.call('Encrypt', { KeyId, Plaintext: Plaintext() });
  });

  test('while the deletion of its key is pending', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await emptyKey(at);
    await importInto(at, KeyId, randomBytes(32), expiresIn(at, 3));
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    at.time.simulated += 4 * DAY_MS;
    await at.kms.jobs.run();
    expect(await ledgerSize(at)).toBe(0);
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'PendingDeletion' });
    await at.call('CancelKeyDeletion', { KeyId });
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'PendingImport' });
    await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    at.time.simulated += 7 * DAY_MS;
    await at.kms.jobs.run();
    expect(await at.refused('DescribeKey', { KeyId })).toBe(
      `NotFoundException: Key '${Arn}' does not exist`,
    );
    expect((await at.store.range('kms')).entries).toEqual([]);
  });
});
