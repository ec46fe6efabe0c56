import { expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { checkPart, divideWrites, fillCommit } from '../../src/store/conditional-commit.js';
import { putOp } from '../support/machines/store-calls.js';

const puts = (count: number, size: number) =>
  Array.from({ length: count }, (_, i) => putOp(`k/${i}`, 'x'.repeat(size)));

test.each([
  [300, 1, [126, 126, 48]],
  [100, 32_768, [39, 39, 22]],
  [2, LIMITS.store_value_max_bytes, [1, 1]],
  [0, 1, []],
])('%i writes of %i bytes are divided into commits that fit', (count, size, expected) => {
  const writes = puts(count, size);
  const commits = [...divideWrites(writes)];
  expect(commits.map((part) => part.writes.length)).toEqual(expected);
  expect(commits.flatMap((part) => part.writes.map(({ key }) => key))).toEqual(
    writes.map(({ key }) => key),
  );
  for (const part of commits) checkPart(part);
});

test('a filled commit leaves the requested space for compares', () => {
  const parts = puts(200, 1).map(({ key }) => ({
    compares: [{ key, modRevision: null }],
    writes: [],
  }));
  expect(fillCommit(parts, 1).count).toBe(LIMITS.store_commit_writes_max - 1);
});
