// The responses of AWS JSON 1.1, which the AWS endpoint and the client's `awsConfig` both write.
import { formatBase64 } from '../core/bytes.js';
import type { ErrorCode } from '../core/errors.js';
import { toJson } from './keyspan/client-frames.js';

export const JSON_CONTENT_TYPE = 'application/x-amz-json-1.1';

/** Blobs are written in base64. */
export function formatJsonResult(result: object): string {
  // a fast path for flat results: most blobs are top-level fields, and a replacer would be called
  // for every field
  const fields: Record<string, unknown> = {};
  let isPlain = true;
  // eslint-disable-next-line guard-for-in -- as fast as can be: answers are plain objects
  for (const name in result) {
    const value: unknown = (result as Record<string, unknown>)[name];
    const isBlob = value instanceof Uint8Array;
    fields[name] = isBlob ? formatBase64(value) : value;
    if (typeof value === 'object' && !isBlob) isPlain = false;
  }
  return isPlain ? JSON.stringify(fields) : toJson(result);
}

/**
 * Errors whose message field is spelled `Message`: CloudHSM's errors (CloudHSM V2 API), and AWS's
 * authorization error, which is raised before KMS sees the request.
 */
const CAPITAL_MESSAGE = /^(CloudHsm|AccessDeniedException$)/;

/** An empty message is omitted. */
export function formatJsonError({ code, message }: { code: string; message: string }): string {
  const field = CAPITAL_MESSAGE.test(code) ? 'Message' : 'message';
  return JSON.stringify({ __type: code, ...(message !== '' && { [field]: message }) });
}

const STATUSES: Partial<Readonly<Record<ErrorCode, number>>> = {
  CloudHsmInternalFailureException: 500,
  DependencyTimeoutException: 503,
  KMSInternalException: 500,
  KeyUnavailableException: 500,
  InternalFailure: 500,
  RequestEntityTooLargeException: 413,
  ServiceUnavailableException: 503,
};

export const findStatus = (code: string): number => STATUSES[code as ErrorCode] ?? 400;
