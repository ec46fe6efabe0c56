import { assert } from '../../../core/assert.js';
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKR } from '../../../core/pkcs11.js';
import { extractCkr } from '../ckr.js';
import type { Mechanism } from '../cryptoki.js';
import { aesGcm, nonNullBuffer, GCM_IV_BYTES, GCM_TAG_BYTES } from '../mechanism.js';
import type { Handle, Token } from '../token.js';
import { undecryptable } from './undecryptable.js';

/** What SoftHSM returns for invalid padding or an invalid tag. */
export const DECRYPTION_FAILURES: ReadonlySet<number> = new Set([
  CKR.GENERAL_ERROR,
  CKR.ENCRYPTED_DATA_INVALID,
  CKR.ENCRYPTED_DATA_LEN_RANGE,
]);

/**
 * A single-part encryption in the token.
 * @param overheadBytes how much longer than the data the ciphertext may be
 */
export function encryptWith(
  token: Token,
  key: Handle,
  mechanism: Mechanism,
  data: Uint8Array,
  overheadBytes: number,
): Buffer {
  const { cryptoki, sessions } = token;
  const ciphertext = Buffer.allocUnsafe(data.length + overheadBytes);
  return sessions.operate(
    'C_Encrypt',
    (session) => cryptoki.C_EncryptInit(session, mechanism, key),
    (session) => cryptoki.C_Encrypt(session, nonNullBuffer(data), ciphertext),
  );
}

/**
 * A single-part decryption in the token. The caller wipes the plaintext.
 * @param invalidDataCodes what the module returns for invalid padding or an invalid tag
 * @throws KeyspanError HsmDataInvalid for these return values
 */
export function decryptWith(
  token: Token,
  key: Handle,
  mechanism: Mechanism,
  data: Uint8Array,
  invalidDataCodes: ReadonlySet<number>,
): Buffer {
  const { cryptoki, sessions } = token;
  const output = Buffer.allocUnsafe(data.length);
  let isStarted = false;
  try {
    return sessions.operate(
      'C_Decrypt',
      (session) => cryptoki.C_DecryptInit(session, mechanism, key),
      (session) => {
        isStarted = true;
        return cryptoki.C_Decrypt(session, asBuffer(data), output);
      },
      invalidDataCodes,
    );
  } catch (error) {
    output.fill(0);
    const ckr = extractCkr(error);
    if (!isStarted || ckr === undefined || !invalidDataCodes.has(ckr)) throw error;
    throw undecryptable({ cause: error });
  }
}

/**
 * AES-GCM with a 12-byte IV (NIST SP 800-38D).
 * @returns the ciphertext, followed by the 16-byte tag
 * @throws KeyspanError HsmBadFrame for empty plaintext, which would block SoftHSM's session
 */
export function gcmEncrypt(
  token: Token,
  key: Handle,
  iv: Uint8Array,
  aad: Uint8Array,
  plaintext: Uint8Array,
): Buffer {
  assert(iv.length === GCM_IV_BYTES, 'an IV is 12 bytes');
  if (plaintext.length === 0) throw new KeyspanError('HsmBadFrame', 'there is nothing to encrypt');
  return encryptWith(token, key, aesGcm(asBuffer(iv), asBuffer(aad)), plaintext, GCM_TAG_BYTES);
}

/**
 * Decrypts the output of `gcmEncrypt`. The caller wipes the plaintext.
 * @throws KeyspanError HsmDataInvalid when the tag does not match
 */
export function gcmDecrypt(
  token: Token,
  key: Handle,
  iv: Uint8Array,
  aad: Uint8Array,
  ciphertextAndTag: Uint8Array,
): Buffer {
  assert(iv.length === GCM_IV_BYTES, 'an IV is 12 bytes');
  if (ciphertextAndTag.length <= GCM_TAG_BYTES) throw undecryptable();
  const { gcmAuthenticationFailures } = token.profile.quirks;
  const mechanism = aesGcm(asBuffer(iv), asBuffer(aad));
  return decryptWith(token, key, mechanism, ciphertextAndTag, gcmAuthenticationFailures);
}
