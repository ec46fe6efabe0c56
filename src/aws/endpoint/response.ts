import { isInternal, isKeyspanError, KeyspanError, type ErrorCode } from '../../core/errors.js';
import type { ErrorDetail } from '../../core/errors/detail.js';

/** The HTTP response to one AWS request. */
export interface AwsAnswer {
  readonly status: number;
  /** names and values in turn, which node:http does not need to convert */
  readonly headers: string[];
  /** a stream is disposed of when it has been sent */
  readonly body: string | Uint8Array | (AsyncIterable<Uint8Array> & AsyncDisposable);
}

/** An error as its caller sees it. */
export interface Failure {
  readonly code: string;
  readonly message: string;
  readonly awsMessage?: string | undefined;
  readonly cause?: unknown;
  /** never sent */
  readonly detail?: ErrorDetail | undefined;
}

export const NO_BODY = new Uint8Array();

export function toAnswer(
  status: number,
  type: string,
  body: string | Uint8Array,
  requestId: string,
): AwsAnswer {
  const length = String(Buffer.byteLength(body));
  const headers = ['x-amzn-RequestId', requestId, 'content-type', type, 'content-length', length];
  return { status, headers, body };
}

/**
 * Returns the error that the caller sees. An internal error is replaced by one with the code
 * `fault`, and becomes its cause.
 */
export function publicError(error: unknown, fault: ErrorCode = 'InternalFailure'): KeyspanError {
  if (isKeyspanError(error) && !isInternal(error.code)) return error;
  return new KeyspanError(fault, 'The request could not be processed.', { cause: error });
}
