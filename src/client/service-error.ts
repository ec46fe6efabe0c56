import { attachAwsMessage } from '../core/errors/aws-message.js';
import type { ErrorDetail } from '../core/errors/detail.js';
import { defineRequestId, setRequestId } from './calls/request-id.js';

/**
 * An error response from the service. `code` is the error's name, such as `AccessDeniedException`.
 * Failures in the client, such as a lost connection, are `KeyspanError`s instead.
 */
export class ServiceError extends Error {
  override readonly name = 'ServiceError';
  readonly code: string;
  /**
   * the request's id in the audit log; absent if the service refused before it assigned one. It is
   * not an own property, so errors with the same code and message are equal
   */
  declare readonly requestId?: string;
  /**
   * only on the operator socket
   * @internal
   */
  declare readonly detail?: ErrorDetail;
  /**
   * for `awsConfig`
   * @internal
   */
  declare readonly awsMessage?: string;

  constructor(code: string, message: string, requestId?: string) {
    super(message);
    this.code = code;
    if (requestId !== undefined) setRequestId(this, requestId);
  }
}

defineRequestId(ServiceError.prototype);

/**
 * A server's HTTP response in place of a WebSocket.
 * @internal
 */
export class UnexpectedResponse extends Error {
  readonly status: number;
  /** the error in its body, if there is one */
  readonly reason: ServiceError | undefined;
  /** the likely cause, if the body has no error */
  readonly advice: string | undefined;

  constructor(status: number, error: unknown, advice?: string) {
    const reason = error === undefined ? undefined : readServiceError(error);
    const why = reason?.message ?? advice;
    super(`responded with status ${status}${why === undefined ? '' : `: ${why}`}`);
    this.status = status;
    this.reason = reason;
    this.advice = advice;
  }

  /** whether a retry would get the same response */
  get isPermanent(): boolean {
    return this.status >= 400 && this.status < 500;
  }
}

/** Parses the `{code, message}` of a response. */
export function readServiceError(value: unknown, requestId?: string): ServiceError {
  const { code, message, awsMessage } = (value ?? {}) as Record<string, unknown>;
  const error = new ServiceError(
    typeof code === 'string' ? code : 'InternalFailure',
    typeof message === 'string' ? message : '',
    requestId,
  );
  attachAwsMessage(error, awsMessage);
  return error;
}
