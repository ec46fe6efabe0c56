import { KeyspanError } from '../../core/errors.js';

const shorten = (action: string): string => action.slice(0, 128);

/** @param hint what Keyspan has instead, as a sentence */
export const describeMissingAction = (action: string, hint?: string): string =>
  `Keyspan does not emulate the action ${shorten(action)}.${hint ? ` ${hint}` : ''}`;

export function missingAction(action: string, hint?: string): KeyspanError {
  // a target such as Service_2020.Action names the action last
  const [, name] = /^(?:\w+\.)*(\w+)/.exec(shorten(action)) ?? [];
  const detail = { kind: 'not-emulated', action: name } as const;
  const message = describeMissingAction(action, hint);
  return new KeyspanError('UnknownOperationException', message, { detail });
}
