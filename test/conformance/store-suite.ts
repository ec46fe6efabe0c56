import { describe, expect, onTestFinished, test } from 'vitest';
import type { Compare } from '../../src/core/commit.js';
import { LIMITS } from '../../src/core/limits.js';
import type { Range, Store, Watch } from '../../src/store/store.js';
import {
  brief,
  bytes,
  deleteOp,
  expectCode,
  putOp,
  readThrough,
  text,
  write,
  writeIf,
} from '../support/machines/store-calls.js';

const listKeys = (range: Range): string[] => range.entries.map((entry) => entry.key);

/** Declares the tests that every store must pass. */
export function testStore(kind: string, openStore: () => Promise<Store>): void {
  const isEtcd = kind === 'etcd';

  async function open(): Promise<Store> {
    const store = await openStore();
    onTestFinished(() => store[Symbol.asyncDispose]());
    return store;
  }

  describe('entries', () => {
    test('are returned as they were put, with their create and mod revisions', async () => {
      const store = await open();
      expect(await store.get('a')).toBeUndefined();
      const first = await write(store, putOp('a', 'one'));
      const second = await write(store, putOp('b'), putOp('a', 'two'));
      expect(second).toBe(first + 1);
      const entry = await store.get('a');
      expect(text(entry?.value)).toBe('two');
      expect(entry).toMatchObject({ key: 'a', createRevision: first, modRevision: second });
      expect(entry).not.toHaveProperty('lease');
      expect((await store.get('b'))?.createRevision).toBe(second);
    });

    test('get a new create revision after a delete', async () => {
      const store = await open();
      await write(store, putOp('a'));
      await write(store, deleteOp('a'));
      expect(await store.get('a')).toBeUndefined();
      const revision = await write(store, putOp('a'));
      expect((await store.get('a'))?.createRevision).toBe(revision);
    });

    test('do not change when the caller reuses its buffer', async () => {
      const store = await open();
      const value = bytes('before');
      const commit = store.commit({ compares: [], writes: [{ op: 'put', key: 'a', value }] });
      value.fill(0);
      await commit;
      expect(text((await store.get('a'))?.value)).toBe('before');
    });

    test('may be empty, or views into a larger buffer', async () => {
      const store = await open();
      const pool = bytes('..value..');
      await store.commit({
        compares: [],
        writes: [
          { op: 'put', key: 'view', value: pool.subarray(2, 7) },
          { op: 'put', key: 'empty', value: new Uint8Array(0) },
        ],
      });
      expect(text((await store.get('view'))?.value)).toBe('value');
      expect((await store.get('empty'))?.value.length).toBe(0);
    });
  });

  describe('a commit', () => {
    test('does not use up a revision if it changes nothing', async () => {
      const store = await open();
      const revision = await write(store, putOp('a'));
      expect(await write(store)).toBe(revision);
      // in etcd, every commit with writes changes its marker
      if (!isEtcd) expect(await write(store, deleteOp('absent'))).toBe(revision);
      expect(await writeIf(store, [{ key: 'a', modRevision: revision }])).toBe(revision);
      expect((await store.range('')).revision).toBe(revision);
    });

    test('succeeds only if all compares hold', async () => {
      const store = await open();
      const revision = await writeIf(store, [{ key: 'a', modRevision: null }], putOp('a', '1'));
      const absent = { key: 'a', modRevision: null };
      const older = { key: 'a', modRevision: revision - 1 };
      const same = { key: 'a', modRevision: revision };
      const other = { key: 'b', modRevision: 1 };
      await expectCode(writeIf(store, [absent], putOp('a', '2')), 'StoreConflict');
      await expectCode(writeIf(store, [older], putOp('a', '2')), 'StoreConflict');
      await expectCode(writeIf(store, [same, other], putOp('c'), putOp('a')), 'StoreConflict');
      expect(text((await store.get('a'))?.value)).toBe('1');
      expect(await store.get('c')).toBeUndefined();
      expect(await writeIf(store, [same], putOp('a', '2'))).toBe(revision + 1);
      await expectCode(writeIf(store, [same], deleteOp('a')), 'StoreConflict');
    });

    test("succeeds only if the process's own condition holds when it is given", async () => {
      const store = await open();
      let holds = false;
      const compares = [{ key: 'a', modRevision: null, onlyIf: () => holds }];
      const part = { compares, writes: [putOp('a')] };
      await expectCode(store.commit(part), 'StoreConflict');
      expect(await store.get('a')).toBeUndefined();

      holds = true;
      const committed = store.commit(part);
      holds = false;
      await committed;
      expect(await store.get('a')).toBeDefined();
    });

    test('succeeds for only one of two writers with the same compare', async () => {
      const store = await open();
      let modRevision: number | null = null;
      for (let round = 0; round < 200; round += 1) {
        const compares: Compare[] = [{ key: 'leader', modRevision }];
        const race = ['red', 'blue'].map((name) =>
          store.commit({ compares, writes: [putOp('leader', `${name} ${round}`)] }),
        );
        const results = await Promise.allSettled(race);
        const won = results.flatMap((result) =>
          result.status === 'fulfilled' ? [result.value] : [],
        );
        const lost = results.flatMap((result) =>
          result.status === 'rejected' ? [(result.reason as { code: string }).code] : [],
        );
        expect(won.length).toBe(1);
        expect(lost).toEqual(['StoreConflict']);
        modRevision = won[0] ?? null;
        const winner = results[0]?.status === 'fulfilled' ? 'red' : 'blue';
        expect(text((await store.get('leader'))?.value)).toBe(`${winner} ${round}`);
      }
    });

    test('can fail without affecting the other commits in its group', async () => {
      const store = await open();
      const commits = Array.from({ length: 300 }, (_, i) =>
        writeIf(store, [{ key: `k/${i % 100}`, modRevision: null }], putOp(`k/${i % 100}`)),
      );
      const results = await Promise.allSettled(commits);
      const won = results.flatMap(({ status }, i) => (status === 'fulfilled' ? i % 100 : []));
      expect([won.length, new Set(won).size]).toEqual([100, 100]);
      expect((await store.range('k/')).entries.length).toBe(100);
    });

    test('is limited in writes and compares', async () => {
      const store = await open();
      const writes = Array.from({ length: LIMITS.store_commit_writes_max + 1 }, (_, i) =>
        putOp(`w/${i}`),
      );
      const compares = writes.map(({ key }) => ({ key, modRevision: null }));
      await expectCode(store.commit({ compares: [], writes }), 'StoreTooLarge');
      await expectCode(store.commit({ compares, writes: [] }), 'StoreTooLarge');
      await store.commit({ compares: compares.slice(1), writes: writes.slice(1) });
      expect((await store.range('w/')).entries.length).toBe(LIMITS.store_commit_writes_max);
    });

    test('is limited in bytes, and the largest one passes with a fence', async () => {
      const store = await open();
      const fence = { key: 'leader', modRevision: await write(store, putOp('leader')) };
      const count = LIMITS.store_commit_writes_max;
      const keys = Array.from({ length: count }, (_, i) => `w/${String(i).padStart(3, '0')}`);
      const compares = keys.map((key) => ({ key, modRevision: null }));
      const size = Math.floor(LIMITS.store_commit_max_bytes / count) - 2 * 'w/000'.length;
      const commit = (length: number): Promise<number> =>
        store.commit({
          compares,
          writes: keys.map((key) => putOp(key, 'x'.repeat(length))),
          fence,
        });
      await expectCode(commit(size + 1), 'StoreTooLarge');
      await commit(size);
      expect((await store.range('w/')).entries.length).toBe(count);
    });

    test('is refused once its fence has changed, whatever its compares say', async () => {
      const store = await open();
      const fence = { key: 'leader', modRevision: await write(store, putOp('leader')) };
      const stale = [{ key: 'a', modRevision: null }];
      await store.commit({ compares: stale, writes: [putOp('a', '1')], fence });
      await expectCode(store.commit({ compares: stale, writes: [], fence }), 'StoreConflict');
      await write(store, putOp('leader'));
      for (const compares of [[], stale]) {
        await expectCode(store.commit({ compares, writes: [putOp('a')], fence }), 'StoreFenced');
      }
      expect(text((await store.get('a'))?.value)).toBe('1');
    });

    test('may be larger if it is a bulk commit, and still makes all writes or none', async () => {
      const store = await open();
      const writes = Array.from({ length: isEtcd ? 127 : 900 }, (_, i) => putOp(`w/${i}`));
      const compares = writes.map(({ key }) => ({ key, modRevision: null }));
      const stale = [...compares.slice(1), { key: 'absent', modRevision: 1 }];
      await expectCode(store.commit({ compares: stale, writes, isBulk: true }), 'StoreConflict');
      expect((await store.range('w/')).entries).toEqual([]);
      const revision = await store.commit({ compares, writes, isBulk: true });
      const { entries } = await store.range('w/');
      expect(entries.map(({ modRevision }) => modRevision)).toEqual(writes.map(() => revision));
    });

    test('limits keys and values by their size in bytes', async () => {
      const store = await open();
      const longest = 'é'.repeat(LIMITS.store_key_max_bytes / 2);
      await write(store, putOp(longest));
      expect(await store.get(longest)).toBeDefined();
      await expectCode(write(store, putOp(`${longest}x`)), 'StoreTooLarge');
      await expectCode(store.get(`${longest}x`), 'StoreTooLarge');
      await expectCode(store.range(`${longest}x`), 'StoreTooLarge');
      const value = new Uint8Array(LIMITS.store_value_max_bytes + 1);
      const tooLarge = store.commit({ compares: [], writes: [{ op: 'put', key: 'v', value }] });
      await expectCode(tooLarge, 'StoreTooLarge');
      const fits = value.subarray(1);
      await store.commit({ compares: [], writes: [{ op: 'put', key: 'v', value: fits }] });
      expect((await store.get('v'))?.value.length).toBe(LIMITS.store_value_max_bytes);
    });

    test('cannot write a key twice, or an empty key', async () => {
      const store = await open();
      await expect(write(store, putOp('a'), deleteOp('a'))).rejects.toThrow('each key once');
      await expect(write(store, putOp(''))).rejects.toThrow('not empty');
      await expect(write(store, putOp('a\ud800'))).rejects.toThrow('well-formed');
      expect((await store.range('')).entries).toEqual([]);
    });
  });

  describe('a range', () => {
    test('covers exactly its prefix', async () => {
      const store = await open();
      const keys = ['a', 'a.', 'a/', 'a/1', 'a/1/x', 'a/é', 'a/\u{10ffff}', 'a0', 'b'];
      await write(store, ...keys.map((key) => putOp(key)));
      const under = await store.range('a/');
      expect(listKeys(under)).toEqual(['a/', 'a/1', 'a/1/x', 'a/é', 'a/\u{10ffff}']);
      expect(listKeys(await store.range('a/1'))).toEqual(['a/1', 'a/1/x']);
      expect(listKeys(await store.range(''))).toEqual(keys);
      expect(await store.range('c')).toEqual({ entries: [], revision: 1, more: false });
    });

    test("is ordered by the keys' bytes", async () => {
      const store = await open();
      const keys = ['\u{1f600}', '\ue000', '\uffff', 'z', 'a\u0000', 'a', 'é', '\u{10000}', 'aa'];
      await write(store, ...keys.map((key) => putOp(key)));
      const sorted = keys.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
      expect(listKeys(await store.range(''))).toEqual(sorted);
      const behind = await store.range('', { after: '\uffff' });
      expect(listKeys(behind)).toEqual(['\u{10000}', '\u{1f600}']);
    });

    test('returns each key once across all pages', async () => {
      const store = await open();
      const keys = Array.from({ length: 10 }, (_, i) => `p/${i}`);
      await write(store, ...keys.map((key) => putOp(key)), putOp('p0'));
      const first = await store.range('p/', { limit: 4 });
      expect([listKeys(first), first.more]).toEqual([keys.slice(0, 4), true]);
      const second = await store.range('p/', { limit: 4, after: 'p/3' });
      expect([listKeys(second), second.more]).toEqual([keys.slice(4, 8), true]);
      const third = await store.range('p/', { limit: 2, after: 'p/7' });
      expect([listKeys(third), third.more]).toEqual([keys.slice(8), false]);
      expect(listKeys(await store.range('p/', { after: 'p/55' }))).toEqual(keys.slice(6));
      expect(listKeys(await store.range('p/', { after: 'a' }))).toEqual(keys);
      expect(listKeys(await store.range('p/', { after: 'q' }))).toEqual([]);
    });

    test('is never larger than the limit', async () => {
      const store = await open();
      const puts = Array.from({ length: 1_001 }, (_, i) => putOp(`n/${i}`));
      while (puts.length > 0) await write(store, ...puts.splice(0, LIMITS.store_commit_writes_max));
      const range = await store.range('n/', { limit: 5_000 });
      expect([range.entries.length, range.more]).toEqual([LIMITS.store_range_max, true]);
    });
  });

  describe('a watch', () => {
    test('reports the changes since an old revision, then new ones', async () => {
      const store = await open();
      await write(store, putOp('a/1'));
      await write(store, putOp('b/1'));
      await write(store, putOp('a/2'), putOp('b/2'), deleteOp('a/1'));
      const watch = await store.watch('a/', 0);
      await write(store, deleteOp('b/1'));
      const last = await write(store, putOp('a/3', 'three'));
      const batches = await readThrough(watch, last);
      expect(brief(batches)).toEqual(['1+a/1', '3+a/2', '3-a/1', '5+a/3']);
      const event = batches.at(-1)?.events[0];
      const entry = event?.type === 'put' ? event.entry : undefined;
      expect(text(entry?.value)).toBe('three');
      expect(entry).toMatchObject({ key: 'a/3', createRevision: 5, modRevision: 5 });
      const later = await store.watch('a/', 3);
      expect(brief(await readThrough(later, last))).toEqual(['5+a/3']);
    });

    test('reports new revisions even if nothing under its prefix changed', async () => {
      const store = await open();
      await write(store, putOp('b'));
      const watch = await store.watch('a/', 0);
      const iterator = watch[Symbol.asyncIterator]();
      expect((await iterator.next()).value).toEqual({ revision: 1, events: [] });
      const next = iterator.next();
      await write(store, putOp('b'));
      expect((await next).value).toEqual({ revision: 2, events: [] });
    });

    test('may begin at a future revision', async () => {
      const store = await open();
      const watch = await store.watch('', 2);
      for (const key of ['a', 'b', 'c']) await write(store, putOp(key));
      expect(brief(await readThrough(watch, 3))).toEqual(['3+c']);
    });

    test('reports each revision once, in order, during many commits', async () => {
      const store = await open();
      const total = 400;
      const watches: Promise<Watch>[] = [];
      const commits = Array.from({ length: total }, (_, i) => {
        if (i % 40 === 0) watches.push(store.watch('k/', 0));
        return write(store, putOp(`k/${i}`));
      });
      const made = (await Promise.all(commits)).map((revision, i) => `${revision}+k/${i}`);
      const expected = made.toSorted((a, b) => parseInt(a) - parseInt(b));
      const last = parseInt(expected.at(-1) ?? '');
      for (const watch of watches) {
        expect(brief(await readThrough(await watch, last))).toEqual(expected);
      }
    });

    test('ends when it is disposed', async () => {
      const store = await open();
      const watch = await store.watch('', 0);
      const reading = (async () => {
        for await (const batch of watch) expect(batch.events).toEqual([]);
        return 'ended';
      })();
      await watch[Symbol.asyncDispose]();
      expect(await reading).toBe('ended');
      await write(store, putOp('a'));
      const next = await watch[Symbol.asyncIterator]().next();
      expect(next.done).toBe(true);
    });
  });

  describe('compaction', () => {
    test('deletes history, but no entries', async () => {
      const store = await open();
      for (const key of ['a', 'b', 'c']) await write(store, putOp(key));
      await store.compact(2);
      await expectCode(store.watch('', 0), 'StoreCompacted');
      await expectCode(store.watch('', 1), 'StoreCompacted');
      expect(brief(await readThrough(await store.watch('', 2), 3))).toEqual(['3+c']);
      expect(listKeys(await store.range(''))).toEqual(['a', 'b', 'c']);
    });

    test('never goes beyond the current revision, and never goes backwards', async () => {
      const store = await open();
      await write(store, putOp('a'));
      await store.compact(100);
      await store.compact(0);
      await expectCode(store.watch('', 0), 'StoreCompacted');
      const watch = await store.watch('', 1);
      const revision = await write(store, putOp('b'));
      expect(revision).toBe(2);
      expect(brief(await readThrough(watch, 2))).toEqual(['2+b']);
    });

    test('does not affect an open watch', async () => {
      const store = await open();
      await write(store, putOp('a'));
      const watch = await store.watch('', 0);
      await store.compact(1);
      expect(brief(await readThrough(watch, 1))).toEqual(['1+a']);
    });

    test('is automatic beyond the history limit, even if a reader is slow', async () => {
      const store = await open();
      const slow = await store.watch('', 0);
      const kept = isEtcd ? LIMITS.etcd_history_max : LIMITS.store_history_max;
      const commits = Array.from(
        { length: kept },
        (_, i) => () => write(store, putOp(`k/${i % 50}`)),
      );
      const first = await write(store, putOp('k/0'));
      const last = Math.max(...(await Promise.all(commits.map((commit) => commit()))));
      await expectCode(store.watch('', 0), 'StoreCompacted');
      const whole = await readThrough(await store.watch('', first), last);
      expect(whole.length).toBe(kept);
      // a reader may fall further behind than etcd's history in memory reaches
      if (isEtcd) expect((await readThrough(slow, last)).length).toBe(kept + 1);
      else await expectCode(slow[Symbol.asyncIterator]().next(), 'StoreCompacted');
    });
  });

  describe('closing', () => {
    test('closes watches, and refuses every later call', async () => {
      const store = await open();
      const watch = await store.watch('', (await store.range('')).revision);
      const reading = watch[Symbol.asyncIterator]().next();
      const refused = expectCode(reading, 'StoreClosed');
      await store[Symbol.asyncDispose]();
      await refused;
      await expectCode(store.get('a'), 'StoreClosed');
      await expectCode(store.range('a'), 'StoreClosed');
      await expectCode(store.watch('a', 0), 'StoreClosed');
      await expectCode(store.compact(1), 'StoreClosed');
      await expectCode(write(store, putOp('a')), 'StoreClosed');
      await watch[Symbol.asyncDispose]();
      await store[Symbol.asyncDispose]();
    });

    test('completes earlier requests', async () => {
      const store = await open();
      const commits = Array.from({ length: 50 }, (_, i) => write(store, putOp(`k/${i}`)));
      await store[Symbol.asyncDispose]();
      const revisions = await Promise.all(commits);
      expect(new Set(revisions).size).toBe(50);
      // etcd orders concurrent commits as it likes
      if (!isEtcd) expect(revisions).toEqual(Array.from({ length: 50 }, (_, i) => i + 1));
    });
  });

  test('has a unique id', async () => {
    const [one, two] = [await open(), await open()];
    expect(one.id).toMatch(/^[0-9a-f]{32}$/);
    expect(two.id).not.toBe(one.id);
  });
}
