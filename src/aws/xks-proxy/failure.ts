import { isKeyspanError, type ErrorCode } from '../../core/errors.js';
import { unwrapError } from '../../core/errors/suppressed.js';
import { readUnavailableCause, UNAVAILABLE_MESSAGES } from '../../core/errors/unavailable.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import type { XksErrorName } from '../../protocol/xks/errors.js';

/** An error as the XKS proxy API reports it. */
export class XksRefusal extends Error {
  override readonly name = 'XksRefusal';
  readonly errorName: XksErrorName;

  constructor(errorName: XksErrorName, message: string, options?: { cause?: unknown }) {
    super(message, options);
    this.errorName = errorName;
  }

  /**
   * The message, reduced to what a response may contain: fewer than 512 printable ASCII characters.
   */
  get publicMessage(): string {
    return this.message.replaceAll(/[^ -~]/g, '?').slice(0, XKS_BOUNDS.message_chars);
  }
}

const BLOCKED = 'The crypto-user of this path cannot log in to the HSMs.';
const SLOW = 'No HSM answered in time.';
const BUSY = 'The HSMs have too many requests.';
const GONE = 'The HSMs have no such key.';

/** Maps HSM errors to the XKS errors that KMS sees. Any other error becomes InternalException. */
const XKS_ERROR_BY_CODE: Partial<Readonly<Record<ErrorCode, readonly [XksErrorName, string]>>> = {
  HsmBusy: ['ThrottlingException', BUSY],
  VaultBusy: ['ThrottlingException', BUSY],
  HsmCredentialsRefused: ['InvalidStateException', BLOCKED],
  HsmMfaRequired: ['InvalidStateException', BLOCKED],
  HsmMtlsRequired: [
    'InvalidStateException',
    'The cluster enforces mutual TLS, which this proxy does not use.',
  ],
  HsmUserLocked: ['InvalidStateException', BLOCKED],
  HsmDataInvalid: [
    'InvalidCiphertextException',
    'The ciphertext, its additional data or its tag is invalid or belongs to another key.',
  ],
  HsmDeadlineExceeded: ['DependencyTimeoutException', SLOW],
  KeyspanDeadlineExceeded: ['DependencyTimeoutException', SLOW],
  VaultTimeout: ['DependencyTimeoutException', SLOW],
  HsmKeyNotFound: ['KeyNotFoundException', GONE],
  VaultKeyMissing: ['KeyNotFoundException', GONE],
  HsmQuorumRefused: [
    'InvalidKeyUsageException',
    'Each use of this key needs the approval of several users.',
  ],
  HsmUsageRefused: [
    'InvalidKeyUsageException',
    "The key's encrypt and decrypt attributes do not allow this operation.",
  ],
  ThrottlingException: ['ThrottlingException', BUSY],
  VaultUnavailable: ['InternalException', 'No HSM is active.'],
  KeyspanConnection: ['InternalException', 'No HSM is active.'],
};

/** Converts any error to an XKS error. */
export function toXksRefusal(thrown: unknown): XksRefusal {
  const error = unwrapError(thrown);
  if (error instanceof XksRefusal) return error;
  const cause = isKeyspanError(error) ? readUnavailableCause(error.detail) : undefined;
  if (cause)
    return new XksRefusal('InternalException', UNAVAILABLE_MESSAGES[cause], { cause: error });
  const [name, publicMessage] = (isKeyspanError(error)
    ? XKS_ERROR_BY_CODE[error.code]
    : undefined) ?? ['InternalException', 'The request could not be processed.'];
  return new XksRefusal(name, publicMessage, { cause: error });
}
