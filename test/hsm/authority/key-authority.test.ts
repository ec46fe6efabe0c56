import { describe, expect, test } from 'vitest';
import { newKeyRecord } from '../../support/hsm/in-process-hsm.js';
import { makeSession, objectRecord } from '../../support/hsm/object-record.js';
import {
  checkTransfer,
  checkDelete,
  checkChange,
  checkUse,
  maySee,
  checkWrap,
  checkReveal,
  mayFind,
  getKeyObject,
} from '../../../src/hsm/authority/key-authority.js';
import type { KeyRecord } from '../../../src/hsm/authority/records.js';
import type { Session } from '../../../src/hsm/authority/authority.js';
import { type ObjectClass, withFlag, hasFlag } from '../../../src/protocol/hsm/objects.js';
import type { HsmKeyId } from '../../../src/core/ids.js';

const [owner, friend, stranger, admin] = [
  makeSession('alice'),
  makeSession('bob'),
  makeSession('carol'),
  makeSession('admin', 'admin'),
];

const kmsKey = (changes: Partial<KeyRecord> = {}): KeyRecord =>
  newKeyRecord({ id: 'a'.repeat(32) as HsmKeyId, sharedWith: ['bob'], ...changes });

const refused = (refusal: { refuse: string } | undefined): string | undefined => refusal?.refuse;

describe('a key', () => {
  test('is visible to its owner, users with whom it is shared, and admins', () => {
    const seen = [owner, friend, stranger, admin].map((who) =>
      maySee(who, objectRecord('secret-key')),
    );
    expect(seen).toEqual([true, true, false, true]);
    expect(maySee(stranger, objectRecord('public-key'))).toBe(true);
  });

  test('can be used as its attributes allow, and appears not to exist to other users', () => {
    const record = objectRecord('private-key', { sign: true });
    expect(checkUse(friend, record, 'sign')).toBeUndefined();
    expect(refused(checkUse(friend, record, 'decrypt'))).toBe('HsmUsageRefused');
    expect(refused(checkUse(stranger, record, 'sign'))).toBe('HsmKeyNotFound');
  });

  test('can be deleted by its owner, if it is destroyable', () => {
    expect(checkDelete(owner, objectRecord('secret-key'))).toBeUndefined();
    expect(refused(checkDelete(friend, objectRecord('secret-key')))).toBe('HsmRoleRefused');
    expect(refused(checkDelete(stranger, objectRecord('secret-key')))).toBe('HsmKeyNotFound');
    const kept = objectRecord('secret-key', { destroyable: false });
    expect(refused(checkDelete(owner, kept))).toBe('HsmUsageRefused');
  });

  test('created by KMS is not extractable', () => {
    const object = getKeyObject(newKeyRecord({ kind: 'aes-256' }));
    expect(object?.reference).toMatch(/^0xf[0-9a-f]{15}$/);
    expect(hasFlag(object?.flags ?? 0, 'extractable')).toBe(false);
    expect(hasFlag(object?.flags ?? 0, 'encrypt')).toBe(true);
    expect(getKeyObject(newKeyRecord({ kind: 'cluster-key' }))).toBeUndefined();
  });
});

describe('a key can be wrapped', () => {
  const wrapping = objectRecord('secret-key', { wrap: true });
  const trusted = objectRecord('secret-key', { wrap: true, trusted: true });

  test('by its owner, with a key that may wrap', () => {
    expect(checkWrap(owner, objectRecord('secret-key'), wrapping)).toBeUndefined();
    expect(refused(checkWrap(friend, objectRecord('secret-key'), wrapping))).toBe('HsmRoleRefused');
    expect(refused(checkWrap(owner, objectRecord('secret-key'), objectRecord('secret-key')))).toBe(
      'HsmUsageRefused',
    );
  });

  test('only if it is extractable and not a public key', () => {
    const fixed = objectRecord('secret-key', { extractable: false });
    expect(checkWrap(owner, fixed, wrapping)?.message).toBe('the key is not extractable');
    expect(refused(checkWrap(owner, objectRecord('public-key'), wrapping))).toBe('HsmUsageRefused');
  });

  test('only with a trusted key, if it requires one', () => {
    const payload = objectRecord('private-key', { 'wrap-with-trusted': true });
    expect(refused(checkWrap(owner, payload, wrapping))).toBe('HsmUsageRefused');
    expect(checkWrap(owner, payload, trusted)).toBeUndefined();
  });

  test("only if it matches the wrapping key's template", () => {
    const wrapTemplate = { mask: withFlag(0, 'sign', true), flags: withFlag(0, 'sign', true) };
    const by = objectRecord('secret-key', { wrap: true }, { wrapTemplate });
    expect(checkWrap(owner, objectRecord('secret-key'), by)).toBeUndefined();
    expect(refused(checkWrap(owner, objectRecord('private-key'), by))).toBe('HsmUsageRefused');
  });
});

describe('a PKCS #11 object', () => {
  const appliance = makeSession('app_user', 'appliance-user');
  const users = [owner, friend, stranger, admin, appliance];

  test.each<[ObjectClass, boolean, boolean[]]>([
    ['secret-key', true, [true, true, false, false, false]],
    ['private-key', false, [true, true, false, false, false]],
    ['public-key', true, [true, true, true, false, false]],
    ['public-key', false, [true, true, true, true, true]],
    ['certificate', true, [true, true, false, false, false]],
    ['certificate', false, [true, true, true, true, true]],
    ['data', false, [true, true, true, true, true]],
  ])('%s (private: %s) is found only by the users who may see it', (of, isPrivate, found) => {
    const record = objectRecord(of, { private: isPrivate });
    expect(users.map((who) => mayFind(who, record))).toEqual(found);
  });

  test('created by KMS is found only by its owner', () => {
    const record = newKeyRecord({ sharedWith: ['bob'] });
    expect(users.map((who) => mayFind(who, record))).toEqual([true, false, false, false, false]);
  });

  test('reveals its bytes if allowed', () => {
    const may = (who: Session, record: KeyRecord): string | undefined =>
      refused(checkReveal(who, record));
    const free = objectRecord('secret-key', { sensitive: false });
    expect([owner, friend, stranger].map((who) => may(who, free))).toEqual([
      undefined,
      undefined,
      'HsmKeyNotFound',
    ]);
    expect(may(admin, free)).toBe('HsmKeyNotFound');
    expect(may(admin, objectRecord('secret-key', { sensitive: false, private: false }))).toBe(
      'HsmKeyNotFound',
    );
    expect(may(owner, objectRecord('secret-key'))).toBe('HsmUsageRefused');
    expect(may(owner, objectRecord('secret-key', { sensitive: false, extractable: false }))).toBe(
      'HsmUsageRefused',
    );
    expect(may(appliance, objectRecord('certificate', { private: false }))).toBeUndefined();
    expect(may(owner, newKeyRecord())).toBe('HsmUsageRefused');
    expect(may(owner, newKeyRecord({ kind: 'cluster-key' }))).toBe('HsmKeyNotFound');
  });

  test('cannot be wrapped if it is not a key', () => {
    const wrapping = objectRecord('secret-key', { wrap: true });
    expect(refused(checkWrap(owner, objectRecord('data', { extractable: true }), wrapping))).toBe(
      'HsmUsageRefused',
    );
  });
});

describe('keys created by KMS', () => {
  test('can be seen and used by the owner and users with whom they are shared', () => {
    for (const use of ['encrypt', 'decrypt'] as const) {
      expect(checkUse(owner, kmsKey(), use)).toBeUndefined();
      expect(checkUse(friend, kmsKey(), use)).toBeUndefined();
      expect(checkUse(stranger, kmsKey(), use)).toEqual({ refuse: 'HsmKeyNotFound' });
    }
    expect([owner, friend, stranger].map((who) => maySee(who, kmsKey()))).toEqual([
      true,
      true,
      false,
    ]);
  });

  test('can be used only as their attributes allow, without revealing those attributes to other users', () => {
    const usage = { encrypt: true, decrypt: false };
    expect(checkUse(owner, kmsKey({ usage }), 'encrypt')).toBeUndefined();
    expect(checkUse(owner, kmsKey({ usage }), 'decrypt')).toMatchObject({
      refuse: 'HsmUsageRefused',
    });
    expect(checkUse(stranger, kmsKey({ usage }), 'decrypt')).toEqual({
      refuse: 'HsmKeyNotFound',
    });
  });

  test('can be changed only by their owner', () => {
    expect(checkChange(owner, kmsKey(), { label: 'x' })).toBeUndefined();
    expect(checkChange(friend, kmsKey(), { label: 'x' })?.refuse).toBe('HsmRoleRefused');
    expect(checkChange(stranger, kmsKey(), { label: 'x' })?.refuse).toBe('HsmKeyNotFound');
  });

  test('can be destroyed only by their owner', () => {
    expect(checkDelete(owner, kmsKey())).toBeUndefined();
    expect(checkDelete(friend, kmsKey())?.refuse).toBe('HsmRoleRefused');
    expect(checkDelete(stranger, kmsKey())?.refuse).toBe('HsmKeyNotFound');
  });

  test('can be transferred by the appliance user and their owner', () => {
    expect(checkTransfer(makeSession('app_user', 'appliance-user'), kmsKey())).toBeUndefined();
    expect(checkTransfer(owner, kmsKey())).toBeUndefined();
    expect(checkTransfer(friend, kmsKey())?.refuse).toBe('HsmKeyNotFound');
    expect(checkTransfer(stranger, kmsKey())?.refuse).toBe('HsmKeyNotFound');
  });
});
