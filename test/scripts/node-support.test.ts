import { expect, test } from 'vitest';
import { checkNodeSupport } from '../../scripts/archive/node-support.mjs';

test.each([
  ['26.0.0', '2029-04-30'],
  ['27.3.1', '2030-04-30'],
])('packing Node.js %s gives a warning from %s on', (version, end) => {
  expect(checkNodeSupport(version, new Date(Date.parse(end) - 1))).toBeUndefined();
  expect(checkNodeSupport(version, new Date(end))).toContain(`end of life on ${end}`);
});
