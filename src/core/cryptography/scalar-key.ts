import { createECDH, createPrivateKey, type KeyObject } from 'node:crypto';
import { CURVES, ED25519_OID, type Curve } from './curves.js';
import { bitString, der, octetString, sequence } from './der.js';

const version = (number: number): Buffer => der(0x02, Buffer.of(number));

/**
 * Builds a private key from its bare number, or for Ed25519 from its seed.
 * @throws Node's error if the number is zero or beyond the order of the curve
 */
export function keyFromScalar(curve: Curve, scalar: Uint8Array): KeyObject {
  if (curve === 'ed25519') {
    const key = sequence(version(0), sequence(ED25519_OID), octetString(octetString(scalar)));
    return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
  }
  const { openssl, parameters } = CURVES[curve];
  const pair = createECDH(openssl);
  pair.setPrivateKey(scalar);
  const point = der(0xa1, bitString(pair.getPublicKey()));
  const key = sequence(version(1), octetString(scalar), der(0xa0, parameters), point);
  return createPrivateKey({ key, format: 'der', type: 'sec1' });
}
