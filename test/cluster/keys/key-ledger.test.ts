import { beforeEach, describe, expect, test } from 'vitest';
import { joinParts } from '../../../src/core/commit.js';
import { newClusterId, newHsmKeyId, type ClusterId } from '../../../src/core/ids.js';
import type { Intent, KeyLedger } from '../../../src/cluster/keys/key-ledger.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import type { MemoryStore } from '../../../src/store/memory.js';
import { encodeValue } from '../../../src/store/value.js';
import { INTENT_KINDS, openLedger } from '../../support/cluster/ledgers.js';
import { expectCode, putOp } from '../../support/machines/store-calls.js';
import { refused } from '../../support/refusal.js';

const PROOF = Buffer.alloc(16, 7);
let cluster: ClusterId;
let store: MemoryStore;
let ledger: KeyLedger;
let restart: () => Promise<KeyLedger>;

const intend = (): Promise<Intent> =>
  ledger.createIntent(newHsmKeyId(), { epoch: 3, purpose: 'kms' });
const readState = async ({ id }: Intent): Promise<string | undefined> => {
  await ledger.refresh();
  return ledger.get(id)?.state;
};

async function live(): Promise<Intent> {
  const intent = await intend();
  await store.commit(ledger.live(intent, PROOF));
  await ledger.refresh();
  return intent;
}

describe.each(INTENT_KINDS)('with intents as %s', (kind) => {
  beforeEach(async () => {
    ({ cluster, store, ledger, restart } = await openLedger(kind));
  });

  test('listeners are called after the ledger shows a change', async () => {
    const heard: [string, string | undefined][] = [];
    const end = ledger.onChange((ids) => {
      for (const id of ids) heard.push([id, ledger.get(id)?.state]);
    });
    const { id } = await live();
    await ledger.reached(await store.commit(ledger.tombstone(id)));
    // only the store's changes are reported
    const states = kind === 'files' ? ['live', 'tombstone'] : ['intent', 'live', 'tombstone'];
    expect(heard).toEqual(states.map((state) => [id, state]));
    end();
    await live();
    expect(heard).toHaveLength(states.length);
  });

  describe('the lifecycle of a key', () => {
    test("an intent becomes live with its proof, together with the caller's writes", async () => {
      const intent = await intend();
      expect(await readState(intent)).toBe('intent');
      const callerWrites = { compares: [], writes: [putOp('kms/key', 'record')] };
      await store.commit(joinParts(ledger.live(intent, PROOF), callerWrites));
      expect(await readState(intent)).toBe('live');
      expect(ledger.get(intent.id)).toMatchObject({ epoch: 3, purpose: 'kms', proof: PROOF });
      expect(await store.get('kms/key')).toBeDefined();
    });

    test('an id can have only one intent', async () => {
      const { id } = await intend();
      await expectCode(ledger.createIntent(id, { epoch: 3, purpose: 'kms' }), 'StoreConflict');
    });

    test("an abandoned key cannot become live, and the caller's writes are not committed", async () => {
      const intent = await intend();
      expect(await ledger.abandon(intent.id)).toBe(true);
      const callerWrites = { compares: [], writes: [putOp('kms/key', 'record')] };
      await expectCode(
        store.commit(joinParts(ledger.live(intent, PROOF), callerWrites)),
        'StoreConflict',
      );
      expect(await readState(intent)).toBe('abandoned');
      expect(await store.get('kms/key')).toBeUndefined();
    });

    test('an abandoned key cannot become live after its entry has been removed', async () => {
      const intent = await intend();
      const late = ledger.live(intent, PROOF);
      await ledger.abandon(intent.id);
      await ledger.removeEntry(intent.id);
      await expectCode(store.commit(late), 'StoreConflict');
      expect(await readState(intent)).toBeUndefined();
    });

    test('a live key cannot be abandoned', async () => {
      const intent = await live();
      expect(await ledger.abandon(intent.id)).toBe(false);
      expect(await readState(intent)).toBe('live');
    });

    test('exactly one of a concurrent commit and abandonment wins', async () => {
      const seen = new Set<string>();
      for (let round = 0; round < 40; round += 1) {
        const intent = await intend();
        const commit = (): Promise<boolean> =>
          store.commit(ledger.live(intent, PROOF)).then(
            () => true,
            () => false,
          );
        const abandon = (): Promise<boolean> => ledger.abandon(intent.id);
        const [first, second] = round % 2 === 0 ? [commit, abandon] : [abandon, commit];
        const outcomes = await Promise.all([first(), second()]);
        expect(outcomes.filter((won) => won)).toHaveLength(1);
        const state = await readState(intent);
        const commitWon = round % 2 === 0 ? outcomes[0] : outcomes[1];
        expect(state).toBe(commitWon ? 'live' : 'abandoned');
        seen.add(state ?? '');
      }
      expect(seen.size).toBeGreaterThan(0);
    });

    test('abandoning an absent key succeeds', async () => {
      expect(await ledger.abandon(newHsmKeyId())).toBe(true);
    });

    test('a live key becomes a tombstone, once', async () => {
      const intent = await live();
      const part = ledger.tombstone(intent.id);
      await store.commit(part);
      expect(await readState(intent)).toBe('tombstone');
      expect(() => ledger.tombstone(intent.id)).toThrow(/no HSM holds this key/);
      await expectCode(store.commit(part), 'StoreConflict');
      expect(await ledger.abandon(intent.id)).toBe(false);
    });

    test('only live keys become tombstones', async () => {
      const intent = await intend();
      await ledger.refresh();
      expect(() => ledger.tombstone(intent.id)).toThrow(refused('VaultKeyMissing'));
      expect(() => ledger.tombstone(newHsmKeyId())).toThrow(refused('VaultKeyMissing'));
    });
  });

  describe('the next daemon', () => {
    test('finds an intent that is still open', async () => {
      const { id } = await intend();
      expect((await restart()).all().get(id)?.state).toBe('intent');
    });

    test('does not find an intent that was dropped', async () => {
      const { id } = await intend();
      await ledger.dropIntent(id);
      expect(ledger.all().size).toBe(0);
      expect((await restart()).all().size).toBe(0);
    });

    test('does not find the intent of a key that has come and gone', async () => {
      const abandoned = await intend();
      await ledger.abandon(abandoned.id);
      const deleted = await live();
      await store.commit(ledger.tombstone(deleted.id));
      for (const { id } of [abandoned, deleted]) await ledger.removeEntry(id);
      expect((await restart()).all().size).toBe(0);
    });
  });

  describe('a change of a record', () => {
    const to = (revision: number, mark: number): Parameters<KeyLedger['updateRecord']>[1] => ({
      revision,
      digest: Buffer.alloc(32, mark),
      masked: Buffer.alloc(100, mark),
    });

    test('is stored in the entry, which stays live and keeps its proof', async () => {
      const { id } = await live();
      expect(ledger.get(id)).toMatchObject({ revision: 1, record: null });
      expect(await ledger.updateRecord(await ledger.liveEntry(id), to(2, 5))).toBe(true);
      const { revision, ...record } = to(2, 5);
      expect(ledger.get(id)).toMatchObject({ state: 'live', proof: PROOF, revision, record });
      await store.commit(ledger.tombstone(id));
      await ledger.refresh();
      expect(ledger.get(id)?.state).toBe('tombstone');
    });

    test('succeeds for only one of two concurrent changes', async () => {
      const { id } = await live();
      const from = await ledger.liveEntry(id);
      const both = await Promise.all([
        ledger.updateRecord(from, to(2, 5)),
        ledger.updateRecord(from, to(2, 6)),
      ]);
      expect(both).toEqual([true, false]);
      expect(ledger.get(id)?.record?.digest[0]).toBe(5);
    });

    test('fails if the key was deleted in the meantime', async () => {
      const { id } = await live();
      const from = await ledger.liveEntry(id);
      await store.commit(ledger.tombstone(id));
      expect(await ledger.updateRecord(from, to(2, 5))).toBe(false);
      await expectCode(ledger.liveEntry(id), 'VaultKeyMissing');
      await expectCode(ledger.liveEntry(newHsmKeyId()), 'VaultKeyMissing');
    });

    test('is possible for entries of version 1', async () => {
      const id = newHsmKeyId();
      const old = { state: 'live', epoch: 3, purpose: 'kms', proof: PROOF, revision: 1 };
      const key = KEYSPACE.ledgerKey(cluster, id);
      const put = { op: 'put', key, value: encodeValue(1, old) } as const;
      await store.commit({ compares: [], writes: [put] });
      const from = await ledger.liveEntry(id);
      expect(from.entry).toMatchObject({ ...old, record: null });
      expect(await ledger.updateRecord(from, to(2, 5))).toBe(true);
      expect(ledger.get(id)).toMatchObject({ state: 'live', revision: 2 });
      await store.commit({ compares: [], writes: [put] });
      await ledger.refresh();
      await store.commit(ledger.tombstone(id));
      await ledger.refresh();
      expect(ledger.get(id)).toMatchObject({ state: 'tombstone', record: null });
    });
  });

  describe('removing entries', () => {
    test('removes only abandoned and deleted keys', async () => {
      const [attempt, alive, ended, given] = [
        await intend(),
        await live(),
        await live(),
        await intend(),
      ];
      await store.commit(ledger.tombstone(ended.id));
      await ledger.abandon(given.id);
      for (const { id } of [attempt, alive, ended, given]) await ledger.removeEntry(id);
      const states = await Promise.all([attempt, alive, ended, given].map(readState));
      expect(states).toEqual(['intent', 'live', undefined, undefined]);
      await ledger.removeEntry(newHsmKeyId());
    });
  });

  describe('reading', () => {
    test("returns this cluster's entries, sorted by id, and then the filed intents", async () => {
      const [first, alive, last] = [await intend(), await live(), await intend()];
      await store.commit({
        compares: [],
        writes: [putOp(`${KEYSPACE.ledger(newClusterId())}${newHsmKeyId()}`, 'foreign')],
      });
      await ledger.refresh();
      const ids = Array.from(ledger.all(), ([id]) => id);
      const made = [alive.id, first.id, last.id];
      expect(ids).toEqual(kind === 'files' ? made : made.sort());
    });

    test('shows changes by another ledger on the same store', async () => {
      const other = await restart();
      const intent = await live();
      await other.refresh();
      expect(other.get(intent.id)?.state).toBe('live');
    });

    test('reports an unreadable entry', async () => {
      const id = newHsmKeyId();
      await store.commit({
        compares: [],
        writes: [putOp(KEYSPACE.ledgerKey(cluster, id), 'junk')],
      });
      await ledger.refresh();
      expect(() => ledger.get(id)).toThrow(/cannot be read/);
    });
  });
});
