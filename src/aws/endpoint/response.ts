import { formatBase64 } from '../../core/bytes.js';
import { isInternal, isKeyspanError, KeyspanError, type ErrorCode } from '../../core/errors.js';
import type { Logger } from '../../core/system/log.js';
import { toJson } from '../../protocol/keyspan/client-frames.js';

/** The HTTP response to one AWS request. */
export interface AwsAnswer {
  readonly status: number;
  readonly body: string;
}

const STATUSES: Partial<Readonly<Record<ErrorCode, number>>> = {
  CloudHsmInternalFailureException: 500,
  DependencyTimeoutException: 503,
  KMSInternalException: 500,
  KeyUnavailableException: 500,
  InternalFailure: 500,
  RequestEntityTooLargeException: 413,
};

/**
 * Errors whose message field is spelled `Message`: CloudHSM's errors (CloudHSM V2 API), and AWS's
 * authorization error, which is raised before KMS sees the request.
 */
const CAPITAL_MESSAGE = /^(CloudHsm|AccessDeniedException$)/;

export const NO_RESULT: AwsAnswer = { status: 200, body: '' };

/** Encodes a result as JSON, with blobs in base64. */
export function resultAnswer(result: object): AwsAnswer {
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
  return { status: 200, body: isPlain ? JSON.stringify(fields) : toJson(result) };
}

/**
 * Encodes an error as AWS's JSON protocols do, with its code in `__type`. An empty message is
 * omitted.
 */
export function errorAnswer({ code, message }: Pick<KeyspanError, 'code' | 'message'>): AwsAnswer {
  const field = CAPITAL_MESSAGE.test(code) ? 'Message' : 'message';
  return {
    status: STATUSES[code] ?? 400,
    body: JSON.stringify({ __type: code, ...(message !== '' && { [field]: message }) }),
  };
}

/**
 * Returns the error that the caller sees. An internal error is replaced by one with the code
 * `fault`, and becomes its cause.
 */
export function publicError(error: unknown, fault: ErrorCode = 'InternalFailure'): KeyspanError {
  if (isKeyspanError(error) && !isInternal(error.code)) return error;
  return new KeyspanError(fault, 'The request could not be processed.', { cause: error });
}

/** Like `publicError`, but also logs internal errors. */
export function loggedError(error: unknown, log: Logger, requestId: string): KeyspanError {
  const answered = publicError(error);
  if (answered !== error) log.error({ err: error, requestId }, 'an AWS request failed');
  return answered;
}
