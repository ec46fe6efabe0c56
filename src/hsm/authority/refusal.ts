import { hasPassed, type Deadline } from '../../core/deadline.js';
import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import type { ErrorDetail } from '../../core/errors/detail.js';

/** Why an operation is denied. Authorization checks return it, and `enforce` throws it. */
export interface Refusal {
  readonly refuse: ErrorCode;
  readonly message?: string;
  readonly detail?: ErrorDetail;
}

export const toError = ({ refuse, message, detail }: Refusal): KeyspanError =>
  new KeyspanError(refuse, message, { detail });

export function enforce(refusal: Refusal | undefined): void {
  if (refusal) throw toError(refusal);
}

/** Returns the result of a check, or throws if the result is a refusal. */
export function granted<T extends object>(decision: Refusal | T): T {
  if ('refuse' in decision) throw toError(decision);
  return decision;
}

/**
 * Called before work starts, because the caller stops waiting at the deadline.
 * @throws KeyspanError HsmDeadlineExceeded
 */
export function checkDeadline(deadline: Deadline): void {
  if (hasPassed(deadline)) throw new KeyspanError('HsmDeadlineExceeded');
}
