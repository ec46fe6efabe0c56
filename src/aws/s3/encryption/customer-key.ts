import { createHash } from 'node:crypto';
import { parseBase64 } from '../../../core/bytes.js';
import { invalidArgument, s3Error, type S3Error } from '../errors.js';
import type { S3Request } from '../request.js';
import { KEY_BYTES } from './secret-key.js';

export const SSE = 'x-amz-server-side-encryption';
const ENDINGS = ['algorithm', 'key', 'key-md5'];
export const CUSTOMER_KEY_HEADERS = ENDINGS.map((ending) => `${SSE}-customer-${ending}`);
export const SOURCE_KEY_HEADERS = ENDINGS.map(
  (ending) => `x-amz-copy-source-server-side-encryption-customer-${ending}`,
);

/** The key of SSE-C. It must never be stored, logged or quoted in an error. */
export interface CustomerKey {
  readonly bytes: Uint8Array;
  /** in base64 */
  readonly md5: string;
}

export const CUSTOMER_KEYS_MUST =
  'Requests specifying Server Side Encryption with Customer provided keys must';
const invalid = (message: string): S3Error => invalidArgument(SSE, message);

/**
 * Reads the headers of SSE-C. A read may omit the MD5, and a key of the wrong length is then simply
 * not the object's key.
 * @returns undefined if there are none
 */
export function readCustomerKey(
  { headers, caller }: S3Request,
  options: { readonly use: 'write' | 'read' | 'copy source'; readonly requiresTls: boolean },
): CustomerKey | undefined {
  const { use, requiresTls } = options;
  const names = use === 'copy source' ? SOURCE_KEY_HEADERS : CUSTOMER_KEY_HEADERS;
  const [algorithm, text, statedMd5] = names.map((name) => headers.get(name));
  if (algorithm === undefined && text === undefined && statedMd5 === undefined) return undefined;
  if (requiresTls && !caller.origin.isSecure) {
    throw invalid(`${CUSTOMER_KEYS_MUST} be made over a secure connection.`);
  }
  if (use !== 'copy source' && headers.has(SSE)) {
    throw invalid(
      'Server Side Encryption with Customer provided key is incompatible with the encryption ' +
        'method specified',
    );
  }
  if (algorithm === undefined) {
    throw invalid(`${CUSTOMER_KEYS_MUST} provide a valid encryption algorithm.`);
  }
  if (!text) throw invalid(`${CUSTOMER_KEYS_MUST} provide an appropriate secret key.`);
  if (algorithm !== 'AES256') {
    throw s3Error('InvalidEncryptionAlgorithmError', { ArgumentName: SSE });
  }
  if (use === 'write' && statedMd5 === undefined) {
    throw invalid(`${CUSTOMER_KEYS_MUST} provide the client calculated MD5 of the secret key.`);
  }
  const bytes = parseBase64(text);
  if (!bytes || (use === 'write' && bytes.length !== KEY_BYTES)) {
    throw invalid('The secret key was invalid for the specified algorithm.');
  }
  const md5 = createHash('md5').update(bytes).digest('base64');
  if (statedMd5 === undefined || statedMd5 === md5) return { bytes, md5 };
  throw invalid('The calculated MD5 hash of the key did not match the hash that was provided.');
}
