import { generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import {
  CURVES,
  CURVE_NAMES,
  curveNamed,
  ecCurveNamed,
  isCurve,
} from '../../../src/core/cryptography/curves.js';
import { extractPublicKeyBits } from '../../../src/core/cryptography/spki.js';

const EC_CURVES = CURVE_NAMES.filter((name) => name !== 'ed25519');

test.each(EC_CURVES)('OpenSSL encodes keys on %s with these parameters and this size', (name) => {
  const { openssl, parameters, bytes } = CURVES[name];
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: openssl });
  const spki = publicKey.export({ format: 'der', type: 'spki' });
  expect(spki.includes(parameters)).toBe(true);
  expect(extractPublicKeyBits(spki)).toHaveLength(1 + 2 * bytes);
  expect(ecCurveNamed(publicKey.asymmetricKeyDetails?.namedCurve)).toBe(name);
  expect(isCurve(name)).toBe(true);
});

test('Ed25519 is a curve, but not for ECDSA; unknown names are refused', () => {
  expect(curveNamed('ed25519')).toBe('ed25519');
  for (const name of ['ed25519', 'secp160r1', 'toString', undefined]) {
    expect(ecCurveNamed(name)).toBeUndefined();
  }
  expect(isCurve('toString')).toBe(false);
});
