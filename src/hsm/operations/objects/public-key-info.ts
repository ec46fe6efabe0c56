import { asBuffer } from '../../../core/bytes.js';
import { deriveSpki, importPublicKey } from '../../../core/cryptography/spki.js';

/** Whether a SubjectPublicKeyInfo belongs to the key that is being imported. */
export function matchesPublicKeyInfo(
  { kind, value }: { readonly kind: string; readonly value: Uint8Array },
  given: Uint8Array,
): boolean {
  try {
    const own = kind === 'private-key' ? deriveSpki(value) : value;
    // one key has several encodings, for example with a compressed point
    return asBuffer(own).equals(given) || importPublicKey(own).equals(importPublicKey(given));
  } catch {
    return false;
  }
}
