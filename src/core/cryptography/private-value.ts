import type { KeyObject } from 'node:crypto';
import { CURVES } from './curves.js';
import { splitElements, valueStart } from './der.js';

/**
 * The private number of an EC key, or the seed of an Ed25519 key. Exporting a JWK would not work,
 * because JWK does not support P-224.
 */
export function extractPrivateValue(key: KeyObject): Buffer {
  if (key.asymmetricKeyType === 'ed25519') {
    return key.export({ format: 'der', type: 'pkcs8' }).subarray(-CURVES.ed25519.bytes);
  }
  const sec1 = key.export({ format: 'der', type: 'sec1' });
  const [, number = sec1] = splitElements(sec1);
  return number.subarray(valueStart(number, 0));
}
