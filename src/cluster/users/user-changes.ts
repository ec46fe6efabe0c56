import { randomUUID } from 'node:crypto';
import { KeyspanError, isErrorCode, isKeyspanError, type ErrorCode } from '../../core/errors.js';
import type { HsmFields } from '../../protocol/hsm/frames.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { ignoreLogout } from '../sessions/failures.js';
import type { Approval } from '../../protocol/hsm/user-schemas.js';

/** A session that changes users. */
export type UserSession = Pick<ClusterSession, 'runOnEach' | 'setPassword' | 'username'>;

/**
 * Creates a user on each active HSM, like CloudHSM's client. It is not an error that some HSMs
 * already have the user, so repeating the command completes a partial change.
 * @throws KeyspanError the HSMs' error if they all agree; KeyspanRefused with the number of
 * failures; VaultUnavailable if no HSM is active
 */
export async function createUser(
  session: UserSession,
  user: HsmFields<'user-create'>,
): Promise<void> {
  const fields = { ...user, passwordId: randomUUID() };
  const creates = user.username.toLowerCase();
  const outcomes = await session.runOnEach('user-create', fields, { creates });
  checkOutcomes('User create', outcomes, 'HsmAlreadyExists');
  await deleteUnusedTokens(session, user.approval, outcomes);
}

/** Deletes a user on each active HSM. Failures are handled as in `createUser`. */
export async function deleteUser(
  session: UserSession,
  user: HsmFields<'user-delete'>,
): Promise<void> {
  const outcomes = await session.runOnEach('user-delete', user);
  checkOutcomes('User delete', outcomes, 'HsmUserNotFound');
  await deleteUnusedTokens(session, user.approval, outcomes);
}

/**
 * Changes a password and unlocks the user on each active HSM. Failures are handled as in
 * `createUser`.
 */
export async function changePassword(
  session: UserSession,
  user: HsmFields<'user-change-password'>,
): Promise<void> {
  const outcomes = await session.runOnEach('user-change-password', {
    ...user,
    passwordId: randomUUID(),
  });
  const isOwn = user.username.toLowerCase() === session.username;
  // even after a partial failure, because some HSMs have the new password
  if (isOwn && outcomes.some(isDone)) session.setPassword(user.password);
  checkOutcomes('User change-password', outcomes, 'HsmUserNotFound');
  await deleteUnusedTokens(session, user.approval, outcomes);
}

/**
 * Deletes an approval's tokens on HSMs that did not need the change, because they would block the
 * next approval.
 */
export async function deleteUnusedTokens(
  session: Pick<UserSession, 'runOnEach'>,
  approval: Approval | undefined,
  outcomes: readonly PromiseSettledResult<unknown>[],
): Promise<void> {
  if (!approval || outcomes.every(isDone)) return;
  const fields = { scope: 'user', among: approval.data } as const;
  await session.runOnEach('token-delete', fields).catch(ignoreLogout);
}

export const isDone = ({ status }: PromiseSettledResult<unknown>): boolean =>
  status === 'fulfilled';

/**
 * Throws if a change failed.
 * @param idle the error code returned by HSMs that already have the change
 */
export function checkOutcomes(
  what: string,
  outcomes: readonly PromiseSettledResult<unknown>[],
  idle?: ErrorCode,
): void {
  const failures = outcomes.flatMap((one) =>
    one.status === 'rejected' ? [one.reason as unknown] : [],
  );
  const [first] = failures;
  if (outcomes.length === 0) throw new KeyspanError('VaultUnavailable');
  if (first === undefined) return;
  const codes = new Set(failures.map(getErrorCode));
  if (failures.length === outcomes.length && codes.size === 1) throw first;
  const real = failures.filter((failure) => getErrorCode(failure) !== idle);
  if (real.length === 0) return;
  const message = `${what} failed on ${real.length} of ${outcomes.length} connections`;
  throw new KeyspanError('KeyspanRefused', message, { cause: real[0] });
}

const getErrorCode = (failure: unknown): ErrorCode =>
  isKeyspanError(failure) && isErrorCode(failure.code) ? failure.code : 'InternalFailure';
