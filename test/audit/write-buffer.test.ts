import { expect, test } from 'vitest';
import { WriteBuffer } from '../../src/audit/write-buffer.js';
import { LIMITS } from '../../src/core/limits.js';

test('appends strings of any length as UTF-8', () => {
  const buffer = new WriteBuffer();
  const texts = ['a', 'é€😀', 'x'.repeat(LIMITS.audit_slab_bytes), '', 'é'.repeat(300_000), 'z'];
  for (const turn of [1, 2]) {
    buffer.reset();
    for (const text of texts) buffer.push(text);
    expect(buffer.bytes.equals(Buffer.from(texts.join(''), 'utf8'))).toBe(true);
    expect(turn).toBeGreaterThan(0);
  }
});

test('is empty after a reset, even if it had grown large', () => {
  const buffer = new WriteBuffer();
  buffer.push('x'.repeat(LIMITS.audit_slab_kept_bytes + 1));
  buffer.reset();
  expect(buffer.bytes).toHaveLength(0);
  buffer.push('y');
  expect(buffer.bytes.toString()).toBe('y');
});

test('appends a range of another buffer, of any length', () => {
  const from = new WriteBuffer();
  from.push(`ab${'x'.repeat(LIMITS.audit_slab_bytes)}c`);
  const to = new WriteBuffer();
  to.push('-');
  to.append(from, 1, from.length);
  expect(to.length).toBe(from.length);
  expect(to.bytes.toString()).toBe(`-b${'x'.repeat(LIMITS.audit_slab_bytes)}c`);
});
