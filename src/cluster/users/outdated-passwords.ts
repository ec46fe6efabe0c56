// An old copy of the store lacks the passwords that were set after it. Showing the earlier ones
// would lead commands and programs to lock those users.
import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Member } from '../records/member.js';
import { USERS } from '../records/new-cluster.js';
import type { RunningCluster } from '../running-cluster.js';

const SHOWN_USERS = [USERS.admin, USERS.cryptoUser];

/** Lists the users of `keyspan credentials` whose password every answering HSM has replaced. */
export async function listOutdatedPasswords(cluster: RunningCluster): Promise<string[]> {
  if (!cluster.isStoreBehind) return [];
  const active = cluster.members.filter(({ channel }) => channel);
  const outcomes = await Promise.allSettled(active.map((member) => listUnchanged(cluster, member)));
  const answers = outcomes.filter((outcome) => outcome.status === 'fulfilled');
  if (answers.length === 0) return [];
  const unchanged = answers.flatMap(({ value }) => value);
  return SHOWN_USERS.filter((name) => !unchanged.includes(name));
}

async function listUnchanged({ users }: RunningCluster, member: Member): Promise<string[]> {
  const earlier = (await users.expectedOn(member.id))?.sealed;
  if (!earlier) return SHOWN_USERS;
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  const { kept, deleted } = await member.ask('users-compare', { earlier }, deadline);
  const same = kept.filter(({ password }) => password !== 'changed');
  // a damaged token may have lost a user whom a repair brings back
  return [...same.map(({ username }) => username), ...deleted];
}
