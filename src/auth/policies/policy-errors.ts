// The errors of a malformed policy. Each has AWS's message, and a reason that says where to look.
import { KeyspanError } from '../../core/errors.js';
import { ExplainedError } from '../../core/errors/explained-error.js';
import type { Condition } from './condition.js';
import type { Statement } from './statement.js';

/** A fault in a statement whose number is not known yet. */
export class StatementError extends KeyspanError {
  /** the rest of a message about the statement */
  readonly what: string;
  /** the wrong value, as the policy has it */
  readonly value: unknown;
  /** the message of AWS's API, if it is another one */
  readonly apiMessage: string | undefined;

  constructor(what: string, value?: unknown, apiMessage?: string) {
    super('MalformedPolicyDocumentException', `A statement ${what}.`);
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
  const place = `Statement ${at + 1}`;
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

export const invalidField = (field: string, value: unknown, apiMessage?: string): KeyspanError =>
  new StatementError(`has an invalid ${field}`, value, apiMessage);

export const INVALID_PRINCIPALS =
  'Policy contains a statement with one or more invalid principals.';

export const invalidPrincipal = (value: unknown): KeyspanError =>
  invalidField('Principal', value, INVALID_PRINCIPALS);
