import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../../src/store/memory.js';
import { SqliteStore } from '../../src/store/sqlite/sqlite.js';
import type { Range, Store } from '../../src/store/store.js';
import {
  brief,
  expectCode,
  putOp,
  readThrough,
  text,
  write,
} from '../support/machines/store-calls.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

interface Options {
  now?: () => number;
}

const STORES: [string, (options: Options) => Promise<Store>][] = [
  ['memory', (options) => MemoryStore.open(options)],
  ['sqlite', (options) => SqliteStore.open(temporaryDirectory(), options)],
];

const listKeys = (range: Range): string[] => range.entries.map((entry) => entry.key);

describe.each(STORES)('the %s store', (_, openStore) => {
  async function open(options: Options = {}): Promise<Store> {
    const store = await openStore(options);
    onTestFinished(() => store[Symbol.asyncDispose]());
    return store;
  }

  describe('a session', () => {
    /** Freezes time. Only `pass` advances both the clock and the keep-alive timer. */
    function stopTime(): { now: () => number; pass: (ms: number) => void; sleep: typeof sleep } {
      let time = 1_000;
      vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
      onTestFinished(() => {
        vi.useRealTimers();
      });
      const sleep = (ms: number): void => void (time += ms);
      const pass = (ms: number): void => {
        for (let step = 0; step < ms; step += 10) {
          time += 10;
          vi.advanceTimersByTime(10);
        }
      };
      return { now: () => time, pass, sleep };
    }

    test('deletes its entries in one revision when it is closed', async () => {
      const store = await open();
      const session = await store.session(10_000);
      await write(store, putOp('lease/1', 'x', session.id), putOp('kept'));
      const last = await write(store, putOp('lease/2', 'y', session.id));
      expect((await store.get('lease/1'))?.lease).toBe(session.id);
      await session[Symbol.asyncDispose]();
      expect(listKeys(await store.range(''))).toEqual(['kept']);
      const batches = await readThrough(await store.watch('', last), last + 1);
      expect(brief(batches)).toEqual([`${last + 1}-lease/1`, `${last + 1}-lease/2`]);
      expect(session.lost.aborted).toBe(false);
      await expectCode(write(store, putOp('lease/3', 'z', session.id)), 'StoreSessionLost');
      await session[Symbol.asyncDispose]();
    });

    test('no longer owns an entry that was put again without it', async () => {
      const store = await open();
      const session = await store.session(10_000);
      await write(store, putOp('a', '1', session.id));
      await write(store, putOp('a', '2'));
      expect(await store.get('a')).not.toHaveProperty('lease');
      await session[Symbol.asyncDispose]();
      expect(text((await store.get('a'))?.value)).toBe('2');
    });

    test('is renewed while its holder is running', async () => {
      const { now, pass } = stopTime();
      const store = await open({ now });
      const session = await store.session(300);
      await write(store, putOp('lease', 'x', session.id));
      pass(3_000);
      expect(session.validUntil).toBeGreaterThan(now());
      expect(session.lost.aborted).toBe(false);
      await write(store, putOp('lease', 'y', session.id));
      expect(await store.get('lease')).toBeDefined();
    });

    test('is lost when the process was suspended for longer than its TTL', async () => {
      const { now, pass, sleep } = stopTime();
      const store = await open({ now });
      const session = await store.session(300);
      const other = await store.session(10_000);
      await write(store, putOp('lease/1', 'x', session.id), putOp('lease/2', 'x', other.id));
      const watch = await store.watch('lease/', 1);
      sleep(299);
      expect(session.lost.aborted).toBe(false);
      sleep(1);
      pass(100);
      expect(session.lost.aborted).toBe(true);
      expect(session.validUntil).toBe(-Infinity);
      expect(brief(await readThrough(watch, 2))).toEqual(['2-lease/1']);
      expect(other.lost.aborted).toBe(false);
      expect(listKeys(await store.range('lease/'))).toEqual(['lease/2']);
    });

    test('accepts no put after it expires, even before the expiry is noticed', async () => {
      const { now, sleep } = stopTime();
      const store = await open({ now });
      const session = await store.session(300);
      await write(store, putOp('lease', 'x', session.id));
      sleep(300);
      await expectCode(write(store, putOp('lease', 'y', session.id)), 'StoreSessionLost');
      expect(session.lost.aborted).toBe(true);
      expect(await store.get('lease')).toBeUndefined();
    });

    test('must exist', async () => {
      const store = await open();
      await expectCode(write(store, putOp('a', 'x', 'nobody')), 'StoreSessionLost');
    });
  });
});
