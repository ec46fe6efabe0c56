import { decodeUtf8, parseBase64 } from '../../../core/bytes.js';
import { tryOr } from '../../../core/fallback.js';
import { invalidArgument, S3Error, unsupported } from '../errors.js';
import type { Bucket } from '../records/buckets.js';
import type { Encryption } from '../records/schemas.js';
import { readChoice, type ResponseHeaders, type S3Request } from '../request.js';
import { CUSTOMER_KEY_HEADERS, readCustomerKey, SSE, type CustomerKey } from './customer-key.js';

export const KMS_KEY_ID = `${SSE}-aws-kms-key-id`;
export const CONTEXT = `${SSE}-context`;
const BUCKET_KEY = `${SSE}-bucket-key-enabled`;
/** the headers that `chooseEncryption` reads */
export const ENCRYPTION_HEADERS = [SSE, KMS_KEY_ID, CONTEXT, BUCKET_KEY, ...CUSTOMER_KEY_HEADERS];

export const AWS_MANAGED_KEY = 'alias/aws/s3';
/** the pair that S3 adds to every encryption context */
export const ARN_CONTEXT_KEY = 'aws:s3:arn';

export interface KmsChoice {
  readonly type: 'SSE-KMS';
  readonly keyId: string;
  readonly context: readonly [string, string][];
  readonly bucketKey: boolean;
}

/** How a new object is to be encrypted. */
export type EncryptionChoice =
  | { readonly type: 'SSE-S3' }
  | KmsChoice
  | { readonly type: 'SSE-C'; readonly key: CustomerKey };

/** Decides from the request's headers, and else from the bucket's default. */
export function chooseEncryption(
  request: S3Request,
  { encryption: usual }: Bucket,
  { requiresTls }: { readonly requiresTls: boolean },
): EncryptionChoice {
  const { headers } = request;
  const key = readCustomerKey(request, { use: 'write', requiresTls });
  const given = headers.get(SSE);
  if (given === 'aws:kms:dsse') throw unsupported('DSSE-KMS (aws:kms:dsse)');
  if (given !== undefined && given !== 'AES256' && given !== 'aws:kms') {
    throw invalidArgument(SSE, 'The encryption method specified is not supported');
  }
  const bucketKey = readChoice(request, BUCKET_KEY, ['true', 'false']);
  const isKms = !key && (given ?? usual.algorithm) === 'aws:kms';
  if ((headers.has(KMS_KEY_ID) && given !== 'aws:kms') || (headers.has(CONTEXT) && !isKms)) {
    const message = `Server Side Encryption with AWS KMS managed key requires HTTP header ${SSE}`;
    throw invalidArgument(SSE, `${message} : aws:kms`);
  }
  if (!isKms) return key ? { type: 'SSE-C', key } : { type: 'SSE-S3' };
  requireKmsTransport(request, { requiresTls });
  return {
    type: 'SSE-KMS',
    keyId: (given ? headers.get(KMS_KEY_ID) : usual.keyId) || AWS_MANAGED_KEY,
    context: parseContext(headers.get(CONTEXT)),
    bucketKey: bucketKey === undefined ? usual.bucketKey : bucketKey === 'true',
  };
}

/** SSE-KMS needs Signature Version 4, and on AWS also TLS. */
export function requireKmsTransport(
  { caller }: S3Request,
  { requiresTls }: { readonly requiresTls: boolean },
): void {
  const requests = 'Requests specifying Server Side Encryption with AWS KMS managed keys';
  if (caller.signature?.version !== 4) {
    throw invalidArgument('Authorization', `${requests} require AWS Signature Version 4.`);
  }
  if (requiresTls && !caller.origin.isSecure) {
    throw invalidArgument(SSE, `${requests} must be made over a secure connection.`);
  }
}

function parseContext(header: string | undefined): [string, string][] {
  if (header === undefined) return [];
  const json = parseBase64(header) ?? new Uint8Array();
  const value: unknown = tryOr(() => JSON.parse(decodeUtf8(json)), undefined);
  const isObject = typeof value === 'object' && value !== null && !Array.isArray(value);
  const pairs = isObject ? Object.entries(value) : [];
  if (isObject && pairs.every(([, one]) => typeof one === 'string')) return pairs;
  throw new S3Error(
    'InvalidArgument',
    `The header '${CONTEXT}' shall be Base64-encoded UTF-8 string holding JSON which represents ` +
      'a string-string map',
    { details: { ArgumentName: CONTEXT, ArgumentValue: header } },
  );
}

/** The headers that tell a client how an object is encrypted. */
export function describeEncryption(encryption: Encryption, key?: CustomerKey): ResponseHeaders {
  switch (encryption.type) {
    case 'SSE-S3':
      return { [SSE]: 'AES256' };
    case 'SSE-KMS':
      return {
        [SSE]: 'aws:kms',
        [KMS_KEY_ID]: encryption.keyArn,
        [BUCKET_KEY]: encryption.wrapped && 'true',
      };
    case 'SSE-C':
      return { [`${SSE}-customer-algorithm`]: 'AES256', [`${SSE}-customer-key-MD5`]: key?.md5 };
  }
}
