import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { newClusterId, newHsmKeyId, newMaskingKeyId } from '../../../src/core/ids.js';
import {
  decodeKeyRecord,
  decodeMaskedBody,
  decodeUserRecord,
  decodeUsers,
  digestRecord,
  encodeKeyRecord,
  encodeMaskedBody,
  encodeUserRecord,
  encodeUsers,
  joinMasked,
  packDataObject,
  splitMasked,
  unpackDataObject,
  KEY_RECORD_VERSION,
  USER_RECORD_VERSION,
  withKey,
  type KeyObject,
  type UserRecord,
} from '../../../src/hsm/authority/records.js';
import { encodeCbor } from '../../../src/protocol/hsm/frame-codec.js';
import { newKeyRecord } from '../../support/hsm/in-process-hsm.js';
import { objectRecord } from '../../support/hsm/object-record.js';

const refused = expect.objectContaining({ code: 'HsmBadRecord' });
const user: UserRecord = {
  version: 1,
  username: 'alice',
  role: 'crypto-user',
  revision: 2,
  salt: Buffer.alloc(16, 1),
  hash: Buffer.alloc(32, 2),
  failures: 3,
  locked: false,
};

describe('records', () => {
  test('survive encoding and decoding', () => {
    const record = newKeyRecord({ sharedWith: ['bob'], label: 'schlüssel ☃' });
    expect(decodeKeyRecord(encodeKeyRecord(record))).toEqual(record);
    expect(decodeUserRecord(encodeUserRecord(user))).toEqual(user);
    const users = [user, { ...user, username: 'bob', locked: true }];
    expect(decodeUsers(encodeUsers(users))).toEqual(users);
    expect(decodeUsers(encodeUsers([]))).toEqual([]);
  });

  test('of another version or format are refused', () => {
    const record = newKeyRecord();
    const wrong = [
      { ...record, version: 0 },
      { ...record, version: KEY_RECORD_VERSION + 1 },
      { ...record, kind: 'object' },
      { ...record, revision: 0 },
      { ...record, kind: 'aes-128' },
      { ...record, proof: Buffer.alloc(15) },
      { ...record, id: 'x' },
      { ...record, more: 1 },
      { ...record, usage: { encrypt: 1, decrypt: true } },
      [record],
      null,
    ];
    for (const value of wrong) expect(() => decodeKeyRecord(encodeCbor(value))).toThrow(refused);
    const { hash: _, ...without } = user;
    for (const value of [without, { ...user, role: 'root' }, { ...user, failures: -1 }]) {
      expect(() => decodeUserRecord(encodeCbor(value))).toThrow(refused);
    }
    expect(() => decodeUsers(encodeCbor([1]))).toThrow(refused);
  });

  test.each([1, 2, 3, 4, 5, 6])('of keys keep version %i, which their digest covers', (version) => {
    const record = { ...objectRecord('secret-key', {}, { id: Buffer.of(1) }), version };
    const read = decodeKeyRecord(encodeKeyRecord(record));
    expect(read).toEqual(record);
    expect(digestRecord(read)).not.toEqual(digestRecord({ ...record, version: version + 1 }));
  });

  test('have digests that do not depend on the order of fields', () => {
    const record = newKeyRecord();
    const at = (extra: Record<string, Uint8Array>): string => {
      const object = { class: 'data', type: 'none', extra } as unknown as KeyObject;
      return digestRecord({ ...record, object }).toString('hex');
    };
    const [a, b] = [Buffer.of(1), Buffer.of(2)];
    expect(at({ '4294967295': a, x: b })).toBe(at({ x: b, '4294967295': a }));
    expect(at({ '1': a })).not.toBe(at({ '1': b }));
    expect(at({ '1': a })).not.toBe(at({ '2': a }));
  });

  test("of users with a public key get the newest version, and record the key's purposes", () => {
    const publicKey = Buffer.alloc(294, 3);
    const newest = { ...user, version: USER_RECORD_VERSION };
    const both = withKey(user, { publicKey, mfa: true, quorum: true });
    expect(both).toEqual({ ...newest, publicKey, mfa: true, quorum: true });
    const one = withKey(both, { publicKey, mfa: false, quorum: true });
    expect(one).toEqual({ ...newest, publicKey, quorum: true });
    for (const record of [both, one]) {
      expect(decodeUserRecord(encodeUserRecord(record))).toEqual(record);
    }
    expect(withKey(one, { publicKey, mfa: false, quorum: false })).toEqual(newest);
    const wrong = [
      { ...user, publicKey },
      { ...user, mfa: true },
      { ...both, mfa: false },
      { ...both, version: USER_RECORD_VERSION + 1 },
    ];
    for (const value of wrong) expect(() => decodeUserRecord(encodeCbor(value))).toThrow(refused);
  });

  test('of users with a password cost keep it, with or without a key', () => {
    const cheap = { ...user, version: USER_RECORD_VERSION, cost: 4 };
    const keyed = withKey(cheap, { publicKey: Buffer.alloc(294, 3), mfa: true, quorum: false });
    expect(withKey(keyed, { mfa: false, quorum: false })).toEqual(cheap);
    for (const record of [cheap, keyed]) {
      expect(decodeUserRecord(encodeUserRecord(record))).toEqual(record);
      for (const wrong of [{ cost: 0 }, { cost: 15 }]) {
        expect(() => decodeUserRecord(encodeCbor({ ...record, ...wrong }))).toThrow(refused);
      }
    }
  });

  test('that are truncated are refused', () => {
    const whole = encodeKeyRecord(newKeyRecord());
    for (let length = 0; length < whole.length; length += 1) {
      expect(() => decodeKeyRecord(whole.subarray(0, length))).toThrow(refused);
    }
    expect(() => decodeKeyRecord(Buffer.concat([whole, Buffer.alloc(1)]))).toThrow(refused);
  });
});

describe('data objects', () => {
  const object = { id: 'alice', revision: 4, body: Buffer.from('a body of some length') };
  const packed = packDataObject(object);

  test('survive encoding and decoding', () => {
    expect(unpackDataObject(packed)).toEqual(object);
    expect(
      unpackDataObject(packDataObject({ ...object, body: Buffer.alloc(0) }))?.body.length,
    ).toBe(0);
  });

  test('are ignored when truncated', () => {
    for (let length = 0; length < packed.length; length += 1) {
      expect(unpackDataObject(packed.subarray(0, length))).toBeUndefined();
      const zeroed = Buffer.concat([
        packed.subarray(0, length),
        Buffer.alloc(packed.length - length),
      ]);
      expect(unpackDataObject(zeroed)).toBeUndefined();
    }
  });

  test('are ignored when a bit changes', () => {
    for (let bit = 0; bit < packed.length * 8; bit += 1) {
      expect(unpackDataObject(flipped(packed, bit))).toBeUndefined();
    }
  });

  test('are ignored when parts of two objects are mixed', () => {
    const digest = createHash('sha256')
      .update(encodeCbor(['alice', 5, object.body]))
      .digest();
    expect(unpackDataObject(encodeCbor([1, 'alice', 5, object.body, digest]))).toBeDefined();
    expect(unpackDataObject(encodeCbor([1, 'alice', 6, object.body, digest]))).toBeUndefined();
    expect(unpackDataObject(encodeCbor([1, 'bob', 5, object.body, digest]))).toBeUndefined();
    expect(unpackDataObject(encodeCbor([2, 'alice', 5, object.body, digest]))).toBeUndefined();
  });
});

describe('masked objects', () => {
  const object = {
    maskingKeyId: newMaskingKeyId(),
    cluster: newClusterId(),
    keyId: newHsmKeyId(),
    revision: 7,
    record: Buffer.from([1, 2]),
    blob: Buffer.from([3, 4, 5]),
  };

  test('survive encoding and decoding', () => {
    const body = encodeMaskedBody(object);
    expect(decodeMaskedBody(body)).toEqual(object);
    const mac = Buffer.alloc(16, 9);
    const split = splitMasked(joinMasked(body, mac));
    expect([body.equals(split.body), mac.equals(split.mac)]).toEqual([true, true]);
  });

  test('of another format are refused', () => {
    for (const value of [[], [Buffer.alloc(1)], [1, 2], 'x', [Buffer.alloc(1), 'mac']]) {
      expect(() => splitMasked(encodeCbor(value))).toThrow(refused);
    }
    const parts = [1, object.maskingKeyId, object.cluster, object.keyId, 7, object.record];
    expect(() => decodeMaskedBody(encodeCbor(parts))).toThrow(refused);
    expect(() => decodeMaskedBody(encodeCbor([2, ...parts.slice(1), object.blob]))).toThrow(
      refused,
    );
  });
});

function flipped(bytes: Uint8Array, bit: number): Buffer {
  const copy = Buffer.from(bytes);
  copy[bit >> 3] = (copy[bit >> 3] ?? 0) ^ (1 << (bit & 7));
  return copy;
}
