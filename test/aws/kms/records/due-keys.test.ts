import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  createKeyPart,
  changeKeyPart,
  dueAtMs,
  DueKeys,
  duePath,
  deleteKeyPart,
  putWrappingKeyPart,
  removeDuePart,
} from '../../../../src/aws/kms/records/due-keys.js';
import { newHsmKeyId, type KmsKeyId } from '../../../../src/core/ids.js';
import {
  decodeRecord,
  type StoredKey,
  type KeyRecord,
} from '../../../../src/aws/kms/records/records.js';
import { defaultPolicy } from '../../../../src/aws/kms/actions/policies.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import { MemoryStore } from '../../../../src/store/memory.js';
import type { Store } from '../../../../src/store/store.js';
import { ACCOUNT, REGION } from '../../../support/kms/kms-fixture.js';

const numberedKeyId = (n: number): KmsKeyId =>
  `00000000-0000-4000-8000-${String(n).padStart(12, '0')}` as KmsKeyId;

const plain = (n: number, fields: Partial<KeyRecord> = {}): KeyRecord => ({
  id: numberedKeyId(n),
  account: ACCOUNT,
  region: REGION,
  description: '',
  spec: 'SYMMETRIC_DEFAULT',
  usage: 'ENCRYPT_DECRYPT',
  origin: 'AWS_KMS',
  state: 'Enabled',
  createdAt: 1,
  policy: defaultPolicy(ACCOUNT),
  multiRegion: false,
  currentMaterial: 'a'.repeat(64) as KeyRecord['currentMaterial'],
  onDemandRotations: 0,
  tags: [],
  ...fields,
});

const rotation = { periodDays: 90, next: 500.5 };
const expiring = { isComplete: true, nextExpiry: 600 };

test.each<[string, Partial<KeyRecord>, number | undefined]>([
  ['an enabled key', {}, undefined],
  ['a key with rotation', { rotation }, 500_500],
  ['a disabled key with rotation', { rotation, state: 'Disabled' }, undefined],
  ['a key pending deletion', { state: 'PendingDeletion', deletionDate: 9.001 }, 9_001],
  [
    'a key with rotation that is pending deletion',
    { rotation, state: 'PendingDeletion', deletionDate: 700 },
    700_000,
  ],
  ['a key with expiring material', { imported: expiring }, 600_000],
  [
    'a key that is deleted before its material expires',
    { imported: expiring, state: 'PendingDeletion', deletionDate: 500 },
    500_000,
  ],
  [
    'a key whose material expires before it is deleted',
    { imported: expiring, state: 'PendingDeletion', deletionDate: 700 },
    600_000,
  ],
])('%s is due', (_, fields, atMs) => expect(dueAtMs(plain(1, fields))).toBe(atMs));

describe('the index', () => {
  let store: Store;
  let due: DueKeys;
  let changes: number;
  beforeEach(async () => {
    store = await MemoryStore.open();
    changes = 0;
    due = await DueKeys.open(store, () => (changes += 1));
  });
  afterEach(async () => {
    await due[Symbol.asyncDispose]();
    await store[Symbol.asyncDispose]();
  });

  async function read(n: number): Promise<StoredKey> {
    const entry = await store.get(KEYSPACE.kmsKey(ACCOUNT, REGION, numberedKeyId(n)));
    const stored = entry && decodeRecord(entry);
    return stored?.kind === 'key' ? stored : expect.unreachable();
  }

  const listed = (): [KmsKeyId, number][] => {
    const all: [KmsKeyId, number][] = [];
    for (let one = due.next(); one; one = due.next(one)) {
      all.push(['id' in one ? one.id : expect.unreachable(), one.atMs]);
    }
    return all;
  };

  const shows = async (keys: [KmsKeyId, number][]): Promise<void> => {
    await expect.poll(listed).toEqual(keys);
  };

  test('lists keys by due time, regardless of the order of their creation', async () => {
    await store.commit(
      createKeyPart(plain(1, { rotation: { periodDays: 90, next: 2_000_000_000 } })),
    );
    await store.commit(createKeyPart(plain(2)));
    await store.commit(createKeyPart(plain(3, { state: 'PendingDeletion', deletionDate: 999 })));
    await store.commit(createKeyPart(plain(4, { rotation })));
    await shows([
      [numberedKeyId(4), 500_500],
      [numberedKeyId(3), 999_000],
      [numberedKeyId(1), 2_000_000_000_000],
    ]);
    expect(changes).toBe(3);
  });

  test('lists wrapping keys until they are removed', async () => {
    const place = { vault: 'cluster-software234', spec: 'RSA_2048' } as const;
    const key = { hsmKey: newHsmKeyId(), publicKey: Buffer.alloc(64), endsAt: 400 };
    await store.commit(putWrappingKeyPart(place, key));
    await store.commit(createKeyPart(plain(1, { rotation })));
    await expect.poll(() => due.next()).toMatchObject({ ...place, hsmKey: key.hsmKey });
    const first = due.next() ?? expect.unreachable();
    expect(first.atMs).toBe(400_000);
    expect(due.next(first)).toMatchObject({ id: numberedKeyId(1) });
    await store.commit(removeDuePart(first));
    await shows([[numberedKeyId(1), 500_500]]);
  });

  test('is updated in the same commit as each change to a key, including its deletion', async () => {
    await store.commit(createKeyPart(plain(1)));
    await store.commit(changeKeyPart(await read(1), plain(1, { rotation })));
    await shows([[numberedKeyId(1), 500_500]]);
    const pending = { rotation, state: 'PendingDeletion', deletionDate: 700 } as const;
    await store.commit(changeKeyPart(await read(1), plain(1, pending)));
    await shows([[numberedKeyId(1), 700_000]]);
    await store.commit(changeKeyPart(await read(1), plain(1, { rotation, state: 'Disabled' })));
    await shows([]);
    await store.commit(changeKeyPart(await read(1), plain(1, { rotation })));
    await shows([[numberedKeyId(1), 500_500]]);
    const stale = await read(1);
    await store.commit(changeKeyPart(stale, plain(1, { rotation, description: 'new' })));
    await expect(store.commit(deleteKeyPart(stale))).rejects.toMatchObject({
      code: 'StoreConflict',
    });
    const last = await read(1);
    expect(duePath(last)).toBe(KEYSPACE.kmsDueKey(500_500, ACCOUNT, REGION, numberedKeyId(1)));
    await store.commit(deleteKeyPart(last));
    await shows([]);
    expect((await store.range('')).entries).toEqual([]);
  });
});
