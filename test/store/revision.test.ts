import { expect, test } from 'vitest';
import { MemoryStore } from '../../src/store/memory.js';
import { currentRevision } from '../../src/store/revision.js';
import { putOp, write } from '../support/machines/store-calls.js';

test('the current revision is that of the last commit, whatever it wrote', async () => {
  await using store = new MemoryStore();
  await write(store, putOp('a'));
  const last = await write(store, putOp('z'));
  expect(await currentRevision(store)).toBe(last);
});
