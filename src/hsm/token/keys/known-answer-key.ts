import { assert } from '../../../core/assert.js';
import { asBuffer } from '../../../core/bytes.js';
import { CKA, CKK, CKO } from '../../../core/pkcs11.js';
import type { Handle, Token } from '../token.js';

/** Creates an AES session key with a known value, for known-answer tests only. */
export function importKnownKey(token: Token, value: Uint8Array): Handle {
  // SoftHSM accepts any length
  assert([16, 24, 32].includes(value.length), 'an AES key is 16, 24 or 32 bytes');
  return token.create([
    { type: CKA.CLASS, value: CKO.SECRET_KEY },
    { type: CKA.KEY_TYPE, value: CKK.AES },
    { type: CKA.TOKEN, value: false },
    { type: CKA.PRIVATE, value: true },
    { type: CKA.ENCRYPT, value: true },
    { type: CKA.DECRYPT, value: true },
    { type: CKA.SIGN, value: true },
    { type: CKA.VALUE, value: asBuffer(value) },
  ]);
}
