// `VaultUnavailable` has many causes besides the one in its default message, "no HSM is active".
import { isKeyspanError, KeyspanError, type ErrorCode } from '../errors.js';
import type { ErrorDetail, UnavailableCause } from './detail.js';

/** Every endpoint may send these, so they name no path, address or user. */
export const UNAVAILABLE_MESSAGES: Readonly<Record<UnavailableCause, string>> = {
  'disk-full': 'The disk is full, so nothing new can be stored.',
  'disk-error': 'The disk refused a write or a read. It may be failing, or a quota may be used up.',
  'home-changed': "Keyspan's home was deleted, replaced or renamed while it was running.",
  'store-failed': "Keyspan's store could not read or write its data.",
  'store-unreachable': "Keyspan's store does not respond. Try again later.",
  'too-large':
    "The change is too large for Keyspan's store. " +
    'If the key has replicas, shorten their policies or tags.',
  'hsm-failed': 'An HSM is active, but its token has failed.',
  'hsm-slow': 'The active HSMs are too busy to store the key. Try again later.',
  'connection-lost': 'The connection to an HSM was lost during the request. Try again.',
  'login-refused': 'The active HSMs do not accept the login of the HSM user.',
  'user-outdated': 'The active HSMs have missed a change to this HSM user.',
  'key-not-on-active-hsm': 'No active HSM has the key.',
  'token-lost': "No HSM has the token's label and PINs.",
  'writes-limited': 'The cluster takes no new keys while its HSM type changes.',
  'cluster-changed': 'The cluster changed during the request. Try again.',
  'last-hsm-leaving': "The cluster's last HSM is being deleted.",
  'cluster-gone': 'The cluster no longer exists.',
  'key-store-disconnected': 'The key store is not connected.',
  'cut-off': 'This machine is cut off from the installation. Try another one.',
  'no-leader': 'The leader cannot be reached, so the request had no effect. Try again later.',
  'leader-lost': 'The leader was lost during the request, which may or may not have taken effect.',
  unexpected: 'The cluster could not complete the request.',
};

const CAUSE_BY_CODE: Partial<Record<ErrorCode, UnavailableCause>> = {
  HsmBadRecord: 'hsm-failed',
  HsmBusy: 'hsm-slow',
  HsmCredentialsRefused: 'login-refused',
  HsmDeadlineExceeded: 'hsm-slow',
  HsmDeviceError: 'hsm-failed',
  HsmEpochStale: 'cluster-changed',
  HsmKeyUnproven: 'hsm-failed',
  HsmMfaRequired: 'login-refused',
  HsmNotLoggedIn: 'login-refused',
  HsmPhase: 'cluster-changed',
  HsmUserLocked: 'login-refused',
  HsmWritesLimited: 'writes-limited',
  KeyspanDeadlineExceeded: 'hsm-slow',
  KeyspanUnavailable: 'no-leader',
  StoreClosed: 'store-unreachable',
  StoreConflict: 'cluster-changed',
  StoreCorrupt: 'store-failed',
  StoreFailed: 'store-failed',
  StoreFenced: 'leader-lost',
  StoreOutcomeUnknown: 'store-unreachable',
  StoreSessionLost: 'store-unreachable',
  StoreTooLarge: 'too-large',
  StoreUnavailable: 'store-unreachable',
};

export const toUnavailableDetail = (cause: UnavailableCause): ErrorDetail => ({
  kind: 'unavailable',
  cause,
});

/**
 * Builds a `VaultUnavailable` error.
 * @param cause undefined if no HSM is active
 * @param original the error behind it, for the log
 */
export function unavailableError(
  cause: UnavailableCause | undefined,
  original?: unknown,
): KeyspanError {
  const message = cause && UNAVAILABLE_MESSAGES[cause];
  const detail = cause && toUnavailableDetail(cause);
  return new KeyspanError('VaultUnavailable', message, { cause: original, detail });
}

/** Reads the cause in a detail. A cause that only a newer release knows counts as unexpected. */
export function readUnavailableCause(
  detail: ErrorDetail | undefined,
): UnavailableCause | undefined {
  if (detail?.kind !== 'unavailable') return undefined;
  return Object.hasOwn(UNAVAILABLE_MESSAGES, detail.cause) ? detail.cause : 'unexpected';
}

/**
 * Classifies a failure of an HSM or the store.
 * @returns undefined if it means that no HSM is active
 */
export function classifyFailure(failure: unknown): UnavailableCause | undefined {
  if (!isKeyspanError(failure)) return 'unexpected';
  const known = readUnavailableCause(failure.detail);
  if (known) return known;
  // a session adds a cause to a lost connection if it has an HSM left
  if (failure.code === 'KeyspanConnection' || failure.code === 'VaultUnavailable') return undefined;
  return CAUSE_BY_CODE[failure.code] ?? 'unexpected';
}
