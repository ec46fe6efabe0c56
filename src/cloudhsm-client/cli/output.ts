import { findDetail } from '../../core/errors/released-wording.js';
import { describeError, print } from '../../terminal/output.js';

/** The result of a command: its output data, or a failure message. */
export type Answer = { readonly data: unknown } | { readonly failure: string };

/** CloudHSM CLI's wording for the error codes whose Keyspan message differs. */
const MESSAGES: Readonly<Record<string, string>> = {
  HsmCredentialsRefused: 'Incorrect authentication credentials',
  HsmUserLocked: 'User is locked out. An admin must change its password to unlock it',
  HsmNotLoggedIn: 'You are not logged in, or the login has ended',
  VaultUnavailable: 'No HSM of the cluster is active',
  VaultNotDurable:
    'Cannot perform the requested key operation as the key must be available on at least 2 HSMs. ' +
    'Either increase the number of HSMs in the cluster, or disable the key availability check.',
  HsmMtlsRequired: 'HSM is disconnected',
  HsmKeyNotFound: 'Key not found',
};

/** The message for any thrown value. */
export function getErrorMessage(error: unknown): string {
  const { code, message } = describeError(error).error;
  if (findDetail(error)?.kind === 'unavailable') return message;
  return MESSAGES[code] ?? message;
}

/**
 * Prints a result in the format of CloudHSM's CLI.
 * @returns the exit code
 */
export function printAnswer(answer: Answer): 0 | 1 {
  const failed = 'failure' in answer;
  const document = failed
    ? { error_code: 1, data: answer.failure }
    : { error_code: 0, data: answer.data };
  print(JSON.stringify(document, null, 2));
  return failed ? 1 : 0;
}
