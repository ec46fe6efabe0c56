import { expect, test } from 'vitest';
import { selectOwnPackages } from '../../../scripts/previous/own-packages.mjs';

test.each([
  ['a', '1.9.7', '2.5.2', true],
  ['a', '1.9.7', '10.0.0', true],
  ['a', '0.4.1', '0.8.0', true],
  ['a', '1.9.7', undefined, true],
  ['a', '1.9.7', '1.10.0', false],
  ['a', '0.4.1', '0.4.2', false],
  ['vitest', '4.1.0', '5.0.0', false],
])('a release gets its own %s %s if today has %s: %s', (name, version, today, isOwn) => {
  const released = { [name]: version };
  const selected = selectOwnPackages({ released, current: { [name]: today, added: '1.0.0' } });
  expect(selected).toEqual(isOwn ? released : {});
});
