import { expect, test } from 'vitest';
import { decodeValue, encodeValue, pickFields } from '../../src/store/value.js';
import {
  bytes as blob,
  list,
  nullable,
  number,
  object,
  oneOf,
  optional,
  text,
} from '../../src/protocol/schema.js';
import { bytes, expectCode } from '../support/machines/store-calls.js';

const schema = object({
  v: oneOf(1),
  name: text({ max: 64 }),
  blob: blob({ max: 64 }),
  list: list(number, { max: 8 }),
  note: optional(nullable(text({ max: 64 }))),
});

test('values survive a round trip, blobs included', () => {
  const members = { name: 'é', blob: bytes('\u0000\u00ff'), list: [1, 2 ** 40, -1.5], note: null };
  const decoded = decodeValue(encodeValue(1, members), schema);
  expect(Buffer.from(decoded.blob)).toEqual(Buffer.from(members.blob));
  expect({ ...decoded, blob: members.blob }).toEqual({ v: 1, ...members });
});

test('fields are picked by name, omitting absent ones', () => {
  const record = { name: 'a', note: undefined, blob: null, more: 1 };
  expect(pickFields(record, ['name', 'note', 'blob', 'list'])).toStrictEqual({
    name: 'a',
    blob: null,
  });
});

test('the version is the first field of a CBOR map (RFC 8949)', () => {
  const encoded = Buffer.from(encodeValue(1, { a: 2 })).toString('hex');
  // map of 2: "v": 1, "a": 2
  expect(encoded).toBe('a2617601616102');
});

test('encoding a value does not change earlier ones', () => {
  const first = encodeValue(1, { name: 'first' });
  const before = Buffer.from(first).toString('hex');
  for (let i = 0; i < 2_000; i += 1) encodeValue(1, { name: `other ${i}` });
  expect(Buffer.from(first).toString('hex')).toBe(before);
});

test('a malformed value is reported as corrupt', async () => {
  const decode = async (value: Uint8Array): Promise<unknown> => decodeValue(value, schema);
  const good = encodeValue(1, { name: 'n', blob: bytes('b'), list: [] });
  await expectCode(decode(encodeValue(2, { name: 'n' })), 'StoreCorrupt');
  await expectCode(decode(encodeValue(1, { name: 1 })), 'StoreCorrupt');
  await expectCode(decode(new Uint8Array(0)), 'StoreCorrupt');
  await expectCode(decode(good.subarray(0, good.length - 1)), 'StoreCorrupt');
  await expectCode(decode(bytes('{"v":1}')), 'StoreCorrupt');
});
