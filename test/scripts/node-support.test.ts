import { expect, test } from 'vitest';
import { checkNodeSupport } from '../../scripts/archive/node-support.mjs';

test.each([
  ['20.19.0', '2026-04-30'],
  ['22.16.0', '2027-04-30'],
  ['23.11.0', '2025-06-01'],
  ['24.1.0', '2028-04-30'],
  ['25.0.0', '2026-06-01'],
  ['26.0.0', '2029-04-30'],
])('packing Node.js %s gives a warning from %s on', (version, end) => {
  expect(checkNodeSupport(version, new Date(Date.parse(end) - 1))).toBeUndefined();
  expect(checkNodeSupport(version, new Date(end))).toContain(`end of life on ${end}`);
});
