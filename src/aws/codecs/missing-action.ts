import { KeyspanError } from '../../core/errors.js';

/** @param hint what Keyspan has instead, as a sentence */
export const describeMissingAction = (action: string, hint?: string): string =>
  `Keyspan does not emulate the action ${action.slice(0, 128)}.${hint ? ` ${hint}` : ''}`;

export const missingAction = (action: string, hint?: string): KeyspanError =>
  new KeyspanError('UnknownOperationException', describeMissingAction(action, hint));
