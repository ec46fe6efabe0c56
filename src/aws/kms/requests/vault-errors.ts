import { AssertionError } from '../../../core/assert.js';
import {
  ERRORS,
  isInternal,
  isKeyspanError,
  KeyspanError,
  type ErrorCode,
} from '../../../core/errors.js';
import type { ErrorDetail } from '../../../core/errors/detail.js';
import {
  readUnavailableCause,
  toUnavailableDetail,
  UNAVAILABLE_MESSAGES,
} from '../../../core/errors/unavailable.js';

/** The request in which an internal error occurred. */
export interface ErrorContext {
  /** see `ActionRules.decrypts` */
  readonly decrypts?: true | undefined;
  /** the ARN of the key, if one was found */
  readonly resource?: string | undefined;
}

const INTERNAL = 'The request could not be completed. Try again.';
export const THROTTLED =
  'You have exceeded the rate at which you may call KMS. Reduce the frequency of your calls.';

/** AWS returns no message for an invalid ciphertext. */
export const invalidCiphertext = (cause?: unknown): KeyspanError =>
  new KeyspanError('InvalidCiphertextException', '', { cause });

interface Description {
  readonly message: string;
  readonly detail: ErrorDetail;
}

export const NO_ACTIVE_HSM: Description = {
  message: 'No HSM is active. Try again later.',
  detail: { kind: 'unusable-key', scope: 'cluster' },
};

/** The message and the detail for a single key that does not work. */
export const blameKey = (arn: string | undefined): Description => ({
  message: `${arn ?? 'The key'} is unavailable.`,
  detail: { kind: 'unusable-key', scope: 'key', arn },
});

/**
 * Translates errors from vaults and the store to KMS API errors. AWS errors pass through unchanged,
 * and so do assertion errors, which the endpoint must see.
 */
export function toKmsError(error: unknown, place: ErrorContext): KeyspanError | AssertionError {
  if (error instanceof AssertionError) return error;
  if (!isKeyspanError(error)) {
    return new KeyspanError('KMSInternalException', INTERNAL, { cause: error });
  }
  if (!isInternal(error.code)) return error;
  const { code, message, detail } = translate(error, place);
  return new KeyspanError(code, message, { cause: error, detail });
}

function translate(
  error: KeyspanError,
  { decrypts, resource }: ErrorContext,
): { code: ErrorCode; message?: string; detail?: ErrorDetail } {
  switch (error.code) {
    case 'VaultUnavailable':
      return { code: 'KeyUnavailableException', ...(describeCause(error) ?? NO_ACTIVE_HSM) };
    case 'VaultKeyMissing':
      return { code: 'KMSInvalidStateException', ...blameKey(resource) };
    case 'VaultTimeout':
    case 'KeyspanDeadlineExceeded':
      return { code: 'DependencyTimeoutException', detail: { kind: 'timeout' } };
    case 'VaultBusy':
      return { code: 'ThrottlingException', message: THROTTLED };
    case 'VaultDataInvalid':
      return decrypts
        ? { code: 'InvalidCiphertextException', message: '' }
        : { code: 'KMSInternalException', message: INTERNAL };
    case 'VaultUnsupported':
      return {
        code: 'UnsupportedOperationException',
        message: 'The HSMs that hold the key do not support this operation.',
      };
    case 'HsmPartMissing':
      return { code: 'KMSInternalException', message: error.message };
    case 'StoreFull':
      return { code: 'KMSInternalException', message: ERRORS.StoreFull };
    case 'StoreTooLarge':
      return {
        code: 'KMSInternalException',
        message: UNAVAILABLE_MESSAGES['too-large'],
        detail: toUnavailableDetail('too-large'),
      };
    case 'VaultNotDurable':
      return {
        code: 'KMSInternalException',
        message: 'The key could not be stored on enough HSMs.',
        detail: { kind: 'too-few-hsms' },
      };
    default:
      return { code: 'KMSInternalException', message: INTERNAL, ...describeCause(error) };
  }
}

function describeCause({ detail }: KeyspanError): Description | undefined {
  const cause = readUnavailableCause(detail);
  return cause && { message: UNAVAILABLE_MESSAGES[cause], detail: toUnavailableDetail(cause) };
}

/** The reason that the operator gets if a key could not be stored. */
export const explainMissingCopies = ({ cause }: KeyspanError): string | undefined =>
  isKeyspanError(cause, 'VaultNotDurable')
    ? 'a new key must be stored on two HSMs, and only one has taken it: check whether one is down'
    : undefined;
