import { describe, expect, test } from 'vitest';
import { changedRecord, checkKeyQuorum } from '../../../src/hsm/authority/key-attributes.js';
import {
  checkExtraction,
  checkHashStrength,
  checkUse,
} from '../../../src/hsm/authority/key-authority.js';
import { decodeKeyRecord, encodeKeyRecord } from '../../../src/hsm/authority/records.js';
import { InProcessHsm, newKeyRecord } from '../../support/hsm/in-process-hsm.js';
import { makeSession, objectRecord } from '../../support/hsm/object-record.js';
import { refused, refusedWith } from '../../support/refusal.js';

const owner = makeSession('alice');

describe('reading a key in the clear', () => {
  test('is allowed only to its owner', () => {
    const key = objectRecord('secret-key', { extractable: true });
    expect(checkExtraction(owner, key)).toBeUndefined();
    expect(checkExtraction(makeSession('bob'), key)?.refuse).toBe('HsmRoleRefused');
  });

  test.each([{ extractable: false }, { extractable: true, 'wrap-with-trusted': true }])(
    'is refused with %j',
    (flags) => {
      expect(checkExtraction(owner, objectRecord('secret-key', flags))?.refuse).toBe(
        'HsmUsageRefused',
      );
    },
  );
});

test('an admin may use a public key, but no other public object', () => {
  const admin = makeSession('admin', 'admin');
  const flags = { private: false, verify: true };
  expect(checkUse(admin, objectRecord('public-key', flags), 'verify')).toBeUndefined();
  expect(checkUse(admin, objectRecord('certificate', flags), 'verify')?.refuse).toBe(
    'HsmRoleRefused',
  );
});

test('a hash must be as strong as the curve', () => {
  expect(checkHashStrength('sha384', 'secp384r1')).toBeUndefined();
  expect(checkHashStrength('sha256', 'secp384r1')?.refuse).toBe('HsmUsageRefused');
});

test('a quorum of 1 for using a key is refused', () => {
  expect(checkKeyQuorum({ manage: 2, use: 2 }, 2)).toBeUndefined();
  expect(checkKeyQuorum({ manage: 2, use: 1 }, 2)?.refuse).toBe('HsmAttributeRefused');
});

test('the attributes of a key that KMS has created cannot be set', () => {
  const change = { set: { name: 'extractable', value: true } } as const;
  expect(changedRecord(owner, newKeyRecord(), change, { users: new Map() })).toMatchObject({
    refuse: 'HsmAttributeRefused',
  });
});

test('a record of the kind `object` must have an object', () => {
  const encoded = encodeKeyRecord(newKeyRecord({ kind: 'object' }));
  expect(() => decodeKeyRecord(encoded)).toThrow(refused('HsmBadRecord'));
});

test('a key is not discarded after the caller has stopped waiting', async () => {
  using hsm = await InProcessHsm.active();
  const late = { session: hsm.sessions['app_user'], timeoutMs: -1 };
  expect(await refusedWith(hsm.ask('discard', { keyId: newKeyRecord().id }, late))).toBe(
    'HsmDeadlineExceeded',
  );
});
