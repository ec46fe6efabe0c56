import { assert } from '../assert.js';
import { wipe } from '../bytes.js';
import { der, octetString, sequence, splitElements, valueStart } from './der.js';

/**
 * Gives an EC private key in PKCS #8 both optional fields of ECPrivateKey (RFC 5915), the curve and
 * the public point, as AWS does. Some parsers, such as Rust's ring, refuse a key without the point.
 */
export function completeEcPkcs8(pkcs8: Uint8Array, spki: Uint8Array): Buffer {
  const [version, algorithm, privateKey] = splitElements(pkcs8);
  const [, point] = splitElements(spki);
  assert(version && algorithm && privateKey && point, 'a key pair in PKCS #8 and SPKI');
  const [, curve] = splitElements(algorithm);
  const [keyVersion, scalar] = splitElements(privateKey.subarray(valueStart(privateKey, 0)));
  assert(curve && keyVersion && scalar, 'an ECPrivateKey on a named curve');
  const complete = sequence(keyVersion, scalar, der(0xa0, curve), der(0xa1, point));
  const wrapped = octetString(complete);
  try {
    return sequence(version, algorithm, wrapped);
  } finally {
    wipe(complete);
    wipe(wrapped);
  }
}
