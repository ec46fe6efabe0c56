import { KeyspanError, type ErrorCode } from '../errors.js';
import { attachAwsMessage } from './aws-message.js';
import type { ErrorDetail } from './detail.js';

/** An error for which AWS's message is empty or vague. AWS's API never sends the reason. */
export class ExplainedError extends KeyspanError {
  readonly reason: string;

  constructor(code: ErrorCode, reason: string, message = '', detail?: ErrorDetail) {
    super(code, message, { detail });
    this.reason = reason;
  }
}

/** Lets AWS's APIs send another message than the error's own. By default, they send none. */
export function withAwsMessage<E extends KeyspanError>(error: E, awsMessage = ''): E {
  attachAwsMessage(error, awsMessage);
  return error;
}

/** The most precise text of an error, for the operator. */
export const explainError = (error: Error): string =>
  error instanceof ExplainedError ? error.reason : error.message;
