import { expect, test } from 'vitest';
import { readXksError } from '../../../src/protocol/xks/errors.js';

test('an error has a name and an optional message', () => {
  const errorName = 'KeyNotFoundException';
  expect(readXksError({ errorName })).toEqual({ errorName });
  expect(readXksError({ errorName, errorMessage: 'x', more: 1 })).toEqual({
    errorName,
    errorMessage: 'x',
  });
});

test.each([
  null,
  'ThrottlingException',
  {},
  { errorName: 'constructor' },
  { errorName: 'NoSuchException' },
  { errorName: 'ThrottlingException', errorMessage: 'a\nb' },
  { errorName: 'ThrottlingException', errorMessage: 'a'.repeat(512) },
])('%j is not an error of the API', (value) => {
  expect(readXksError(value)).toBeUndefined();
});

test('a message that is null counts as absent', () => {
  const errorName = 'KeyNotFoundException';
  expect(readXksError({ errorName, errorMessage: null })).toEqual({ errorName });
});
