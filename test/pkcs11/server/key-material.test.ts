import { createECDH, randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { CURVES } from '../../../src/core/cryptography/curves.js';
import { CKA, CKK, CKR } from '../../../src/core/pkcs11.js';
import { importedObject } from '../../../src/pkcs11/server/key-material.js';
import { Template } from '../../../src/pkcs11/server/template.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';
import { template } from '../../support/pkcs11/p11-fixture.js';

type Kind = 'public-key' | 'private-key';
type Values = Record<number, number | Buffer>;

const read = (kind: Kind, values: Values) => importedObject(new Template(template(values)), kind);
const INVALID = expect.objectContaining({ rv: CKR.ATTRIBUTE_VALUE_INVALID });

const jwk = rsaPair().privateKey.export({
  format: 'jwk',
});
const part = (name: string): Buffer => Buffer.from(String(jwk[name]), 'base64url');
const RSA = { [CKA.KEY_TYPE]: CKK.RSA, [CKA.MODULUS]: part('n'), [CKA.PUBLIC_EXPONENT]: part('e') };
const P256 = { [CKA.KEY_TYPE]: CKK.EC, [CKA.EC_PARAMS]: CURVES.secp256r1.parameters };
const ED25519 = { [CKA.KEY_TYPE]: CKK.EC_EDWARDS, [CKA.EC_PARAMS]: CURVES.ed25519.parameters };
const ML_DSA = { [CKA.KEY_TYPE]: CKK.ML_DSA, [CKA.PARAMETER_SET]: 1 };
const newPoint = (): Buffer => createECDH('prime256v1').generateKeys();

test.each<[string, Kind, Values, number, Buffer]>([
  ['the value of a P-256 key', 'private-key', P256, CKA.VALUE, Buffer.alloc(32, 7)],
  ['the point of a P-256 key', 'public-key', P256, CKA.EC_POINT, newPoint()],
  ['the seed of an Ed25519 key', 'private-key', ED25519, CKA.VALUE, Buffer.alloc(32, 7)],
  ['the point of an Ed25519 key', 'public-key', ED25519, CKA.EC_POINT, Buffer.alloc(32, 7)],
  ['a public ML-DSA key', 'public-key', ML_DSA, CKA.VALUE, randomBytes(1_312)],
  ['the seed of an ML-DSA key', 'private-key', ML_DSA, CKA.SEED, randomBytes(32)],
  ['a modulus', 'public-key', RSA, CKA.MODULUS, part('n')],
  ['a public exponent', 'public-key', RSA, CKA.PUBLIC_EXPONENT, part('e')],
  ['a private exponent', 'private-key', RSA, CKA.PRIVATE_EXPONENT, part('d')],
])('%s is refused if it is too long', (_, kind, others, type, value) => {
  expect(() => read(kind, { ...others, [type]: value })).not.toThrow();
  for (const excess of [257, 65_536]) {
    const long = Buffer.concat([value, Buffer.alloc(excess, 7)]);
    expect(() => read(kind, { ...others, [type]: long })).toThrow(INVALID);
  }
});

test("a number may have a leading zero, as Java's do", () => {
  const d = Buffer.concat([Buffer.of(0), part('d')]);
  expect(read('private-key', { ...RSA, [CKA.PRIVATE_EXPONENT]: d }).type).toBe('rsa');
});

test('a raw point may begin like an OCTET STRING of its length', () => {
  let point = newPoint();
  while (point[1] !== point.length - 2) point = newPoint();
  expect(read('public-key', { ...P256, [CKA.EC_POINT]: point }).type).toBe('ec');
});
