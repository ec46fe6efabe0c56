import { KeyspanError, type ErrorCode } from '../errors.js';
import { describeTimeout } from '../limits/timeouts.js';

interface Timeout {
  /** such as "the daemon did not respond" */
  readonly what: string;
  readonly limitMs: number;
  readonly cause?: unknown;
}

/** The error for a limit that has ended something, and that KEYSPAN_TIMEOUT_FACTOR raises. */
export function timedOut(code: ErrorCode, { what, limitMs, ...options }: Timeout): KeyspanError {
  const message = describeTimeout(what, limitMs);
  return new KeyspanError(code, message, { ...options, detail: { kind: 'timeout' } });
}
