import { expect, test } from 'vitest';
import { PendingLines } from '../../src/audit/pending-lines.js';
import { WriteBuffer } from '../../src/audit/write-buffer.js';

test('lines are written in order with their sequence numbers, and can be written again', () => {
  const lines = new PendingLines();
  for (const line of ['{"gone":1', '{"gone":2', '{"gone":3']) lines.push(line);
  lines.clear();
  for (const line of ['{"a":1', '{"b":"é€😀"']) lines.push(line);
  expect(lines.count).toBe(2);
  for (const _ of [1, 2]) {
    const target = new WriteBuffer();
    target.push('before\n');
    expect(lines.writeTo(target, 7)).toBe(9);
    expect(target.bytes.toString()).toBe(
      'before\n{"a":1,"sequence":8}\n{"b":"é€😀","sequence":9}\n',
    );
  }
});
