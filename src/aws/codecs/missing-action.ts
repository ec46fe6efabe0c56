import { KeyspanError } from '../../core/errors.js';

/** @param hint what Keyspan has instead, as a sentence */
export const describeMissingAction = (action: string, hint?: string): string =>
  `Keyspan does not emulate the action ${action.slice(0, 128)}.${hint ? ` ${hint}` : ''}`;

export const missingAction = (action: string, hint?: string): KeyspanError =>
  new KeyspanError('UnknownOperationException', describeMissingAction(action, hint));

/** Whether an error's message says that AWS has something that Keyspan lacks. */
export const tellsOfMissingAction = (message: string): boolean =>
  /^Keyspan(?: does not emulate the action|'s S3 does not support) /.test(message);

/** Reads the action from a message of `describeMissingAction`. */
export const findMissingAction = (message: string): string | undefined =>
  /^Keyspan does not emulate the action (?:\w+\.)*(\w+)\./.exec(message)?.[1];
