import { randomUUID } from 'node:crypto';
import { expect, test } from 'vitest';
import { RecordIndex } from '../../../../src/aws/kms/cache/record-index.js';

test("a destroyed key's records leave the memory, and its id keeps its account", () => {
  const [index, id] = [new RecordIndex(), randomUUID()];
  const key = `kms/key/111122223333/us-east-1/${id}`;
  index.put({ key });
  const location = index.place(id, 'us-east-1');
  for (const cached of [location.key, location.material]) cached.record = {};
  index.remove(key);
  expect([location.key.record, location.material.record]).toEqual([undefined, undefined]);
  expect(index.findAccount(id)).toBe('111122223333');
});
