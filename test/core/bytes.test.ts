import { expect, test } from 'vitest';
import {
  asBuffer,
  equalConstantTime,
  formatBase64,
  formatHex,
  parseBase64,
  parseHex,
  wipe,
} from '../../src/core/bytes.js';

test('a view shares its memory', () => {
  const bytes = new Uint8Array([1, 2, 3, 4]).subarray(1, 3);
  const view = asBuffer(bytes);
  wipe(bytes, undefined);
  expect([...view]).toEqual([0, 0]);
});

test('compares bytes', () => {
  expect(equalConstantTime(Buffer.from('ab'), Buffer.from('ab'))).toBe(true);
  expect(equalConstantTime(Buffer.from('ab'), Buffer.from('ac'))).toBe(false);
  expect(equalConstantTime(Buffer.from('ab'), Buffer.from('abc'))).toBe(false);
});

test('accepts only strict base64', () => {
  for (const text of ['', 'AA==', 'AAA=', '+/+/']) {
    const bytes = parseBase64(text);
    expect(bytes && formatBase64(bytes)).toBe(text);
  }
  for (const text of ['A', 'AA', 'AA=', 'A===', '-_-_', 'AA==\n', ' AA==', 'AAAA=']) {
    expect(parseBase64(text)).toBeUndefined();
  }
});

test('formats and parses hex', () => expect(formatHex(parseHex('00ff10'))).toBe('00ff10'));
