import { KeyspanError, type ErrorCode } from '../errors.js';
import type { ErrorDetail } from './detail.js';

/** An error for which AWS's message is empty or vague. AWS's API never sends the reason. */
export class ExplainedError extends KeyspanError {
  readonly reason: string;

  constructor(code: ErrorCode, reason: string, message = '', detail?: ErrorDetail) {
    super(code, message, { detail });
    this.reason = reason;
  }
}

/** The most precise text of an error, for the operator. */
export const explainError = (error: Error): string =>
  error instanceof ExplainedError ? error.reason : error.message;
