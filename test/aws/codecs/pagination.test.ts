import { expect, test } from 'vitest';
import { firstPage, formatToken, readToken } from '../../../src/aws/codecs/pagination.js';

test('a token is decoded, and other text is refused', () => {
  expect(readToken(formatToken('cluster-igklspoyj5v'))).toBe('cluster-igklspoyj5v');
  expect(formatToken('cluster-igklspoyj5v').length).toBeLessThan(257);
  for (const token of ['', 'x', '!', Buffer.from('2:x').toString('base64url'), formatToken('')]) {
    expect(readToken(token)).toBeUndefined();
  }
});

test('a page other than the last has a token for the next one', () => {
  const names = ['a', 'b', 'c'];
  expect(firstPage(names, 3, (name) => name)).toEqual({ items: names, next: undefined });
  const { items, next } = firstPage(names, 2, (name) => name);
  expect(items).toEqual(['a', 'b']);
  expect(readToken(next ?? '')).toBe('b');
});
