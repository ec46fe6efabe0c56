// Single-part triple DES encryption and decryption with users' keys.
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKM } from '../../../core/pkcs11.js';
import type { Mechanism } from '../cryptoki.js';
import type { Handle, Token } from '../token.js';
import { DECRYPTION_FAILURES, decryptWith, encryptWith } from './cipher.js';
import { undecryptable } from './undecryptable.js';

const BLOCK = 8;

export interface Des3Cipher {
  /** CKM_ number */
  readonly type: number;
  readonly iv?: Uint8Array | undefined;
}

function toMechanism({ type: mechanism, iv }: Des3Cipher): Mechanism {
  if (mechanism === CKM.DES3_ECB) return { mechanism };
  if (mechanism !== CKM.DES3_CBC && mechanism !== CKM.DES3_CBC_PAD) {
    throw new KeyspanError('HsmMechanismInvalid');
  }
  if (iv?.length !== BLOCK) throw new KeyspanError('HsmMechanismParamInvalid');
  return { mechanism, parameter: asBuffer(iv) };
}

/**
 * @throws KeyspanError HsmDataInvalid for a length that the mode does not allow,
 * HsmMechanismParamInvalid, HsmMechanismInvalid
 */
export function des3Encrypt(
  token: Token,
  key: Handle,
  cipher: Des3Cipher,
  data: Uint8Array,
): Buffer {
  const mechanism = toMechanism(cipher);
  const isPadded = cipher.type === CKM.DES3_CBC_PAD;
  if (!isPadded && data.length % BLOCK !== 0) throw undecryptable();
  // for empty output SoftHSM would leave the operation active in its session
  if (!isPadded && data.length === 0) return Buffer.alloc(0);
  return encryptWith(token, key, mechanism, data, BLOCK);
}

/**
 * The inverse of `des3Encrypt`.
 * @throws KeyspanError the errors of `des3Encrypt`, and HsmDataInvalid if the padding is wrong
 */
export function des3Decrypt(
  token: Token,
  key: Handle,
  cipher: Des3Cipher,
  data: Uint8Array,
): Buffer {
  const mechanism = toMechanism(cipher);
  const isPadded = cipher.type === CKM.DES3_CBC_PAD;
  if (data.length % BLOCK !== 0 || (isPadded && data.length === 0)) {
    throw undecryptable();
  }
  if (data.length === 0) return Buffer.alloc(0);
  return decryptWith(token, key, mechanism, data, DECRYPTION_FAILURES);
}
