// Which material outlasts a deletion or an expiry. key-jobs.test.ts has batches and failures.
import { randomBytes } from 'node:crypto';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { DAY_MS } from '../../../../src/core/clock.js';
import {
  emptyKey,
  expiresIn,
  fetchMetadata,
  importInto,
  ledgerSize,
} from '../../../support/kms/imported-key.js';
import { inRegion, KmsFixture, REGION, ROOT, text } from '../../../support/kms/kms-fixture.js';
import { SoftwareVault } from '../../../support/kms/software-vault.js';

const OHIO = 'us-east-2';
const TOKYO = 'ap-northeast-1';
let at: KmsFixture;
/** runs when a job has found a key due, but has not touched it yet */
let interrupt: (() => Promise<unknown>) | undefined;

beforeEach(async () => {
  interrupt = undefined;
  const step = async (name: string): Promise<void> => {
    if (name.endsWith('.begun')) await interrupt?.();
  };
  at = await KmsFixture.open(undefined, undefined, { step });
});
afterEach(() => at[Symbol.asyncDispose]());

async function passDays(days: number): Promise<void> {
  at.time.simulated += days * DAY_MS;
  await at.kms.jobs.run();
  // a job that fails only leaves its key due
  expect(at.kms.jobs.listDueKeys(9).filter(({ atMs }) => atMs <= at.time.simulated)).toEqual([]);
}

async function createWithReplicas(): Promise<string> {
  const { KeyId } = await at.createKey({ MultiRegion: true });
  for (const ReplicaRegion of [OHIO, TOKYO])
    await at.call('ReplicateKey', { KeyId, ReplicaRegion });
  await passDays(1);
  return KeyId;
}

const schedule = (KeyId: string, PendingWindowInDays: number, region = REGION) =>
  at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays }, inRegion(ROOT, region));

test("a replica's deletion leaves the material to the related keys", async () => {
  const KeyId = await createWithReplicas();
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.from('secret') });
  await schedule(KeyId, 7, OHIO);
  await passDays(100);
  expect(await ledgerSize(at)).toBe(1);
  for (const region of [REGION, TOKYO]) {
    const { Plaintext } = await at.call('Decrypt', { CiphertextBlob }, inRegion(ROOT, region));
    expect(text(Plaintext)).toBe('secret');
  }
  expect(await fetchMetadata(at, KeyId)).toMatchObject({
    MultiRegionConfiguration: { ReplicaKeys: [{ Region: TOKYO }] },
  });
});

test('a replica in a vault of its own takes only that copy of the material with it', async () => {
  at.vaults.regional.set(OHIO, at.vault);
  at.vaults.prefer(new SoftwareVault('cluster-software567'));
  const KeyId = await createWithReplicas();
  expect(await ledgerSize(at)).toBe(2);
  await schedule(KeyId, 7, OHIO);
  await passDays(7);
  expect(await ledgerSize(at)).toBe(1);
  expect((await at.store.range(`ledger/${at.vault.id}/`)).entries).toEqual([]);
});

test("a primary key's waiting period begins when its last replica is gone", async () => {
  const KeyId = await createWithReplicas();
  expect(await schedule(KeyId, 10)).not.toHaveProperty('DeletionDate');
  await schedule(KeyId, 7, OHIO);
  await schedule(KeyId, 30, TOKYO);
  await passDays(29);
  expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'PendingReplicaDeletion' });
  await passDays(10);
  expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'PendingDeletion' });
  expect(await ledgerSize(at)).toBe(1);
  await passDays(1);
  expect(await ledgerSize(at)).toBe(0);
});

test.each([
  ['Disabled', true],
  ['PendingImport', false],
])(
  'a cancelled deletion leaves an imported key %s (material: %s)',
  async (KeyState, hasMaterial) => {
    const { KeyId } = await emptyKey(at);
    if (hasMaterial) await importInto(at, KeyId, randomBytes(32));
    await schedule(KeyId, 7);
    await at.call('CancelKeyDeletion', { KeyId });
    await passDays(100);
    expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState });
  },
);

test('a key stays if its deletion is cancelled just after the job has begun', async () => {
  const { KeyId } = await at.createKey();
  await schedule(KeyId, 7);
  interrupt = () => {
    at.moveClockBack(DAY_MS);
    return at.call('CancelKeyDeletion', { KeyId });
  };
  await passDays(7);
  expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Disabled' });
  expect(await ledgerSize(at)).toBe(1);
});

test('imported material stays if the clock moves back just after its expiry has begun', async () => {
  const { KeyId } = await emptyKey(at);
  await importInto(at, KeyId, randomBytes(32), expiresIn(at, 7));
  interrupt = async () => at.moveClockBack(DAY_MS);
  await passDays(7);
  expect(await fetchMetadata(at, KeyId)).toMatchObject({ KeyState: 'Enabled' });
  expect(await ledgerSize(at)).toBe(1);
});
