// Suggests a type or a size of key in place of one that CloudHSM refuses. Pure.
import { CKK } from '../../../core/pkcs11.js';
import { isKeyClass, type ObjectClass } from '../../../protocol/hsm/objects.js';
import type { P11CallName } from '../../../protocol/p11/calls.js';
import { nameKeyType } from '../../../protocol/p11/names.js';
import type { Detail } from '../../../protocol/rules/cloudhsm-rules.js';
import { citeMechanism } from '../../../protocol/rules/vendor-mechanisms.js';
import type { KeyCategory } from './attribute-tables.js';

export function adviseOnKeySize(kind: KeyCategory | undefined): Detail {
  switch (kind) {
    case 'rsa-priv':
    case 'rsa-pub':
      return { advice: 'Use an RSA key of 2048, 3072 or 4096 bits.' };
    case 'aes':
    case 'des3':
      return { advice: 'Use an AES key of 16, 24 or 32 bytes.' };
    case 'generic':
      return { advice: 'Use a secret of 16 to 800 bytes.' };
    default:
      return {};
  }
}

/** @param call the call that creates the key, if it was seen */
export function adviseOnKeyType(
  objectClass: ObjectClass,
  type: number,
  call?: P11CallName,
): Detail {
  if (nameKeyType(type).endsWith('_HMAC')) {
    return { advice: 'Use the type CKK_GENERIC_SECRET for an HMAC key.' };
  }
  if (type === CKK.EC_EDWARDS) {
    // the template of an unwrapped key does not show its curve
    return {
      advice:
        'Use the type CKK_EC, and name the curve in CKA_EC_PARAMS. ' +
        'If that is X25519, X448 or Ed448, which CloudHSM lacks, use P-256 or P-384 instead.',
    };
  }
  if (type === CKK.ML_DSA) {
    const mechanism = citeMechanism('CLOUDHSM_ML_DSA_KEY_PAIR_GEN');
    const advice = `Generate the key pair in the HSM with ${mechanism}.`;
    return { advice, adviceNeeds: ['cloudhsm-feature'] };
  }
  if (objectClass === 'secret-key') {
    return { advice: 'Use a key of the type CKK_AES or CKK_GENERIC_SECRET.' };
  }
  if (objectClass === 'public-key' && call === 'C_UnwrapKey') {
    return { advice: 'Import a public key with C_CreateObject.' };
  }
  return isKeyClass(objectClass) ? { advice: 'Use a key of the type CKK_EC or CKK_RSA.' } : {};
}
