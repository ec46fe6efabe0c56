import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../../../core/bytes.js';
import type { ErrorCode } from '../../../core/errors.js';
import { MODULUS_BYTES } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import {
  hasCiphertextMagic,
  parseCiphertext,
  type EncryptionContext,
} from '../formats/ciphertext.js';
import { listEncodedInBlob } from '../../../core/text/encoded-bytes.js';
import type { RecordCache } from '../cache/record-cache.js';
import type { KmsRequest } from '../requests/request.js';
import { locateOwnKey } from './region-diagnosis.js';

/**
 * Whether one of Keyspan's blobs was converted to text and back. An intact blob contains 60 random
 * bytes, which in practice are never valid UTF-8.
 */
export const wasConvertedToText = (blob: Uint8Array): boolean =>
  hasCiphertextMagic(blob) && isUtf8(blob);

/** the first bytes of files from `keyspan encrypt` */
const FILE = 'KEYSPANENV';
const UNKNOWN_FORMAT =
  'this is not a complete Keyspan ciphertext: it is from another system, truncated or damaged';

/**
 * Diagnoses why a ciphertext could not be decrypted, as far as possible. AWS returns no message, so
 * the result goes into the audit record. It includes the names in the encryption context, but not
 * the values.
 */
export function ciphertextFault(
  code: ErrorCode,
  request: KmsRequest,
  records: RecordCache,
): string | undefined {
  const { blob, context, algorithm } = getDecryptionInput(request);
  if (!blob) return undefined;
  const ciphertext = parseCiphertext(blob, records);
  const account = ciphertext && records.findKeyAccount(ciphertext.keyId);
  const key = account && records.key(account, request.caller.region, ciphertext.keyId);
  if (code === 'InvalidCiphertextException') {
    if (wasConvertedToText(blob)) {
      return 'the ciphertext is damaged: its bytes were converted to text';
    }
    if (!ciphertext) {
      const isRsa = algorithm?.startsWith('RSA') === true;
      const encoding = diagnoseEncoding(blob, isRsa ? hasModulusLength : isCiphertext);
      return encoding ?? (isRsa ? diagnoseRsa(blob) : diagnoseForeign(blob, request));
    }
    const material = key && records.material(key, ciphertext.materialId);
    if (material && !material.hsmKey) return 'its version of the key was deleted or given up';
    const names = context && context.size > 0 ? [...context.keys()].join(', ') : 'none';
    return `wrong encryption context (given: ${names}), or a damaged ciphertext`;
  }
  if (!ciphertext) return undefined;
  const belongs = `the ciphertext belongs to the key ${ciphertext.keyId}`;
  // only the denial says where that key is, because it may be another account's
  if (code === 'AccessDeniedException') return key ? undefined : belongs;
  if (code !== 'IncorrectKeyException' && code !== 'NotFoundException') return undefined;
  const place = locateOwnKey(records, request.caller, ciphertext.keyId);
  if (place !== undefined) return `${belongs}, which is in ${place}`;
  return code === 'IncorrectKeyException' ? belongs : undefined;
}

interface DecryptionInput {
  readonly blob?: Uint8Array | undefined;
  readonly context?: EncryptionContext | undefined;
  readonly algorithm?: string | undefined;
}

/** What a request decrypts, and how. */
function getDecryptionInput({ action, params }: KmsRequest): DecryptionInput {
  if (action === 'Decrypt') {
    const given = params as KmsParams<'Decrypt'>;
    return {
      blob: given.CiphertextBlob,
      context: given.EncryptionContext,
      algorithm: given.EncryptionAlgorithm,
    };
  }
  if (action !== 'ReEncrypt') return {};
  const given = params as KmsParams<'ReEncrypt'>;
  return {
    blob: given.CiphertextBlob,
    context: given.SourceEncryptionContext,
    algorithm: given.SourceEncryptionAlgorithm,
  };
}

const isCiphertext = (bytes: Uint8Array): boolean => parseCiphertext(bytes) !== undefined;

const hasModulusLength = ({ length }: Uint8Array): boolean =>
  Object.values<number>(MODULUS_BYTES).includes(length);

/** @param isPlausible whether decoded bytes have the form of a ciphertext */
function diagnoseEncoding(
  blob: Uint8Array,
  isPlausible: (bytes: Uint8Array) => boolean,
): string | undefined {
  if (asBuffer(blob).toString('latin1', 0, FILE.length) === FILE) {
    return 'this is a file from `keyspan encrypt`: use `keyspan decrypt`';
  }
  const decoded = listEncodedInBlob(blob).find(({ bytes }) => isPlausible(bytes));
  return decoded && `this is ${decoded.encoding} text: decode it first`;
}

/** For a blob that is no symmetric ciphertext, although the request treats it as one. */
function diagnoseForeign(blob: Uint8Array, { action }: KmsRequest): string {
  if (!hasModulusLength(blob)) return UNKNOWN_FORMAT;
  const side = action === 'ReEncrypt' ? 'Source' : '';
  return (
    'this has the length of an RSA ciphertext, for which the request must name ' +
    `${side}KeyId and ${side}EncryptionAlgorithm. If it is not one, it is from another system, ` +
    'truncated or damaged'
  );
}

/** An RSA ciphertext is plain OAEP, so only its length can be checked. */
function diagnoseRsa(blob: Uint8Array): string {
  if (!hasModulusLength(blob)) {
    const { length } = blob;
    return `an RSA ciphertext is as long as the key's modulus, but this one has ${length} bytes`;
  }
  return (
    'the ciphertext is damaged, or was made with another public key or padding ' +
    "(OAEP and MGF1 must both use the algorithm's hash)"
  );
}
