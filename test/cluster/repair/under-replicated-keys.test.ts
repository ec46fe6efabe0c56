import { expect, test } from 'vitest';
import { findUnderReplicatedKeys } from '../../../src/cluster/repair/under-replicated-keys.js';
import type { HsmKeyId } from '../../../src/core/ids.js';

/** Each key is a letter. Without `keys`, the HSM is offline. */
const hsm = (keys?: string, machine?: string) => ({
  machine,
  held: keys === undefined ? undefined : new Set(keys.split('') as HsmKeyId[]),
});

test.each([
  ['both have all keys', [hsm('ab'), hsm('ab')], 2, ''],
  ['the second lacks a key', [hsm('ab'), hsm('a')], 2, 'b'],
  ['each lacks another key', [hsm('b'), hsm('a')], 2, 'ab'],
  ['two of three have each key', [hsm('a'), hsm('ab'), hsm('b')], 2, ''],
  ['the only one has all keys', [hsm('ab')], 2, ''],
  ['the only one lacks a key', [hsm('a')], 2, 'b'],
  ['one of two is offline', [hsm('ab'), hsm()], 2, 'ab'],
  ['none counts', [], 2, 'ab'],
  ['one copy is enough', [hsm('a'), hsm()], 1, 'b'],
  ['both copies are on one machine', [hsm('ab', 'x'), hsm('ab', 'x'), hsm('a', 'y')], 2, 'b'],
])(
  'the under-replicated keys if, of the remaining HSMs, %s',
  (_, staying, availability, underReplicated) => {
    const keys = ['a', 'b'] as HsmKeyId[];
    expect(findUnderReplicatedKeys(keys, staying, availability).join('')).toBe(underReplicated);
  },
);
