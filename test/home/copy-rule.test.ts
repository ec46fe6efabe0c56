import { expect, test } from 'vitest';
import { isCopy, type Place } from '../../src/home/copy-rule.js';

test.each<[string, Place, Place, boolean]>([
  ['a running home, under any of its paths', 'this home', 'this home', false],
  ['a home whose daemon was killed', 'this home', 'no home', false],
  ['a copy at the old path of a moved home', 'this home', 'another home', false],
  ['a moved home', 'no home', 'this home', false],
  ['a moved home with another at its old path', 'another home', 'this home', false],
  ['a copy whose original is gone', 'no home', 'no home', false],
  ['a copy of a running home', 'another home', 'another home', true],
  ['a copy whose original was stopped or restarted', 'another home', 'no home', true],
  ['a copy of a moved home', 'no home', 'another home', true],
])('%s', (_, named, working, expected) => {
  expect(isCopy({ named, working })).toBe(expected);
});
