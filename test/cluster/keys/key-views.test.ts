import { expect, test } from 'vitest';
import { mergeKeys } from '../../../src/cluster/keys/key-views.js';
import { newHsmKeyId } from '../../../src/core/ids.js';
import type { KeyInfo } from '../../../src/protocol/hsm/key-frames.js';
import { defaultFlags, combineFlags, withFlag } from '../../../src/protocol/hsm/objects.js';

const id = newHsmKeyId();
const key: KeyInfo = {
  id,
  owner: 'alice',
  sharedWith: ['bob'],
  label: 'a key',
  revision: 1,
  object: {
    class: 'secret-key',
    type: 'aes',
    reference: '0x0000000000000007',
    flags: withFlag(defaultFlags('secret-key'), 'token', true),
    id: Buffer.of(1, 2),
    length: 16,
    check: Buffer.of(9, 8, 7),
    manage: 2,
    use: 3,
    wrapTemplate: { mask: combineFlags('sign', 'encrypt'), flags: combineFlags('sign') },
  },
};

test('a key that is equal on all HSMs has full coverage', () => {
  const [merged] = mergeKeys([[key], [key]]);
  expect(merged?.described).toMatchObject({
    'key-reference': '0x0000000000000007',
    'key-info': {
      'key-owners': [{ username: 'alice', 'key-coverage': 'full' }],
      'shared-users': [{ username: 'bob', 'key-coverage': 'full' }],
      'key-quorum-values': { 'manage-key-quorum-value': 2, 'use-key-quorum-value': 3 },
      'cluster-coverage': 'full',
    },
    attributes: { label: 'a key', id: '0x0102', 'check-value': '0x090807', sign: true },
  });
});

test('a key that differs or is absent on an HSM is inconsistent', () => {
  const other = { ...key, label: 'another', sharedWith: [] };
  const [merged] = mergeKeys([[key], [other], []]);
  expect(merged?.described).toMatchObject({
    'key-info': {
      'shared-users': [{ username: 'bob', 'key-coverage': 'inconsistent' }],
      'cluster-coverage': 'inconsistent',
    },
    attributes: { label: 'inconsistent', sign: true },
  });
});

test('a session key on one HSM has full coverage', () => {
  const flags = withFlag(key.object.flags, 'token', false);
  const [merged] = mergeKeys([[{ ...key, object: { ...key.object, flags } }], []]);
  expect(merged?.described['key-info']['cluster-coverage']).toBe('full');
});

test('keys are sorted by reference', () => {
  const later = { ...key, id: newHsmKeyId() };
  const first = { ...later, object: { ...key.object, reference: '0x0000000000000001' } };
  const order = mergeKeys([[key], [first]]).map(({ described }) => described['key-reference']);
  expect(order).toEqual(['0x0000000000000001', '0x0000000000000007']);
});
