import { inspect } from 'node:util';
import type { ErrorDetail } from '../core/errors/detail.js';

/**
 * An error response from the service. `code` is the error's name, such as `AccessDeniedException`.
 * Failures in the client, such as a lost connection, are `KeyspanError`s instead.
 */
export class ServiceError extends Error {
  override readonly name = 'ServiceError';
  readonly code: string;
  /**
   * the request's id in the audit log; absent if the service refused before it assigned one. It is
   * not enumerable, so errors with the same code and message are equal
   */
  declare readonly requestId?: string;
  /**
   * only on the operator socket
   * @internal
   */
  declare readonly detail?: ErrorDetail;

  constructor(code: string, message: string, requestId?: string) {
    super(message);
    this.code = code;
    if (requestId === undefined) return;
    const property = { value: requestId, configurable: true, writable: true };
    Object.defineProperty(this, 'requestId', property);
  }
}

/** Adds the request's id to what `JSON.stringify` writes. */
function toJSON(this: ServiceError): object {
  const { requestId } = this;
  return { ...(this as object), ...(requestId !== undefined && { requestId }) };
}

/** Adds the request's id to what `console.log` prints, by returning a copy that lists it. */
function toInspected(this: ServiceError): Error {
  const { requestId, stack } = this;
  if (requestId === undefined) return this;
  return Object.create(Object.getPrototypeOf(this) as object, {
    ...Object.getOwnPropertyDescriptors(this),
    // newer versions of Node.js have a getter here, which works only on the original
    stack: { value: stack },
    requestId: { value: requestId, enumerable: true },
    [inspect.custom]: { value: undefined },
  }) as Error;
}

// as methods of the class, these would become part of its type, and typed fakes would lack them
Object.defineProperties(ServiceError.prototype, {
  toJSON: { value: toJSON, configurable: true, writable: true },
  [inspect.custom]: { value: toInspected, configurable: true, writable: true },
});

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
  const { code, message } = (value ?? {}) as { code?: unknown; message?: unknown };
  return new ServiceError(
    typeof code === 'string' ? code : 'InternalFailure',
    typeof message === 'string' ? message : '',
    requestId,
  );
}
