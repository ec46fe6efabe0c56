import { expect, test } from 'vitest';
import { joinParts, type CommitPart } from '../../src/core/commit.js';
import { KeyspanError } from '../../src/core/errors.js';
import { Quotas, type QuotaItem } from '../../src/store/quotas.js';
import { MemoryStore } from '../../src/store/memory.js';
import { WatchCache } from '../../src/store/watch-cache.js';

const MAX = 3;

/** One daemon on a store that it may share. */
class Daemon {
  readonly quotas: Quotas;
  readonly store: MemoryStore;
  readonly shown: WatchCache<unknown>;

  private constructor(store: MemoryStore, shown: WatchCache<unknown>) {
    this.store = store;
    this.shown = shown;
    this.quotas = new Quotas(store, 'counting', (revision) => shown.waitFor(revision));
  }

  static async on(store: MemoryStore): Promise<Daemon> {
    return new Daemon(store, await WatchCache.open(store, 'thing/', () => true));
  }

  of(path: string): QuotaItem {
    return {
      kind: 'things',
      path,
      max: MAX,
      count: () => this.shown.entries().length,
      isCounted: (one) => this.shown.get(one) !== undefined,
      exceeded: () => new KeyspanError('LimitExceededException'),
    };
  }

  async add(name: string, before: () => Promise<void> = async () => undefined): Promise<void> {
    const path = `thing/${name}`;
    const part: CommitPart = {
      compares: [{ key: path, modRevision: null }],
      writes: [{ op: 'put', key: path, value: Uint8Array.of(1) }],
    };
    await this.quotas.add(this.of(path), async (turn) => {
      await before();
      await this.shown.waitFor(await this.store.commit(joinParts(part, turn)));
    });
  }
}

const codes = (outcomes: readonly PromiseSettledResult<unknown>[]): unknown[] =>
  outcomes.map((one) =>
    one.status === 'rejected' ? (one.reason as { code?: string }).code : undefined,
  );

test('pending items count, once for each key', async () => {
  const daemon = await Daemon.on(new MemoryStore());
  const all = ['a', 'b', 'b', 'c', 'd'].map((name) => daemon.add(name));
  const full = 'LimitExceededException';
  expect(codes(await Promise.allSettled(all))).toEqual([
    undefined,
    undefined,
    'StoreConflict',
    undefined,
    full,
  ]);
});

test('a failed commit frees its slot', async () => {
  const daemon = await Daemon.on(new MemoryStore());
  await daemon.add('a');
  await daemon.add('b');
  const failed = daemon.add('c', () => Promise.reject(new Error('no HSM')));
  await expect(failed).rejects.toThrow('no HSM');
  await expect.poll(() => daemon.add('d').then(() => 'added', String)).toBe('added');
  await expect(daemon.add('e')).rejects.toMatchObject({ code: 'LimitExceededException' });
});

test('counts again after another daemon added items', async () => {
  const store = new MemoryStore();
  const [one, two] = [await Daemon.on(store), await Daemon.on(store)];
  await one.add('a');
  await one.add('b');
  // the other daemon takes the last free slot in the meantime
  const late = one.add('c', () => two.add('d'));
  await expect(late).rejects.toMatchObject({ code: 'StoreConflict' });
  await expect(one.add('c')).rejects.toMatchObject({ code: 'LimitExceededException' });
});
