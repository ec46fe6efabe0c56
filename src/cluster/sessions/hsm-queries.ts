import { isDeepStrictEqual } from 'node:util';
import { deadlineIn, within } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Channel } from '../supervision/channel.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import { waitForAnyHsm } from './wait-for-hsm.js';
import type { Member } from '../records/member.js';
import { mostDecisive } from './failures.js';

export type QueriedMember = Pick<Member, 'id' | 'channel' | 'epoch'> &
  Partial<Pick<Member, 'supervisor'>>;

/** An HSM's response. */
export interface Answer<T> {
  readonly member: QueriedMember;
  readonly channel: Channel;
  readonly result: T;
}

/**
 * Runs an operation that needs no login on every active HSM. Failures are ignored as long as one
 * HSM succeeds. If no HSM is active, it waits for one that is starting.
 * @throws KeyspanError an HSM's error if all fail, or VaultUnavailable if none is active
 */
export async function queryAllHsms<Op extends HsmOperation>(
  members: readonly QueriedMember[],
  operation: Op,
  fields: HsmFields<Op>,
): Promise<readonly Answer<HsmResults[Op]>[]> {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  await waitForAnyHsm(() => members, deadline);
  const requests = members.flatMap((member) => {
    const { channel } = member;
    if (!channel) return [];
    const answer = channel.request({ operation, fields, deadline });
    return answer.then((result) => ({ member, channel, result }));
  });
  const outcomes = await Promise.allSettled(requests);
  const answers = outcomes.flatMap((outcome) =>
    outcome.status === 'fulfilled' ? outcome.value : [],
  );
  if (answers.length > 0) return answers;
  throw mostDecisive(outcomes) ?? new KeyspanError('VaultUnavailable');
}

/** Makes the changes to a cluster's users and policies, one at a time. */
export interface ChangeTurns {
  betweenChanges<T>(work: () => Promise<T>): Promise<T>;
}

/**
 * Like `queryAllHsms`, for users and policies. If the HSMs disagree, a change may be under way, so
 * it asks again between two changes. If that fails or takes too long, the first answers stand.
 */
export async function compareAllHsms<Op extends 'user-list' | 'quorum-values' | 'mtls-policy'>(
  members: readonly QueriedMember[],
  operation: Op,
  changes: ChangeTurns | undefined,
): Promise<readonly Answer<HsmResults[Op]>[]> {
  const query = (): Promise<readonly Answer<HsmResults[Op]>[]> =>
    queryAllHsms(members, operation, {} as HsmFields<Op>);
  const answers = await query();
  const isAgreed = answers.every(({ result }) => isDeepStrictEqual(result, answers[0]?.result));
  if (isAgreed || !changes) return answers;
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  return await within(changes.betweenChanges(query), deadline, operation).catch(() => answers);
}

/** Returns the value if all are equal, and `inconsistent` otherwise. */
export function commonValue<T extends string | number>(values: readonly T[]): T | 'inconsistent' {
  const [first] = values;
  return first !== undefined && values.every((value) => value === first) ? first : 'inconsistent';
}
