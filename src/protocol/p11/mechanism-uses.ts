import type { P11CallName } from './calls.js';
import type { CKF_MECHANISM } from './mechanism-table.js';

export type MechanismUse = keyof typeof CKF_MECHANISM;

/**
 * The mechanism flag that each call requires. For a call that uses a key, the key attribute that
 * permits the use has the same name, as with CKF_SIGN and CKA_SIGN.
 */
export const MECHANISM_USES: { readonly [N in P11CallName]?: MechanismUse } = {
  C_EncryptInit: 'ENCRYPT',
  C_DecryptInit: 'DECRYPT',
  C_DigestInit: 'DIGEST',
  C_SignInit: 'SIGN',
  C_VerifyInit: 'VERIFY',
  C_GenerateKey: 'GENERATE',
  C_GenerateKeyPair: 'GENERATE_KEY_PAIR',
  C_WrapKey: 'WRAP',
  C_UnwrapKey: 'UNWRAP',
  C_DeriveKey: 'DERIVE',
  C_DeriveKey2: 'DERIVE',
  C_DeriveSecret: 'DERIVE',
  C_EncapsulateKey: 'ENCAPSULATE',
  C_DecapsulateKey: 'DECAPSULATE',
  C_VerifySignatureInit: 'VERIFY',
};
