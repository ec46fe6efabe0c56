import { KeyspanError, isKeyspanError, hasDefaultMessage } from '../../core/errors.js';
import { unwrapError } from '../../core/errors/suppressed.js';
import { CKR } from '../../core/pkcs11.js';
import { P11Failure, fail } from '../failure.js';

export { P11Failure, fail };

/** The error of an injected fault, which reaches the application as it is. */
export class InjectedFailure extends P11Failure {}

/** The default mapping from HSM and cluster errors to PKCS #11 return values. */
const CODES: Readonly<Record<string, keyof typeof CKR>> = {
  HsmAttributeRefused: 'ATTRIBUTE_VALUE_INVALID',
  HsmBusy: 'DEVICE_MEMORY',
  HsmCredentialsRefused: 'PIN_INCORRECT',
  HsmDataInvalid: 'DATA_INVALID',
  HsmDeadlineExceeded: 'DEVICE_ERROR',
  HsmFull: 'FUNCTION_FAILED',
  HsmKeyNotFound: 'OBJECT_HANDLE_INVALID',
  HsmMechanismInvalid: 'MECHANISM_INVALID',
  HsmMechanismParamInvalid: 'MECHANISM_PARAM_INVALID',
  HsmMfaRequired: 'FUNCTION_REJECTED',
  HsmNotLoggedIn: 'USER_NOT_LOGGED_IN',
  HsmQuorumRefused: 'ACTION_PROHIBITED',
  HsmQuorumRequired: 'ACTION_PROHIBITED',
  HsmRoleRefused: 'ACTION_PROHIBITED',
  HsmUsageRefused: 'KEY_FUNCTION_NOT_PERMITTED',
  HsmUserLocked: 'PIN_LOCKED',
  HsmUserNotFound: 'PIN_INCORRECT',
  HsmWritesLimited: 'FUNCTION_FAILED',
  VaultBusy: 'DEVICE_MEMORY',
  // the only HSM that had the key is gone
  VaultKeyMissing: 'DEVICE_REMOVED',
  VaultNotDurable: 'DEVICE_ERROR',
  VaultTimeout: 'DEVICE_ERROR',
  VaultUnavailable: 'DEVICE_REMOVED',
};

/**
 * Maps an error to a PKCS #11 return value, or undefined for an internal error.
 * @param overrides more specific return values for this operation
 */
export function returnValue(
  thrown: unknown,
  overrides: Readonly<Record<string, keyof typeof CKR>> = {},
): number | undefined {
  const error = unwrapError(thrown);
  if (error instanceof P11Failure) return error.rv;
  if (!isKeyspanError(error)) return undefined;
  const name = overrides[error.code] ?? CODES[error.code] ?? 'DEVICE_ERROR';
  return CKR[name];
}

/** The errors that follow when a login ends, because its handles and operations end with it. */
const AFTER_LOGOUT: ReadonlySet<number | undefined> = new Set([
  CKR.KEY_HANDLE_INVALID,
  CKR.OBJECT_HANDLE_INVALID,
  CKR.OPERATION_NOT_INITIALIZED,
  CKR.UNWRAPPING_KEY_HANDLE_INVALID,
  CKR.USER_NOT_LOGGED_IN,
  CKR.WRAPPING_KEY_HANDLE_INVALID,
]);

export const loginEnded = (): P11Failure =>
  fail(
    'USER_NOT_LOGGED_IN',
    'the login has ended, as it does when its PIN or user changes; log in again',
  );

/** Replaces an error that results from a lost login with its cause. */
export const blameLostLogin = (error: unknown): unknown =>
  AFTER_LOGOUT.has(returnValue(error)) && !(error instanceof InjectedFailure)
    ? loginEnded()
    : error;

/**
 * Like `blameLostLogin`, for a call during which the login ended. It finds the HSM with its session
 * keys or streams out of reach.
 */
export function blameEndedLogin(error: unknown): unknown {
  const isOutOfReach = returnValue(error) === CKR.DEVICE_REMOVED;
  return isOutOfReach && !(error instanceof InjectedFailure) ? loginEnded() : blameLostLogin(error);
}

/** Maps the errors of `work` to this operation's specific return values. */
export async function withReturnValues<T>(
  overrides: Readonly<Record<string, keyof typeof CKR>>,
  work: Promise<T>,
): Promise<T> {
  try {
    return await work;
  } catch (error) {
    if (!(error instanceof KeyspanError)) throw error;
    const name = overrides[error.code];
    if (name === undefined) throw error;
    // an error's default message says less than the specific return value
    throw fail(name, hasDefaultMessage(error) ? undefined : error.message);
  }
}
