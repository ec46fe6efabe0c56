import { describe, expect, test } from 'vitest';
import { isHsmId, newClusterId, newHsmId } from '../../src/core/ids.js';
import {
  SchemaError,
  accept,
  base64,
  bytes,
  flag,
  id,
  int,
  list,
  nullable,
  object,
  oneOf,
  open,
  optional,
  orElse,
  text,
  tuple,
  type Schema,
} from '../../src/protocol/schema.js';

const HSM = newHsmId();

/** [description, schema, values that it accepts, values that it refuses] */
const SCHEMAS: [string, Schema<unknown>, unknown[], unknown[]][] = [
  ['a string', text({ max: 3 }), ['a', 'abc', '€€€'], ['', 'abcd', 1, null, undefined, ['a']]],
  ['a string that may be empty', text({ min: 0, max: 1 }), ['', 'a'], ['ab']],
  ['a string with a pattern', text({ max: 3, pattern: /^[a-z]+$/ }), ['abc'], ['aB', 'a\n']],
  ['bytes', bytes({ min: 1, max: 2 }), [new Uint8Array(2), Buffer.of(1)], [new Uint8Array(3), 'a']],
  ['bytes, and none', bytes({ max: 1 }), [new Uint8Array(0)], [[], new Uint16Array(1)]],
  ['a number', int({ min: 0, max: 2 }), [0, 2], [-1, 3, 0.5, NaN, '1', 1n]],
  ['any number', int({ min: 1 }), [2 ** 53 - 1], [2 ** 53, Infinity]],
  ['a flag', flag, [true, false], [0, 1, 'true', null, undefined]],
  [
    'a constant',
    oneOf<string | number | null>('a', 1, null),
    ['a', 1, null],
    ['b', '1', undefined, false],
  ],
  ['an id', id(isHsmId), [HSM], [newClusterId(), '', 7]],
  ['null or a string', nullable(text({ max: 1 })), [null, 'a'], [undefined, 'ab']],
  ['a list', list(flag, { min: 1, max: 2 }), [[true], [true, false]], [[], [1], [], {}, 'ab']],
  ['a tuple', tuple(flag, text({ max: 1 })), [[true, 'a']], [[true], [true, 'a', 1], ['a', true]]],
  ['an object', object({ a: flag }), [{ a: true }], [{}, { a: 1 }, { a: true, b: 1 }, null, 'a']],
];

describe.each(SCHEMAS)('%s', (_, schema, good, bad) => {
  test.each(good.map((value) => [value]))('accepts %s', (value) => {
    expect(schema(value)).toEqual(value);
    expect(accept(schema, value)).toEqual(value);
  });

  test.each(bad.map((value) => [value]))('refuses %s', (value) => {
    expect(() => schema(value)).toThrow(SchemaError);
    expect(accept(schema, value)).toBeUndefined();
  });
});

describe('an object', () => {
  const schema = object({ must: flag, may: optional(flag), else: orElse(int({ min: 0 }), 7) });

  test('fills in defaults for absent fields', () => {
    expect(schema({ must: true })).toEqual({ must: true, else: 7 });
    expect(schema({ must: true, may: false, else: 1 })).toEqual({
      must: true,
      may: false,
      else: 1,
    });
  });

  test('refuses invalid and missing fields', () => {
    expect(() => schema({ must: true, may: 1 })).toThrow('may must be true or false');
    expect(() => schema({ must: true, else: -1 })).toThrow(/^else must be a whole number from 0/);
    expect(() => schema({ may: true })).toThrow('must is missing');
  });

  test('is not fooled by properties of Object.prototype', () => {
    expect(() => schema({ must: true, toString: 1 })).toThrow('has an unknown field');
    expect(() => schema(JSON.parse('{"must":true,"__proto__":{"a":1}}'))).toThrow(SchemaError);
    expect(() => object({ constructor: flag })({})).toThrow(SchemaError);
  });
});

test('bytes in Base64 are decoded', () => {
  const schema = base64({ min: 1, max: 2 });
  expect(schema('AQI=')).toEqual(Buffer.of(1, 2));
  for (const wrong of ['', 'AAAA', 'AA', '_w==', 1])
    expect(() => schema(wrong)).toThrow(SchemaError);
});

test('an open object drops unknown fields', () => {
  const schema = open({ must: flag, may: optional(flag) });
  expect(schema({ must: true, toString: 1, other: [] })).toEqual({ must: true });
  expect(() => schema({ may: true })).toThrow('must is missing');
  expect(() => schema([])).toThrow('must be an object');
  expect(() => open({ constructor: flag })({})).toThrow(SchemaError);
});

test('an error says where the value is wrong', () => {
  const schema = object({ users: list(object({ name: text({ max: 3 }) }), { max: 4 }) });
  const wrong = { users: [{ name: 'abc' }, { name: 'abcd' }] };
  expect(() => schema(wrong)).toThrow('users.1.name must have 1 to 3 characters');
  const error = new SchemaError('is wrong', ['a']);
  expect(error.within('b')).toMatchObject({ message: 'b.a is wrong', path: ['b', 'a'] });
});

test('an exception other than SchemaError is a bug, and propagates', () => {
  const broken: Schema<unknown> = () => {
    throw new TypeError('a fault');
  };
  expect(() => accept(broken, 1)).toThrow(TypeError);
  expect(() => object({ a: broken })({ a: 1 })).toThrow(TypeError);
});
