import { expect, test } from 'vitest';
import { KeyspanError } from '../../src/core/errors.js';
import { recoverFrom, tryOr } from '../../src/core/fallback.js';

const corrupt = (): never => {
  throw new KeyspanError('StoreCorrupt');
};

test('tryOr returns the fallback only after an error', () => {
  expect(tryOr(corrupt, 'fallback')).toBe('fallback');
  expect(tryOr(() => null, 'fallback')).toBeNull();
});

test('recoverFrom rethrows errors with another code', () => {
  expect(recoverFrom('StoreCorrupt', corrupt, 'fallback')).toBe('fallback');
  expect(() => recoverFrom('StoreConflict', corrupt, 'fallback')).toThrow(KeyspanError);
});
