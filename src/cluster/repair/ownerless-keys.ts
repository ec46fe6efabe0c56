import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { OwnerlessKey } from '../../protocol/keyspan/repair-actions.js';
import type { ServedState } from '../keys/cluster-state.js';
import type { Member } from '../records/member.js';
import { queryAllHsms } from '../sessions/hsm-queries.js';
import type { UserReader } from '../sessions/user-reader.js';

/**
 * Lists the first live keys whose owner is a crypto-user on no HSM. A home of an earlier release
 * may have such keys.
 */
export async function findOwnerlessKeys(
  { members, ledger }: Pick<ServedState, 'members' | 'ledger'>,
  users: Pick<UserReader, 'missedBy'>,
): Promise<OwnerlessKey[]> {
  const active = members().filter(({ channel }) => channel);
  const suspects = (await Promise.all(active.map(listSuspects))).flat();
  if (suspects.length === 0) return [];
  const answers = await queryAllHsms(active, 'user-list', {}).catch(() => []);
  const isGone = (owner: string): boolean => {
    const isOwner = answers.some(({ result }) =>
      result.users.some(({ username, role }) => username === owner && role === 'crypto-user'),
    );
    // an HSM that has missed a change to the user cannot tell
    const missedBy = users.missedBy(owner);
    return !isOwner && answers.some(({ member }) => !missedBy.includes(member.id));
  };
  const distinct = new Map(suspects.map((suspect) => [suspect.id, suspect]));
  return [...distinct.values()]
    .filter(({ id, owner }) => ledger.get(id)?.state === 'live' && isGone(owner))
    .slice(0, LIMITS.check_keys_listed_max)
    .map(({ id, reference, label, owner }) => ({ key: id, reference, label, owner }));
}

/** Lists the keys whose owner one HSM lacks. The rest of the check reports an HSM that fails. */
async function listSuspects(member: Member) {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  const answer = await member
    .ask('token-check', { listsOwnerless: true }, deadline)
    .catch(() => undefined);
  return answer?.ownerless ?? [];
}
