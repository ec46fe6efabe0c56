import type { ErrorCode } from '../core/errors.js';
import { TRANSIENT } from '../core/errors/retryable.js';
import { isChange, isHsmSessionAction } from '../protocol/hsm/session.js';

/** Whether a request with this error should be retried. */
export const isTransient = (code: string): boolean => TRANSIENT.includes(code as ErrorCode);

/** Whether the error of a response says that a retry cannot help, whatever its code. */
export const forbidsRetry = (error: unknown): boolean =>
  (error as { retryable?: unknown } | null)?.retryable === false;

/** Whether an error means that the credentials of a connection are no longer valid. */
export const areCredentialsRejected = (code: string): boolean =>
  code === 'ExpiredTokenException' || code === 'UnrecognizedClientException';

/** Read-only actions, which can be repeated safely. */
const READ_ONLY = /^(?:Describe|List|Get|Generate|Encrypt|Decrypt|ReEncrypt|Sign|Verify|Derive)/;
const CONNECTION = new Set(['Subscribe', 'Unsubscribe']);

/**
 * Whether a request needs an idempotency token so that it can be resent through another ENI.
 * Unknown actions are assumed to be mutating.
 */
export const needsToken = (action: string): boolean =>
  !READ_ONLY.test(action) &&
  !CONNECTION.has(action) &&
  !(isHsmSessionAction(action) && !isChange(action));
