/**
 * An error response from the service. `code` is the API's error name (`InvalidCiphertextException`,
 * `AccessDeniedException`, ...); compare that, not the message. Failures that the client detects
 * itself (no connection, a deadline, a damaged file) are KeyspanErrors.
 */
export class ServiceError extends Error {
  override readonly name = 'ServiceError';
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.code = code;
  }
}

/** Parses the `{code, message}` of a response. */
export function readServiceError(value: unknown): ServiceError {
  const { code, message } = (value ?? {}) as { code?: unknown; message?: unknown };
  return new ServiceError(
    typeof code === 'string' ? code : 'InternalFailure',
    typeof message === 'string' ? message : '',
  );
}
