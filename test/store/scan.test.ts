import { expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { divideWrites } from '../../src/store/conditional-commit.js';
import { MemoryStore } from '../../src/store/memory.js';
import { readAll } from '../../src/store/scan.js';

test('reads every page of a prefix, and nothing else', async () => {
  const store = new MemoryStore();
  const keys = Array.from({ length: 2 * LIMITS.store_range_max + 1 }, (_, at) => `a/${at}`);
  const value = new Uint8Array();
  const writes = [...keys, 'b/0'].map((key) => ({ op: 'put', key, value }) as const);
  for (const part of divideWrites(writes)) await store.commit(part);
  expect((await readAll(store, 'a/')).map(({ key }) => key)).toEqual(keys.toSorted());
});
