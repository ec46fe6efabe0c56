import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../../../core/bytes.js';
import type { ErrorCode } from '../../../core/errors.js';
import { MODULUS_BYTES } from '../../../core/vault.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { parseCiphertext, type EncryptionContext } from '../formats/ciphertext.js';
import type { RecordCache } from '../cache/record-cache.js';
import type { KmsRequest } from '../requests/request.js';

/**
 * Whether a blob was converted to text and back. An intact blob contains 60 random bytes, which in
 * practice are never valid UTF-8.
 */
export const wasConvertedToText = (blob: Uint8Array): boolean => isUtf8(blob);

const BASE64 = /^[A-Za-z0-9+/_-]+={0,2}\s*$/;
const HEX = /^(?:[0-9a-f]{2})+\s*$/i;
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
  records: Pick<RecordCache, 'findFreeId' | 'findKeyAccount' | 'key' | 'material'>,
): string | undefined {
  const { blob, context, keyId: givenKey, algorithm } = getDecryptionInput(request);
  if (!blob) return undefined;
  const ciphertext = parseCiphertext(blob, records);
  const account = ciphertext && records.findKeyAccount(ciphertext.keyId);
  const key = account && records.key(account, request.caller.region, ciphertext.keyId);
  if (code === 'InvalidCiphertextException') {
    if (!ciphertext) {
      const isRsa = algorithm?.startsWith('RSA');
      return (
        diagnoseEncoding(asBuffer(blob)) ?? (isRsa ? diagnoseRsa(blob, givenKey) : UNKNOWN_FORMAT)
      );
    }
    if (wasConvertedToText(blob))
      return 'the ciphertext is damaged: its bytes were converted to text';
    const material = key && records.material(key, ciphertext.materialId);
    if (material && !material.hsmKey) return 'its version of the key was deleted or given up';
    const names = context && context.size > 0 ? [...context.keys()].join(', ') : 'none';
    return `wrong encryption context (given: ${names}), or a damaged ciphertext`;
  }
  if (!ciphertext) return undefined;
  if (code === 'IncorrectKeyException')
    return `the ciphertext belongs to the key ${ciphertext.keyId}`;
  if (code !== 'AccessDeniedException') return undefined;
  return key ? undefined : `the ciphertext refers to an unknown key: ${ciphertext.keyId}`;
}

interface DecryptionInput {
  readonly blob?: Uint8Array | undefined;
  readonly context?: EncryptionContext | undefined;
  readonly keyId?: string | undefined;
  readonly algorithm?: string | undefined;
}

/** What a request decrypts, and how. */
function getDecryptionInput({ action, params }: KmsRequest): DecryptionInput {
  if (action === 'Decrypt') {
    const given = params as KmsParams<'Decrypt'>;
    return {
      blob: given.CiphertextBlob,
      context: given.EncryptionContext,
      keyId: given.KeyId,
      algorithm: given.EncryptionAlgorithm,
    };
  }
  if (action !== 'ReEncrypt') return {};
  const given = params as KmsParams<'ReEncrypt'>;
  return {
    blob: given.CiphertextBlob,
    context: given.SourceEncryptionContext,
    keyId: given.SourceKeyId,
    algorithm: given.SourceEncryptionAlgorithm,
  };
}

function diagnoseEncoding(blob: Buffer): string | undefined {
  const text = blob.toString('latin1');
  if (text.startsWith(FILE)) {
    return 'this is a file from `keyspan encrypt`: use `keyspan decrypt`';
  }
  if (HEX.test(text)) return 'this is hexadecimal text: decode it first';
  return BASE64.test(text) ? 'this is base64 text: decode it first' : undefined;
}

/** An RSA ciphertext is plain OAEP, so only its length can be checked. */
function diagnoseRsa({ length }: Uint8Array, keyId: string | undefined): string {
  if (keyId === undefined) return 'an RSA ciphertext does not name its key, so the request must';
  if (!Object.values<number>(MODULUS_BYTES).includes(length)) {
    return `an RSA ciphertext is as long as the key's modulus, but this one has ${length} bytes`;
  }
  return (
    'the ciphertext is damaged, or was made with another public key or padding ' +
    "(OAEP and MGF1 must both use the algorithm's hash)"
  );
}
