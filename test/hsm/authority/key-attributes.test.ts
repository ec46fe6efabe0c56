import { describe, expect, test } from 'vitest';
import { newKeyRecord } from '../../support/hsm/in-process-hsm.js';
import { makeSession, objectRecord } from '../../support/hsm/object-record.js';
import {
  checkReplacement,
  changedRecord,
  checkShares,
  checkKeyQuorum,
  flagsOfCopy,
  flagsOfNewObject,
  changedObject,
} from '../../../src/hsm/authority/key-attributes.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import type { KeyRecord, UserRecord, KeyObject } from '../../../src/hsm/authority/records.js';
import type { RecordChange } from '../../../src/protocol/hsm/key-frames.js';
import { withFlag, hasFlag, type FlagName } from '../../../src/protocol/hsm/objects.js';
import { checkChange } from '../../../src/hsm/authority/key-authority.js';

const [owner, friend, admin] = [
  makeSession('alice'),
  makeSession('bob'),
  makeSession('admin', 'admin'),
];
const users = new Map<string, UserRecord>(
  ['alice', 'bob', 'carol', 'admin'].map((username) => {
    const role = username === 'admin' ? 'admin' : 'crypto-user';
    return [username, { username, role } as UserRecord];
  }),
);

const kmsKey = (changes: Partial<KeyRecord> = {}): KeyRecord =>
  newKeyRecord({ id: 'a'.repeat(32) as HsmKeyId, sharedWith: ['bob'], ...changes });

const refused = (refusal: { refuse: string } | undefined): string | undefined => refusal?.refuse;

describe('attributes', () => {
  const change = (record: KeyRecord, name: FlagName, value: boolean, who = owner): unknown =>
    changedObject(who, record.object as KeyObject, { set: { name, value } });

  test('can be changed by the owner, `trusted` by an admin', () => {
    expect(change(objectRecord('secret-key'), 'wrap', true)).toMatchObject({ object: {} });
    expect(change(objectRecord('secret-key'), 'trusted', true)).toMatchObject({
      refuse: 'HsmAttributeRefused',
      message: 'Attribute trusted cannot be set to the value true by the user for this operation',
    });
    expect(change(objectRecord('secret-key'), 'trusted', true, admin)).toMatchObject({
      object: {},
    });
    const trust = { set: { name: 'trusted', value: true } } as const;
    expect(checkChange(admin, objectRecord('secret-key'), trust)).toBeUndefined();
    expect(refused(checkChange(admin, objectRecord('secret-key'), { label: 'x' }))).toBe(
      'HsmRoleRefused',
    );
    expect(refused(checkChange(friend, objectRecord('secret-key'), { label: 'x' }))).toBe(
      'HsmRoleRefused',
    );
  });

  test('that change only in one direction cannot be reverted', () => {
    expect(
      change(objectRecord('secret-key', { extractable: false }), 'extractable', true),
    ).toMatchObject({
      message:
        'Attribute extractable cannot be set to the value true by the user for this operation',
    });
    const bound = objectRecord('secret-key', { 'wrap-with-trusted': true });
    expect(change(bound, 'wrap-with-trusted', false)).toMatchObject({
      refuse: 'HsmAttributeRefused',
    });
  });

  test('of an unmodifiable key cannot be changed, and neither can its label', () => {
    const fixed = objectRecord('secret-key', { modifiable: false }).object as KeyObject;
    expect(changedObject(owner, fixed, { label: 'x' })).toMatchObject({
      refuse: 'HsmAttributeRefused',
    });
    expect(changedObject(owner, fixed, { id: Buffer.of(1) })).toMatchObject({
      refuse: 'HsmAttributeRefused',
    });
  });

  test('of an unwrapped key must match the template', () => {
    const making = { keyId: 'a'.repeat(32), reference: '0x0000000000000001', label: '' };
    const template = { mask: withFlag(0, 'sign', true), flags: 0 };
    const made = { class: 'secret-key', local: false, token: true, template } as const;
    const computeFlags = (given: Record<string, boolean>, more = {}): unknown =>
      flagsOfNewObject(
        { ...making, given, ...more } as Parameters<typeof flagsOfNewObject>[0],
        made,
      );
    const { flags } = computeFlags({}) as { flags: number };
    expect(hasFlag(flags, 'sign')).toBe(false);
    expect(computeFlags({ sign: true })).toMatchObject({ refuse: 'HsmAttributeRefused' });
    // the template overrides a default, but not a value that the caller specified
    const plain = { pkcs11: true, named: { private: false } };
    expect(computeFlags({ sign: true, verify: true }, plain)).toEqual({
      flags: withFlag(withFlag(0, 'private', true), 'verify', true) | withFlag(0, 'token', true),
    });
    expect(computeFlags({ sign: true }, { pkcs11: true, named: { sign: true } })).toMatchObject({
      refuse: 'HsmAttributeRefused',
    });
  });

  test('that only the HSM or an admin sets cannot come from a template', () => {
    const making = { keyId: 'a'.repeat(32), reference: '0x0000000000000001', label: '', given: {} };
    const names: FlagName[] = [
      'trusted',
      'local',
      'always-sensitive',
      'never-extractable',
      'token',
    ];
    const all = names.reduce((flags, name) => withFlag(flags, name, true), 0);
    const template = { mask: all, flags: all };
    for (const pkcs11 of [true, false]) {
      const made = { class: 'secret-key', local: false, token: false, template } as const;
      const answer = flagsOfNewObject(
        { ...making, pkcs11 } as Parameters<typeof flagsOfNewObject>[0],
        made,
      );
      const { flags } = answer as { flags: number };
      expect(names.filter((name) => hasFlag(flags, name))).toEqual([]);
    }
  });
});

test('a copy accepts only attribute changes that the original would accept, and is not trusted', () => {
  const making = { keyId: 'a'.repeat(32), reference: '0x0000000000000001', label: '' };
  const copy = (record: KeyRecord, given: Record<string, boolean>, more = {}): unknown => {
    const asked = { ...making, given, ...more } as Parameters<typeof flagsOfCopy>[1];
    return flagsOfCopy(record.object as KeyObject, asked, true);
  };
  const trusted = objectRecord('secret-key', { trusted: true }).object as KeyObject;
  const flags = withFlag(trusted.flags, 'trusted', false);
  expect(copy(objectRecord('secret-key', { trusted: true }), {})).toEqual({ flags });
  const no = { refuse: 'HsmAttributeRefused' };
  for (const [name, value] of [
    ['trusted', true],
    ['token', false],
    ['private', false],
    ['local', false],
  ] as const) {
    expect(copy(objectRecord('secret-key', { local: true }), { [name]: value })).toMatchObject(no);
  }
  expect(copy(objectRecord('data'), { private: false, destroyable: true })).toHaveProperty('flags');
  const fixed = objectRecord('secret-key', { modifiable: false });
  expect(copy(fixed, { destroyable: false })).toHaveProperty('flags');
  expect(copy(fixed, { modifiable: true })).toMatchObject(no);
  expect(copy(fixed, { wrap: true })).toMatchObject(no);
  expect(copy(fixed, {}, { extra: { '1': Buffer.of(1) } })).toMatchObject(no);
});

describe('quorum values', () => {
  test.each([
    [undefined, 1, undefined],
    [{ manage: 0, use: 0 }, 1, undefined],
    [{ manage: 2, use: 2 }, 2, undefined],
    [{ manage: 1, use: 2 }, 4, /greater than 1$/],
    [{ manage: 0, use: 2 }, 4, /greater than 1$/],
    [{ manage: 3, use: 2 }, 2, /^Invalid quorum value provided/],
  ])('%j with %i users', (quorum, users, message) => {
    const refusal = checkKeyQuorum(quorum, users);
    if (message) expect(refusal?.message).toMatch(message);
    else expect(refusal).toBeUndefined();
  });
});

test('a key can be shared with crypto-users; case is ignored and the owner is skipped', () => {
  expect(checkShares('alice', ['Carol', 'BOB', 'alice'], users)).toEqual({
    sharedWith: ['bob', 'carol'],
  });
  for (const name of ['admin', 'nobody']) {
    expect(checkShares('alice', [name], users)).toMatchObject({
      message: 'Specified user does not exist',
    });
  }
});

describe('a record change', () => {
  const changed = (
    change: RecordChange,
    record: Partial<KeyRecord> = {},
    stamp?: number,
  ): ReturnType<typeof changedRecord> =>
    changedRecord(owner, kmsKey(record), change, { users, stamp });

  test('increments the revision and keeps the other fields', () => {
    expect(changed({ label: 'new' })).toEqual({ record: kmsKey({ revision: 2, label: 'new' }) });
    const usage = { encrypt: false, decrypt: true };
    expect(changed({ usage: { encrypt: false } })).toEqual({
      record: kmsKey({ revision: 2, usage }),
    });
    expect(changed({})).toEqual({ record: kmsKey({ revision: 2 }) });
  });

  test('shares with existing users, ignoring case, and unshares', () => {
    const sharedWith = ['bob', 'carol'];
    expect(changed({ share: ['CAROL', 'bob'] })).toEqual({
      record: kmsKey({ revision: 2, sharedWith }),
    });
    const none = { record: kmsKey({ revision: 2, sharedWith: [] }) };
    expect(changed({ unshare: ['Bob', 'who-left'] })).toEqual(none);
    expect(changed({ share: ['nobody'] })).toMatchObject({ refuse: 'HsmUserNotFound' });
    expect(changed({ share: ['admin'] })).toMatchObject({ refuse: 'HsmUserNotFound' });
    expect(changed({ share: ['alice'] })).toMatchObject({ refuse: 'HsmAlreadyExists' });
  });

  test('raises the watermark, but never lowers it', () => {
    expect(changed({}, {}, 7)).toEqual({ record: kmsKey({ revision: 2, stamp: 7 }) });
    expect(changed({}, { stamp: 9 }, 7)).toEqual({ record: kmsKey({ revision: 2, stamp: 9 }) });
    expect(changed({}, { stamp: 9 })).toEqual({ record: kmsKey({ revision: 2, stamp: 9 }) });
  });

  test('keeps the record within the size limit', () => {
    const sharedWith = Array.from({ length: 140 }, (_, at) => `${'x'.repeat(27)}${at + 100}`);
    expect(changed({}, { sharedWith })).toMatchObject({ refuse: 'HsmBusy' });
    expect(changed({}, { sharedWith: sharedWith.slice(40) })).toHaveProperty('record');
  });

  test('replaces only an older record of the same key', () => {
    const known = kmsKey({ revision: 3 });
    expect(checkReplacement(known, kmsKey({ revision: 4 }))).toBeUndefined();
    expect(checkReplacement(known, kmsKey({ revision: 9, sharedWith: [] }))).toBeUndefined();
    expect(checkReplacement(known, known)).toBeUndefined();
    expect(checkReplacement(known, kmsKey({ revision: 3, sharedWith: [] }))?.refuse).toBe(
      'HsmRecordStale',
    );
    expect(checkReplacement(known, kmsKey({ revision: 2 }))?.refuse).toBe('HsmRecordStale');
    const others: Partial<KeyRecord>[] = [
      { id: 'b'.repeat(32) as HsmKeyId },
      { proof: Buffer.alloc(16, 1) },
      { owner: 'bob' },
      { kind: 'cluster-key' },
    ];
    for (const other of others) {
      expect(checkReplacement(known, kmsKey({ revision: 4, ...other }))?.refuse).toBe(
        'HsmBadRecord',
      );
    }
  });
});
