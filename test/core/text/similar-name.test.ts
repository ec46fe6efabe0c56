import { expect, test } from 'vitest';
import { findSimilarName } from '../../../src/core/text/similar-name.js';

test.each([
  ['key-id', 'KeyId'],
  ['KeySepc', 'KeySpec'],
  ['Usage', 'KeyUsage'],
  ['Colour', undefined],
  ['', undefined],
])('%j suggests %s', (given, expected) => {
  expect(findSimilarName(given, ['KeyId', 'KeySpec', 'KeyUsage'])).toBe(expected);
});
