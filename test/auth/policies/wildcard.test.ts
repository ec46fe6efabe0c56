import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  codeUnits,
  matchesPattern,
  matchesArn,
  hasWildcard,
  readPattern,
} from '../../../src/auth/policies/wildcard.js';

describe('matchesPattern', () => {
  test.each([
    ['*', '', true],
    ['', '', true],
    ['', 'a', false],
    ['?', '', false],
    ['a*', 'a', true],
    ['a*c', 'abbc', true],
    ['a*c', 'abcd', false],
    ['*b*', 'abc', true],
    ['a?c', 'abc', true],
    ['a?c', 'ac', false],
    ['**', 'anything', true],
    ['kms:generate*', 'kms:generatedatakey', true],
    ['a.c', 'abc', false],
  ])('%j and %j: %s', (pattern, text, expected) => {
    expect(matchesPattern(readPattern(pattern), text)).toBe(expected);
  });

  test('agrees with a regular expression', async () => {
    const letters = (max: number, unit: string): fc.Arbitrary<string> =>
      fc.string({ unit: fc.constantFrom(...unit.split('')), maxLength: max });
    await fc.assert(
      fc.property(letters(6, 'ab*?'), letters(8, 'ab'), (pattern, text) => {
        const regexSource = pattern.replaceAll('*', '.*').replaceAll('?', '.');
        expect(matchesPattern(readPattern(pattern), text)).toBe(
          new RegExp(`^${regexSource}$`).test(text),
        );
      }),
    );
  });

  test('a pattern with many stars is matched quickly', () => {
    const pattern = readPattern(`${'*a'.repeat(2_000)}*b`);
    expect(matchesPattern(pattern, 'a'.repeat(4_000))).toBe(false);
  });

  test('literal code units are not treated as wildcards', () => {
    expect(matchesPattern(codeUnits('a*?'), 'a*?')).toBe(true);
    expect(matchesPattern(codeUnits('a*?'), 'abc')).toBe(false);
    expect([hasWildcard('a?'), hasWildcard('a*'), hasWildcard('a.')]).toEqual([true, true, false]);
  });
});

describe('matchesArn', () => {
  test.each([
    ['arn:aws:kms:*:111122223333:key/*', 'arn:aws:kms:eu-west-1:111122223333:key/x', true],
    // a star does not extend into the next part of the ARN
    ['arn:aws:kms:*:key/*', 'arn:aws:kms:eu-west-1:111122223333:key/x', false],
    ['arn:aws:iam::*:role/a:*', 'arn:aws:iam::111122223333:role/a:b:c', true],
    ['*', 'arn:aws:iam::111122223333:role/a', false],
    ['arn:aws:iam::*', 'arn:aws:iam::111122223333:role/a', false],
    ['a:b', 'a:b', false],
  ])('%s and %s: %s', (pattern, arn, expected) => {
    expect(matchesArn(readPattern(pattern), arn)).toBe(expected);
  });
});
