// Which errors deserve another attempt. It depends on what would be different the next time.
import { isKeyspanError, type ErrorCode } from '../errors.js';
import type { ErrorDetail } from './detail.js';
import { readUnavailableCause } from './unavailable.js';

export const hasCode =
  (...codes: readonly ErrorCode[]) =>
  (error: unknown): boolean =>
    isKeyspanError(error) && codes.includes(error.code);

/** A client's request may succeed a moment later. */
export const TRANSIENT: readonly ErrorCode[] = [
  'DependencyTimeoutException',
  'KeyUnavailableException',
  'KMSInternalException',
  'ThrottlingException',
  // data plane errors
  'HsmBusy',
  'VaultBusy',
  'VaultTimeout',
  'VaultUnavailable',
];

export const isHsmFull = (detail: ErrorDetail | undefined): boolean =>
  detail?.kind === 'hsm-full' || detail?.kind === 'hsm-full-for-now';

/** A request has exceeded a limit that waiting does not lift, even if its code is transient. */
export function isPermanentLimit(error: unknown): boolean {
  if (!isKeyspanError(error)) return false;
  return error.detail?.kind === 'hsm-full' || readUnavailableCause(error.detail) === 'too-large';
}

const HSM_FAILED: readonly ErrorCode[] = [
  'KeyspanConnection',
  'HsmBusy',
  'HsmDeviceError',
  'HsmNotLoggedIn',
  'HsmPhase',
];

/** Another HSM may succeed. */
export const maySucceedElsewhere = hasCode(...HSM_FAILED, 'HsmKeyNotFound', 'HsmKeyUnproven');

/** A multi-part operation can start over on another HSM. */
export const isStreamLost = hasCode(...HSM_FAILED, 'VaultKeyMissing');

/** A login failed for a reason other than its password. */
export const isInconclusive = hasCode('KeyspanConnection', 'HsmBusy', 'HsmDeadlineExceeded');

/** Keys were not stored, because of other changes or too few HSMs. */
export const wasNotStored = hasCode('StoreConflict', 'VaultBusy', 'VaultNotDurable');

/** The leader may or may not have made a commit. */
export const isUncertain = hasCode('KeyspanConnection', 'StoreFenced', 'StoreOutcomeUnknown');
