import type { P11CallName } from './calls.js';
import type { CKF_MECHANISM } from './mechanism-table.js';

export type MechanismUse = keyof typeof CKF_MECHANISM;

/** The mechanism flag that each call needs. For a call with a key, it also names an attribute. */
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
};
