import { Decoder, Encoder } from 'cbor-x';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeCborItem } from '../../src/core/cbor/decode.js';
import { CborWriter, encodeCborItem } from '../../src/core/cbor/encode.js';

/** the reference: a maintained implementation of the whole standard */
const encoder = new Encoder({ useRecords: false, tagUint8Array: false });
const decoder = new Decoder({ useRecords: false, mapsAsObjects: true });
/** The reference decodes 8-byte integers as bigint; Keyspan uses a number where it is exact. */
function asNumbers(value: unknown): unknown {
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : value;
  if (Array.isArray(value)) return value.map(asNumbers);
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return value;
  const fieldNames = Object.entries(value).map(([name, member]) => [name, asNumbers(member)]);
  return Object.fromEntries(fieldNames) as unknown;
}
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

describe('a supported item', () => {
  test.each([
    [[1, -1, 2 ** 40, 0.5, NaN, true, false, null, undefined]],
    ['ä'.repeat(70_000)],
    [{ a: { b: [[{ c: Buffer.alloc(300, 7) }]] }, '': 1 }],
    [18_446_744_073_709_551_615n],
    [[2n ** 70n, -(2n ** 70n)]],
    [Array.from({ length: 300 }, (_, i) => ({ [`name${i}`]: i }))],
  ])('survives a round trip', (value) => {
    expect(decodeCborItem(encoder.encode(value))).toEqual(value);
  });

  test('may have an indefinite length', () => {
    expect(decodeCborItem(hex('bf 61 61 9f 01 02 ff 61 62 bf ff ff'))).toEqual({
      a: [1, 2],
      b: {},
    });
  });

  test('may have any key, without prototype pollution', () => {
    const given: unknown = JSON.parse('{"a":[{"__proto__":{"b":1},"constructor":2}],"1":3}');
    const read = decodeCborItem(encoder.encode(given));
    expect(JSON.stringify(read)).toBe(JSON.stringify(given));
    expect(({} as { b?: unknown }).b).toBeUndefined();
    const text = ['__proto__'];
    expect(decodeCborItem(encoder.encode(text))).toEqual(text);
  });
});

describe('the encoding', () => {
  const fieldNames = fc.string().filter((name) => name !== '__proto__');
  const { tree } = fc.letrec((tie) => ({
    tree: fc.oneof(
      { maxDepth: 4 },
      fc.string({ maxLength: 200, unit: 'binary' }),
      fc.integer(),
      // -0 is encoded as 0
      fc.double().map((value) => value + 0),
      fc.boolean(),
      fc.constant(null),
      fc.constant(undefined),
      fc.bigInt({ min: 2n ** 53n, max: 2n ** 64n - 1n }),
      fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes)),
      fc.array(tie('tree'), { maxLength: 30 }),
      fc.dictionary(fieldNames, tie('tree'), { maxKeys: 30, noNullPrototype: true }),
    ),
  }));

  test('is compatible with another implementation, both ways', async () => {
    await fc.assert(
      fc.property(tree, (value) => {
        expect(decodeCborItem(encodeCborItem(value))).toEqual(value);
        expect(asNumbers(decoder.decode(encodeCborItem(value)))).toEqual(value);
        expect(decodeCborItem(encoder.encode(value))).toEqual(value);
      }),
      { numRuns: 2_000 },
    );
  });

  test('returns integers as numbers while they are exact', async () => {
    await fc.assert(
      fc.property(
        fc.maxSafeInteger().map((value) => value + 0),
        (value) => {
          expect(decodeCborItem(encodeCborItem(value))).toBe(value);
          expect(asNumbers(decoder.decode(encodeCborItem(value)))).toBe(value);
        },
      ),
    );
  });

  test.each([
    // RFC 8949, appendix A
    [0, '00'],
    [23, '17'],
    [24, '1818'],
    [1_000, '1903e8'],
    [1_000_000, '1a000f4240'],
    [1_000_000_000_000, '1b000000e8d4a51000'],
    [18_446_744_073_709_551_615n, '1bffffffffffffffff'],
    [18_446_744_073_709_551_616n, 'c249010000000000000000'],
    [-18_446_744_073_709_551_616n, '3bffffffffffffffff'],
    [-18_446_744_073_709_551_617n, 'c349010000000000000000'],
    [-1, '20'],
    [-1_000, '3903e7'],
    [-9_007_199_254_740_991, '3b001ffffffffffffe'],
    [1.1, 'fb3ff199999999999a'],
    [Infinity, 'fb7ff0000000000000'],
    [false, 'f4'],
    [null, 'f6'],
    [undefined, 'f7'],
    [Buffer.of(1, 2, 3, 4), '4401020304'],
    ['', '60'],
    ['IETF', '6449455446'],
    ['\u00fc', '62c3bc'],
    ['\ud800\udd51', '64f0908591'],
    [[1, [2, 3], [4, 5]], '8301820203820405'],
    [
      Array.from({ length: 25 }, (_, i) => i + 1),
      '98190102030405060708090a0b0c0d0e0f101112131415161718181819',
    ],
    [{ a: 1, b: [2, 3] }, 'a26161016162820203'],
    [new Map([['a', 'b']]), 'a161616162'],
    [new Map([[1, -35]]), 'a1013822'],
  ])('uses the shortest encoding: $1', (value, expected) => {
    expect(encodeCborItem(value).toString('hex')).toBe(expected);
  });

  test.each([
    ['f90000', 0],
    ['f93c00', 1],
    ['f97bff', 65_504],
    ['f90001', 5.960464477539063e-8],
    ['f9c400', -4],
    ['f97c00', Infinity],
    ['f97e00', NaN],
    ['fa47c35000', 100_000],
  ])('decodes shorter floats: %s', (text, value) => {
    expect(decodeCborItem(hex(text))).toBe(value);
  });

  test('grows the buffer for a large item, and shrinks it again', () => {
    const writer = new CborWriter();
    for (const size of [10, 40_000, 2 ** 20, 10]) {
      const item = ['a'.repeat(size), '\u00e4'.repeat(size), Buffer.alloc(size, 3), size] as const;
      const length = writer.write(item);
      const read = decodeCborItem(writer.bytes.subarray(0, length)) as typeof item;
      expect([read[0] === item[0], read[1] === item[1], read[3]]).toEqual([true, true, size]);
      expect(item[2].equals(read[2])).toBe(true);
    }
  });

  test.each([
    [() => 1],
    [Symbol('a')],
    [new Date()],
    [{ a: new Error('x') }],
    [new Map([[1.5, 2]])],
  ])('cannot encode %s', (value) => expect(() => encodeCborItem(value)).toThrow(TypeError));

  test('encodes a class instance as its properties', () => {
    class Pair {
      readonly KeyId = 'k';
      readonly Limit = 3;
    }
    expect(decodeCborItem(encodeCborItem(new Pair()))).toEqual({ KeyId: 'k', Limit: 3 });
  });

  test('refuses a cyclic object', () => {
    const cycle: unknown[] = [];
    cycle.push(cycle);
    expect(() => encodeCborItem(cycle)).toThrow(TypeError);
  });

  test('distinguishes keys that collide in the cache', () => {
    const near = ['abca', 'acba', 'aXXa', 'abca', 'a\u00e4a'];
    for (const name of [...near, ...near]) {
      expect(Object.keys(decodeCborItem(encodeCborItem({ [name]: 1 })) as object)).toEqual([name]);
    }
  });
});

describe('unsupported items are refused before any expensive work', () => {
  const bigInteger = Buffer.concat([hex('c2 5a 00 03 ff f0'), Buffer.alloc(0x3fff0, 0xff)]);
  /** shared values would double the decoding work at each level */
  const shared = hex(`${'d81c'.repeat(40)} 98 28 ${'d81d 00'.repeat(40)}`);

  test.each([
    ['a big integer', bigInteger],
    ['a big integer of 24 bytes', Buffer.concat([hex('c2 58 18'), Buffer.alloc(24, 1)])],
    ['shared values', shared],
    ['a regular expression', hex('d81b 82 66 526567457870 61 61')],
    ['a record', hex('d9 dfff 83 19 e000 81 61 61 01')],
    ['a set', hex('d9 0102 81 01')],
    ['a date', hex('c1 00')],
    ['a map tag on a value that is not a map', hex('d9 0103 01')],
  ])('%s', (_what, bytes) => {
    expect(() => decodeCborItem(bytes)).toThrow(/the tag \d+ is not supported/);
  });

  test.each([
    ['deep nesting', Buffer.alloc(200_000, 0x81)],
    ['deep nesting of tagged maps', Buffer.alloc(200_000, hex('d90103a100'))],
  ])('%s', (_what, bytes) => {
    expect(() => decodeCborItem(bytes)).toThrow('the nesting is too deep');
  });

  test.each([
    '',
    '18',
    '1c',
    '5a ffffffff',
    '9b ffffffffffffffff',
    'ff',
    '9f 01',
    'bf 01 ff',
    '5f',
  ])('a truncated or invalid item: %s', (text) =>
    expect(() => decodeCborItem(hex(text))).toThrow(
      /is truncated|length is missing|unknown (?:format|simple value)/,
    ),
  );

  test('a second item, and a map as a key', () => {
    expect(() => decodeCborItem(hex('01 01'))).toThrow('more than one item');
    expect(() => decodeCborItem(hex('a2 a0 01 69 5f5f70726f746f5f5f 02'))).toThrow(
      'a map key is not a string',
    );
  });
});

describe.each(['keyspan', 'smithy'] as const)('text in the %s dialect', (dialect) => {
  test.each([
    ['Latin-1', '63 4d fc 72'],
    ['an overlong sequence', '64 4d c0 af 72'],
    ['a missing continuation byte', '63 4d c3 41'],
    ['a surrogate', '63 ed a0 80'],
    ['a truncated sequence', '63 f0 9f 98'],
    ['Latin-1 in a long string', `78 20 ${'4d'.repeat(31)} fc`],
  ])('is refused with %s, as a value and as a map key', (_, text) => {
    const map = `a1 ${text} 80`;
    // the second map would find its key in the cache
    for (const item of [text, map, map]) {
      expect(() => decodeCborItem(hex(item), dialect)).toThrow('not UTF-8');
    }
  });

  test('may contain the replacement character itself', () => {
    const item = { 'M\uFFFDller': 'M\uFFFDller', Müller: 'Möller' };
    expect(decodeCborItem(encodeCborItem(item), dialect)).toEqual(item);
  });
});
