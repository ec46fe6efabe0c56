import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Kms } from '../../../../src/aws/kms/kms.js';
import { emptyKey, FOREVER, wrapped, WRAPPING } from '../../../support/kms/imported-key.js';
import { KmsFixture, newCall, ROOT } from '../../../support/kms/kms-fixture.js';

const DAY_MS = 86_400_000;
const POOL_SIZE = 8;

async function takeKey(kms: Kms, KeyId: string): Promise<string> {
  const params = { KeyId, ...WRAPPING };
  const result = await kms.perform(
    'GetParametersForImport',
    params,
    'cbor',
    ROOT,
    newCall(),
    'test',
  );
  return Buffer.from((result as { PublicKey: Uint8Array }).PublicKey).toString('hex');
}

test('eight key pairs are made as needed, and consecutive calls never share one', async () => {
  await using at = await KmsFixture.open();
  const [one, other] = [await emptyKey(at), await emptyKey(at)];
  const round = await Promise.all([1, 2, 3].map(() => takeKey(at.kms, other.KeyId)));
  expect(new Set(round).size).toBe(3);
  expect(at.vault.asked).toHaveLength(3);

  // a second daemon knows whose turn it is only from the store
  await using second = await at.another();
  const all = [await takeKey(at.kms, one.KeyId)];
  for (let between = 0; between <= 2 * POOL_SIZE; between++) {
    const former = all.at(-1);
    for (let n = 0; n < between; n++) all.push(await takeKey(at.kms, other.KeyId));
    all.push(await takeKey(second, one.KeyId));
    expect(all.at(-1), `after ${between} calls for another key`).not.toBe(former);
  }
  expect(all.filter((key, n) => key === all[n - 1])).toEqual([]);
  expect(new Set(all).size).toBe(POOL_SIZE);
  expect(at.vault.asked).toHaveLength(POOL_SIZE);
});

test("a token accepts only its own call's public key, and does so repeatedly", async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await emptyKey(at);
  const material = randomBytes(32);
  const first = { ...(await wrapped(at, KeyId, material)), ...FOREVER };
  const second = { ...(await wrapped(at, KeyId, material)), ...FOREVER };
  const mixed = { ...first, ImportToken: second.ImportToken };
  expect(await at.refused('ImportKeyMaterial', mixed)).toBe('InvalidCiphertextException: ');
  for (const request of [first, second, first]) await at.call('ImportKeyMaterial', request);
});

test("a deleted key's turn is removed with it", async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await emptyKey(at);
  const listTurns = async () => (await at.store.range('kms-wrapping-turn/key/')).entries;
  await takeKey(at.kms, KeyId);
  expect(await listTurns()).toHaveLength(1);
  await at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
  at.time.simulated += 8 * DAY_MS;
  await at.kms.jobs.run();
  expect(await listTurns()).toEqual([]);
});

test('stored records of version 1 are read, and the key from before the pool joins it', async () => {
  await using at = await KmsFixture.open();
  const file = new URL('../../../vectors/wrapping-keys.json', import.meta.url);
  const stored = JSON.parse(readFileSync(file, 'utf8'));
  const put = (key: string, hex: string) =>
    ({ op: 'put', key, value: Buffer.from(hex, 'hex') }) as const;
  const writes = [
    put(`kms-wrapping-key/${at.vault.id}/RSA_2048`, stored.wrappingKey),
    put(`kms-wrapping-turn/pool/${at.vault.id}/RSA_2048`, stored.turnOfSlot7),
  ];
  await at.store.commit({ compares: [], writes });
  expect(await takeKey(at.kms, (await emptyKey(at)).KeyId)).toBe(stored.publicKey);
  expect(at.vault.asked).toEqual([]);
});
