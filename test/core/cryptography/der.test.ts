import { generateKeyPairSync, sign } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  bitString,
  der,
  ecdsaFromDer,
  ecdsaToDer,
  octetString,
  sequence,
} from '../../../src/core/cryptography/der.js';

test.each([
  [0, '0400'],
  [127, '047f'],
  [128, '048180'],
  [255, '0481ff'],
  [256, '04820100'],
  [65_535, '0482ffff'],
  [65_536, '0483010000'],
  [16_777_216, '048401000000'],
])('a value of %i bytes has its length in the shortest form', (length, head) => {
  const element = octetString(Buffer.alloc(length));
  expect(element.toString('hex', 0, element.length - length)).toBe(head);
});

test('elements can be nested', () => {
  const built = sequence(der(0x02, Buffer.of(5)), bitString(Buffer.of(0xff)));
  expect(built.toString('hex')).toBe('3007020105030200ff');
});

test.each([
  ['prime256v1', 32],
  ['secp521r1', 66],
])("converts OpenSSL's %s signatures in both directions", (namedCurve, bytes) => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve });
  const message = Buffer.from('message');
  // this many signatures will include short numbers and numbers with the high bit set
  for (let count = 0; count < 300; count += 1) {
    const encoded = sign('sha256', message, privateKey);
    const raw = ecdsaFromDer(encoded, bytes);
    expect(raw).toHaveLength(2 * bytes);
    expect(ecdsaToDer(raw ?? Buffer.alloc(0))).toEqual(encoded);
  }
});

test('accepts only complete DER that fits the curve', () => {
  const raw = Buffer.alloc(64, 7);
  const encoded = ecdsaToDer(raw);
  expect(ecdsaFromDer(encoded, 32)).toEqual(raw);
  expect(ecdsaFromDer(ecdsaToDer(Buffer.alloc(66, 7)), 32)).toBeUndefined();
  const bad = [
    encoded.subarray(1),
    encoded.subarray(0, -1),
    Buffer.concat([encoded, Buffer.of(0)]),
    raw,
  ];
  for (const one of [...bad, Buffer.alloc(0), Buffer.of(0x30)]) {
    expect(ecdsaFromDer(one, 32)).toBeUndefined();
  }
  // the same numbers with an extra leading zero
  const long = Buffer.concat([
    Buffer.of(0x30, 70, 2, 34, 0),
    raw.subarray(0, 33),
    Buffer.of(2, 32),
    raw,
  ]);
  expect(ecdsaFromDer(long, 32)).toBeUndefined();
});
