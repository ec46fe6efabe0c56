// Single-part AES encryption and decryption with users' keys, in all modes of PKCS #11.
import { asBuffer } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { CKM } from '../../../core/pkcs11.js';
import { PARAMS, type Mechanism } from '../cryptoki.js';
import { checkGcmData, GCM_IV_BYTES } from '../mechanism.js';
import type { Handle, Token } from '../token.js';
import { DECRYPTION_FAILURES, decryptWith, encryptWith } from './cipher.js';
import { undecryptable } from './undecryptable.js';

const BLOCK = 16;
/** enough for the padding of AES-CBC-PAD and the tag of AES-GCM */
const PADDING_MAX_BYTES = 2 * BLOCK;
const EMPTY = Buffer.alloc(0);

/** An AES mechanism with its parameter. */
export interface AesCipher {
  /** CKM_ number */
  readonly type: number;
  readonly iv?: Uint8Array | undefined;
  readonly counterBits?: number | undefined;
  readonly aad?: Uint8Array | undefined;
  readonly tagBits?: number | undefined;
}

const invalidParameter = (): KeyspanError => new KeyspanError('HsmMechanismParamInvalid');

function requireIv({ iv }: AesCipher): Buffer {
  if (iv?.length !== BLOCK) throw invalidParameter();
  return asBuffer(iv);
}

/** CK_AES_CTR_PARAMS in this machine's byte order. */
function ctrParameter(cipher: AesCipher): Buffer {
  const { counterBits = 0 } = cipher;
  if (counterBits < 1 || counterBits > 128) throw invalidParameter();
  const count = Buffer.alloc(8);
  count.writeBigUInt64LE(BigInt(counterBits));
  return Buffer.concat([count, requireIv(cipher)]);
}

function gcmParameter({ iv, aad, tagBits = 128 }: AesCipher): Mechanism['parameter'] {
  const isTag = tagBits >= 32 && tagBits <= 128 && tagBits % 8 === 0;
  if (!iv || iv.length === 0 || !isTag) throw invalidParameter();
  const ivBits = iv.length * 8;
  const given = aad ? asBuffer(aad) : EMPTY;
  checkGcmData(given);
  const parameter = { type: PARAMS.GCM, iv: asBuffer(iv), ivBits, aad: given, tagBits };
  return parameter;
}

function toMechanism(cipher: AesCipher): Mechanism {
  const mechanism = cipher.type;
  switch (mechanism) {
    case CKM.AES_ECB:
      return { mechanism };
    case CKM.AES_CBC:
    case CKM.AES_CBC_PAD:
      return { mechanism, parameter: requireIv(cipher) };
    case CKM.AES_CTR:
      return { mechanism, parameter: ctrParameter(cipher) };
    case CKM.AES_GCM:
      return { mechanism, parameter: gcmParameter(cipher) };
    default:
      throw new KeyspanError('HsmMechanismInvalid');
  }
}

/** @throws KeyspanError HsmDataInvalid when the counter would repeat */
function checkCounter({ type, counterBits = 128 }: AesCipher, data: Uint8Array): void {
  const blocks = Math.ceil(data.length / BLOCK);
  if (type !== CKM.AES_CTR || counterBits >= 32 || blocks <= 2 ** counterBits) return;
  throw new KeyspanError('HsmDataInvalid', 'the data has more blocks than the counter can count');
}

const isBlockAligned = (data: Uint8Array): boolean => data.length % BLOCK === 0;

/**
 * Encrypts. With CKM_CLOUDHSM_AES_GCM the token generates the IV, which precedes the ciphertext.
 * @throws KeyspanError HsmDataInvalid for a length that the mode does not allow, or more blocks
 * than the counter can count; HsmMechanismParamInvalid, HsmMechanismInvalid
 */
export function aesEncrypt(token: Token, key: Handle, cipher: AesCipher, data: Uint8Array): Buffer {
  if (cipher.type === CKM.CLOUDHSM_AES_GCM) {
    const iv = token.iv();
    return Buffer.concat([iv, aesEncrypt(token, key, { ...cipher, type: CKM.AES_GCM, iv }, data)]);
  }
  const mechanism = toMechanism(cipher);
  const isUnpadded = cipher.type === CKM.AES_ECB || cipher.type === CKM.AES_CBC;
  if (isUnpadded && !isBlockAligned(data)) throw undecryptable();
  // applications pass an all-zero IV to have the HSM generate one, so it must never be used as the
  // IV itself
  const isGcm = cipher.type === CKM.AES_GCM;
  if (isGcm && cipher.iv?.every((byte) => byte === 0)) throw invalidParameter();
  checkCounter(cipher, data);
  // for empty output SoftHSM would leave the operation active in its session
  const hasOverhead = isGcm || cipher.type === CKM.AES_CBC_PAD;
  if (data.length === 0 && !hasOverhead) return EMPTY;
  return encryptWith(token, key, mechanism, data, PADDING_MAX_BYTES);
}

/**
 * The inverse of `aesEncrypt`.
 * @throws KeyspanError the errors of `aesEncrypt`, and HsmDataInvalid if the padding or the tag is
 * wrong
 */
export function aesDecrypt(token: Token, key: Handle, cipher: AesCipher, data: Uint8Array): Buffer {
  if (cipher.type === CKM.CLOUDHSM_AES_GCM) {
    if (data.length <= GCM_IV_BYTES) throw undecryptable();
    const [iv, rest] = [data.subarray(0, GCM_IV_BYTES), data.subarray(GCM_IV_BYTES)];
    return aesDecrypt(token, key, { ...cipher, type: CKM.AES_GCM, iv }, rest);
  }
  const mechanism = toMechanism(cipher);
  const { tagBits = 128 } = cipher;
  const isCtr = cipher.type === CKM.AES_CTR;
  const isGcm = cipher.type === CKM.AES_GCM;
  if (!isCtr && !isGcm && !isBlockAligned(data)) throw undecryptable();
  checkCounter(cipher, data);
  if (isGcm && data.length < tagBits / 8) throw undecryptable();
  if (data.length === 0) {
    if (cipher.type === CKM.AES_CBC_PAD) throw undecryptable();
    return EMPTY;
  }
  return decryptWith(token, key, mechanism, data, DECRYPTION_FAILURES);
}
