// A daemon that restarts forgets the answers to some changes. Their repetition can then be refused
// because the first attempt has succeeded, as with "no such user" after a deletion.
import { KeyspanError } from '../../core/errors.js';
import { isHsmSessionAction } from '../../protocol/hsm/session.js';
import { isTransient } from '../retry.js';
import { ServiceError } from '../service-error.js';

/** The store remembers KMS's other changes, and a login may be repeated freely. */
export function isForgottenChange(action: string, token: string | undefined): boolean {
  if (token === undefined || action === 'UserLogin' || action === 'UserLogout') return false;
  return isHsmSessionAction(action) || action.endsWith('CustomKeyStore');
}

/** Whether a request may have taken effect, although it got this error. */
export const isAmbiguous = (code: string): boolean =>
  ['VaultTimeout', 'DependencyTimeoutException', 'KMSInternalException'].includes(code);

const MISTAKES = ['ValidationException', 'SerializationException'];

/** Returns the error for the repetition of a change that may have taken effect already. */
export function doubtRefusal(error: unknown): unknown {
  if (!(error instanceof ServiceError)) return error;
  if (isTransient(error.code) || MISTAKES.includes(error.code)) return error;
  const message =
    'the change may have been made. Its answer was lost, and its repetition was refused with ' +
    `${error.code}, which the first attempt may have caused. Look up the present state.`;
  return new KeyspanError('KeyspanOutcomeUnknown', message, { cause: error });
}
