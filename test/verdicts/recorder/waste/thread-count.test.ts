// @module-tag linux
import { expect, test } from 'vitest';
import { countThreads } from '../../../../src/verdicts/recorder/waste/thread-count.js';

test('only a running process has threads', () => {
  expect(countThreads(process.pid)).toBeGreaterThan(1);
  expect(countThreads(2 ** 30)).toBe(0);
  expect(countThreads(undefined)).toBe(0);
});
