/**
 * If some work fails, and so does its clean-up by `using`, JavaScript throws a SuppressedError that
 * has neither a code nor a useful message. Whatever turns an error into an answer calls this first.
 * @returns the work's own error
 */
export function unwrapError(error: unknown): unknown {
  return error instanceof SuppressedError ? unwrapError(error.suppressed) : error;
}
