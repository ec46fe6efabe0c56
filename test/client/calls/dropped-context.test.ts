import { expect, test } from 'vitest';
import { dropsContext } from '../../../src/client/calls/dropped-context.js';

class WithField {
  tenant = 'a';
}
class WithGetter {
  get tenant(): string {
    return 'a';
  }
}
const map = new Map([['tenant', 'a']]);

test.each([
  ['a frozen object', 'json', Object.freeze({ tenant: 'a' }), false],
  ['an instance with fields', 'cbor', new WithField(), false],
  ['a Map', 'cbor', map, false],
  ['a Map', 'json', map, true],
  ['a promise', 'json', Promise.resolve({}), true],
  ['an instance with getters', 'cbor', new WithGetter(), true],
] as const)('whether %s is dropped in %s', (_, format, EncryptionContext, isDropped) => {
  expect(dropsContext(`keyspan.v1.${format}`, { EncryptionContext })).toBe(isDropped);
});
