import { expect, test } from 'vitest';
import { BoundedMap, Memo } from '../../src/core/memo.js';

test('computes the value for each string once, until the cache is full', () => {
  const made: string[] = [];
  const memo = new Memo((text) => {
    made.push(text);
    return { text };
  }, 2);
  expect(memo.get('a')).toBe(memo.get('a'));
  expect(memo.get('b')).toEqual({ text: 'b' });
  expect(made).toEqual(['a', 'b']);
  memo.get('c');
  memo.get('a');
  expect(made).toEqual(['a', 'b', 'c', 'a']);
});

test('does not cache failures', () => {
  let isBroken = true;
  const memo = new Memo((text) => {
    if (isBroken) throw new Error(text);
    return { text };
  }, 2);
  expect(() => memo.get('a')).toThrow('a');
  isBroken = false;
  expect(memo.get('a')).toEqual({ text: 'a' });
});

test('a full map evicts its oldest entry, but not when a value is replaced', () => {
  const map = new BoundedMap<number>(2).set('a', 1).set('b', 2).set('b', 3);
  expect(Object.fromEntries(map)).toEqual({ a: 1, b: 3 });
  expect(Object.fromEntries(map.set('c', 4))).toEqual({ b: 3, c: 4 });
});

test.each([
  ['getOrInsert', 7],
  ['getOrInsertComputed', () => 7],
])('%s keeps the bound, and an existing value', (method, given) => {
  const map = new BoundedMap<number>(2).set('a', 1);
  expect(['a', 'b', 'c', 'd'].map((key) => map[method](key, given))).toEqual([1, 7, 7, 7]);
  expect([...map.keys()]).toEqual(['c', 'd']);
});
