import { KeyspanError, type ErrorCode } from '../errors.js';
import type { ErrorDetail } from './detail.js';

/** An error for which AWS's message is empty or vague. Only the audit record has the reason. */
export class ExplainedError extends KeyspanError {
  readonly reason: string;

  constructor(code: ErrorCode, reason: string, message = '', detail?: ErrorDetail) {
    super(code, message, { detail });
    this.reason = reason;
  }
}
