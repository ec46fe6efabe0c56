import { expect, test } from 'vitest';
import { unwrapPadded, wrapPadded } from '../../../src/core/cryptography/aes-key-wrap.js';

/** RFC 5649, section 6. */
const KEY = Buffer.from('5840df6e29b02af1ab493b705bf16ea1ae8338f4dcc176a8', 'hex');
test.each([
  [
    'c37b7e6492584340bed12207808941155068f738',
    '138bdeaa9b8fa7fc61f97742e72248ee5ae6ae5360d1ae6a5f54f373fa543b6a',
  ],
  ['466f7250617369', 'afbeb0f07dfbf5419200f2ccb50bb24f'],
])('wraps %s as the standard shows', (payload, wrapped) => {
  expect(wrapPadded(KEY, Buffer.from(payload, 'hex')).toString('hex')).toBe(wrapped);
  expect(unwrapPadded(KEY, Buffer.from(wrapped, 'hex')).toString('hex')).toBe(payload);
});

test('refuses what another key wrapped', () => {
  const wrapped = wrapPadded(KEY, Buffer.from('secret'));
  expect(() => unwrapPadded(Buffer.alloc(24), wrapped)).toThrow(
    /unsupported state|cipher operation failed/i,
  );
});
