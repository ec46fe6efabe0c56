// The errors of a malformed policy. Each has AWS's message, and a reason that says where to look.
import { KeyspanError, type ErrorCode } from '../../core/errors.js';
import { attachAwsMessage } from '../../core/errors/aws-message.js';
import { ExplainedError, withAwsMessage } from '../../core/errors/explained-error.js';
import type { Condition } from './condition.js';
import type { PolicyKind, Statement } from './statement.js';

/** A fault in a statement whose number is not known yet. */
export class StatementError extends KeyspanError {
  /** the rest of a message about the statement */
  readonly what: string;
  /** the wrong value, as the policy has it */
  readonly value: unknown;
  /** the message of AWS's API, if it is another one */
  readonly apiMessage: string | undefined;

  constructor(
    what: string,
    value?: unknown,
    apiMessage?: string,
    code: ErrorCode = 'MalformedPolicyDocumentException',
  ) {
    super(code, `A statement ${what}.`);
    this.what = what;
    this.value = value;
    this.apiMessage = apiMessage;
  }
}

const QUOTED_CHARS_MAX = 200;

/** Reasons reach test logs, and an object or a list may hold a condition's secret values. */
const isQuotable = (value: unknown): boolean =>
  value === null || (value !== undefined && typeof value !== 'object');

function quote(value: unknown): string {
  const json = JSON.stringify(value);
  return json.length > QUOTED_CHARS_MAX ? `${json.slice(0, QUOTED_CHARS_MAX)}…` : json;
}

/**
 * Gives an error a reason that names the statement and the value. AWS's message stays as it is.
 * @param at the statement's index
 */
export function inStatement(at: number, error: KeyspanError): KeyspanError {
  const placed = addPlace(`Statement ${at + 1}`, error);
  attachAwsMessage(placed, error.awsMessage);
  return placed;
}

function addPlace(place: string, error: KeyspanError): KeyspanError {
  if (!(error instanceof StatementError)) {
    return new ExplainedError(error.code, `${place}: ${error.message}`, error.message);
  }
  const { code, what, value, apiMessage } = error;
  const ownMessage = `${place} ${what}.`;
  const reason = isQuotable(value) ? `${place} ${what}: ${quote(value)}.` : ownMessage;
  const message = apiMessage ?? ownMessage;
  return reason === message ? malformed(message) : new ExplainedError(code, reason, message);
}

export function invalidValue(
  { sid }: Statement,
  number: number,
  { operator, name }: Condition,
  format: string,
): KeyspanError {
  return malformed(
    `The condition operator ${operator} has an invalid value. In statement ${number}` +
      `${sid ? ` (${sid})` : ''}, ${name} needs ${format}.`,
  );
}

export const describeUnknownField = (name: string): string =>
  `The policy has an unknown field: ${name}.`;

export const malformed = (message: string): KeyspanError =>
  new KeyspanError('MalformedPolicyDocumentException', message);

/** KMS says less about some faults of a policy than the other services, and by default nothing. */
export const withKmsMessage = (kind: PolicyKind, error: KeyspanError, message = ''): KeyspanError =>
  kind === 'key' ? withAwsMessage(error, message) : error;

const ROLE_WITHOUT_SESSION = /^arn:[^:]+:sts::\d{12}:assumed-role\/[^/]+\/?$/;

/** The error for a principal of the type AWS that names no account or identity. */
export function unreadablePrincipal(kind: PolicyKind, name: string): KeyspanError {
  const what = "has a principal that is not an account's id or the whole ARN of an identity";
  if (kind === 'key' && ROLE_WITHOUT_SESSION.test(name)) {
    const message = 'An ARN in the specified key policy is invalid.';
    return new StatementError(what, name, message, 'InvalidArnException');
  }
  const message =
    kind === 'trust' ? `Invalid principal in policy: "AWS":"${name}"` : INVALID_PRINCIPALS;
  return new StatementError(what, name, message);
}

export const invalidField = (field: string, value: unknown, apiMessage?: string): KeyspanError =>
  new StatementError(`has an invalid ${field}`, value, apiMessage);

export const INVALID_PRINCIPALS =
  'Policy contains a statement with one or more invalid principals.';

export const invalidPrincipal = (value: unknown): KeyspanError =>
  invalidField('Principal', value, INVALID_PRINCIPALS);
