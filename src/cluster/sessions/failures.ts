import { isKeyspanError, type ErrorCode } from '../../core/errors.js';

/** Errors, sorted from inconclusive to decisive. */
const ORDER: readonly (readonly ErrorCode[])[] = [
  ['VaultUnavailable'],
  ['KeyspanConnection', 'HsmDeadlineExceeded'],
  ['HsmBusy', 'HsmPhase'],
  ['HsmDeviceError', 'HsmKeyUnproven'],
  ['HsmNotLoggedIn'],
  ['HsmKeyNotFound'],
];
const FIRST_REFUSAL = 4;

function rankFailure(failure: unknown): number {
  if (failure === undefined) return -1;
  const weight = isKeyspanError(failure)
    ? ORDER.findIndex((codes) => codes.includes(failure.code))
    : 0;
  // all other errors are refusals
  return weight < 0 ? ORDER.length : weight;
}

/** Whether an HSM deliberately refused the request, as opposed to failing. */
export const isRefusal = (failure: unknown): boolean => rankFailure(failure) >= FIRST_REFUSAL;

/**
 * Selects the more decisive of two errors, so that a lost connection does not hide another HSM's
 * refusal. The later one wins a tie.
 */
export const moreDecisive = (one: unknown, later: unknown): unknown =>
  rankFailure(later) >= rankFailure(one) ? later : one;

/** The most decisive error of several HSMs, or undefined. */
export const mostDecisive = (outcomes: readonly PromiseSettledResult<unknown>[]): unknown =>
  outcomes
    .flatMap((outcome) => (outcome.status === 'rejected' ? [outcome.reason as unknown] : []))
    .reduce(moreDecisive, undefined);

/** Whether no HSM has responded. */
export const isUnanswered = (failure: unknown): boolean =>
  failure === undefined || isKeyspanError(failure, 'KeyspanConnection');

/** Whether an HSM failed only because it already had the change. */
export const isAlreadyDone = (outcome: PromiseSettledResult<unknown>): boolean =>
  outcome.status === 'rejected' &&
  (isKeyspanError(outcome.reason, 'HsmAlreadyExists') ||
    isKeyspanError(outcome.reason, 'HsmUserNotFound'));

/** For cleaning up what a logout removes anyway. Rethrows any other error. */
export function ignoreLogout(error: unknown): void {
  if (!isKeyspanError(error, 'HsmNotLoggedIn')) throw error;
}
