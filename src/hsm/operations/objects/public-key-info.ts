import { createPrivateKey, createPublicKey } from 'node:crypto';
import { asBuffer } from '../../../core/bytes.js';
import { extractSecret, spkiFromSecret } from '../../token/keys/post-quantum-secret.js';

const readPublicKey = (spki: Uint8Array) =>
  createPublicKey({ key: asBuffer(spki), format: 'der', type: 'spki' });

function computeSpki(pkcs8: Uint8Array): Uint8Array {
  const postQuantum = extractSecret(pkcs8);
  if (postQuantum) return spkiFromSecret(postQuantum.set, postQuantum.secret);
  const key = createPrivateKey({ key: asBuffer(pkcs8), format: 'der', type: 'pkcs8' });
  return createPublicKey(key).export({ format: 'der', type: 'spki' });
}

/** Whether a SubjectPublicKeyInfo belongs to the key that is being imported. */
export function matchesPublicKeyInfo(
  { kind, value }: { readonly kind: string; readonly value: Uint8Array },
  given: Uint8Array,
): boolean {
  try {
    const own = kind === 'private-key' ? computeSpki(value) : value;
    // one key has several encodings, for example with a compressed point
    return asBuffer(own).equals(given) || readPublicKey(own).equals(readPublicKey(given));
  } catch {
    return false;
  }
}
