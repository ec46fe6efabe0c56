import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { abortsOnGcmWithoutData, GCM_REFUSAL } from '../../core/pkcs11-libraries/gcm-probe.js';
import { CKM } from '../../core/pkcs11.js';
import { PARAMS, type Mechanism } from './cryptoki.js';

/** Keyspan's own AES-GCM uses a 12-byte IV and a 16-byte tag (NIST SP 800-38D). */
export const GCM_IV_BYTES = 12;
export const GCM_TAG_BYTES = 16;

export const AES_KEY_GEN: Mechanism = { mechanism: CKM.AES_KEY_GEN };
export const AES_CMAC: Mechanism = { mechanism: CKM.AES_CMAC };
/** AES key wrap with padding (RFC 5649) */
export const AES_KWP: Mechanism = { mechanism: CKM.AES_KEY_WRAP_PAD };
/** RSA without any padding (RFC 8017, RSADP) */
export const RSA_RAW: Mechanism = { mechanism: CKM.RSA_X_509 };
export const EC_KEY_PAIR_GEN: Mechanism = { mechanism: CKM.EC_KEY_PAIR_GEN };
export const RSA_KEY_PAIR_GEN: Mechanism = { mechanism: CKM.RSA_PKCS_KEY_PAIR_GEN };

const CKG_MGF1_SHA1 = 1;
const CKZ_DATA_SPECIFIED = 1;

const oaepSha1 = {
  type: PARAMS.RSA_OAEP,
  hashAlg: CKM.SHA_1,
  mgf: CKG_MGF1_SHA1,
  source: CKZ_DATA_SPECIFIED,
};
/** RSA-OAEP with SHA-1 and no label: the only OAEP that SoftHSM supports. */
export const RSA_OAEP_SHA1: Mechanism = { mechanism: CKM.RSA_PKCS_OAEP, parameter: oaepSha1 };

/** An empty buffer with a non-NULL address. */
const EMPTY_NON_NULL = Buffer.alloc(16).subarray(0, 0);

/**
 * Prepares data for the module. An empty Buffer would reach it as a NULL pointer, which SoftHSM
 * rejects, leaving the session blocked.
 */
export const nonNullBuffer = (bytes: Uint8Array): Buffer =>
  bytes.length === 0 ? EMPTY_NON_NULL : asBuffer(bytes);

/** @throws KeyspanError HsmMechanismParamInvalid if the call would end this process */
export function checkGcmData(aad: Uint8Array): void {
  if (aad.length > 0 || !abortsOnGcmWithoutData()) return;
  throw new KeyspanError('HsmMechanismParamInvalid', GCM_REFUSAL);
}

const NONE: Buffer = Buffer.alloc(0);
const gcmParameter = {
  type: PARAMS.GCM,
  iv: NONE,
  ivBits: GCM_IV_BYTES * 8,
  aad: NONE,
  tagBits: GCM_TAG_BYTES * 8,
};
const gcmMechanism: Mechanism = { mechanism: CKM.AES_GCM, parameter: gcmParameter };

/**
 * Returns the AES-GCM mechanism, valid only for the next call. All calls in a thread share one
 * object, because an HSM makes tens of thousands of them a second. The module copies the
 * parameters.
 */
export function aesGcm(iv: Buffer, aad: Buffer): Mechanism {
  checkGcmData(aad);
  gcmParameter.iv = iv;
  gcmParameter.aad = aad;
  return gcmMechanism;
}
