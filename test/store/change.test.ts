import { expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { changeValue } from '../../src/store/change.js';
import { MemoryStore } from '../../src/store/memory.js';

const KEY = 'a/key';
const text = (value: Uint8Array | undefined): string => Buffer.from(value ?? []).toString();

/** Writes the key as a competing writer would. */
const write = (store: MemoryStore, value: string): Promise<number> =>
  store.commit({ compares: [], writes: [{ op: 'put', key: KEY, value: Buffer.from(value) }] });

test('creates a value, then changes it', async () => {
  const store = new MemoryStore();
  const append = (): Promise<number> =>
    changeValue(store, KEY, (entry) => Buffer.from(`${text(entry?.value)}x`));
  await append();
  const revision = await append();
  expect(await store.get(KEY)).toMatchObject({ modRevision: revision });
  expect(text((await store.get(KEY))?.value)).toBe('xx');
});

test('applies concurrent changes one after the other', async () => {
  const store = new MemoryStore();
  const append = (): Promise<number> =>
    changeValue(store, KEY, (entry) => Buffer.from(`${text(entry?.value)}x`));
  await Promise.all(Array.from({ length: LIMITS.commit_attempts_max }, append));
  expect(text((await store.get(KEY))?.value)).toHaveLength(LIMITS.commit_attempts_max);
});

test('gives up after repeated conflicts, and immediately after any other error', async () => {
  const store = new MemoryStore();
  let asked = 0;
  const outrun = changeValue(store, KEY, () => {
    asked += 1;
    void write(store, `other ${asked}`);
    return Buffer.from('mine');
  });
  await expect(outrun).rejects.toMatchObject({ code: 'StoreConflict' });
  expect(asked).toBe(LIMITS.commit_attempts_max);
  const reason = new Error('not this one');
  const refused = changeValue(store, KEY, () => {
    throw reason;
  });
  await expect(refused).rejects.toBe(reason);
  expect(text((await store.get(KEY))?.value)).toBe(`other ${asked}`);
});
