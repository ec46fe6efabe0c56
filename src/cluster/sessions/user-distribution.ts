// Sends the stored table of users to HSMs.
import { deadlineIn } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { expectedState, type Change, type Table } from './stored-users.js';
import type { Member } from '../records/member.js';

type Applied = HsmResults['users-apply'];

/**
 * Sends a change to all reachable HSMs. The others get it before they become active
 * (`UserTable.bringUpToDate`).
 */
export async function distributeUsers(
  cluster: Pick<ClusterState, 'members' | 'crash' | 'log'>,
  table: Table,
  change: Change,
): Promise<Applied[]> {
  const { members, log } = cluster;
  const { stamp } = table;
  const give = async (member: Member): Promise<Applied[]> => {
    const isMade = change.having.includes(member.id);
    try {
      return [await applyUsers(member, isMade ? { stamp } : table, stamp, log)];
    } catch (error) {
      log.warn({ err: error, hsm: member.id }, 'an HSM did not apply changed users');
      // it must not handle requests with outdated users, so restart it, which brings it up to date
      if (!isMade && member.isReachable) cluster.crash(member);
      return [];
    }
  };
  // this includes an HSM that has joined since the table was written
  const targets = members().filter(
    ({ id, isReachable }) => isReachable && expectedState(table, id).stamp === stamp,
  );
  const answers = await Promise.all(targets.map(give));
  return answers.flat();
}

/** @param below the users are applied only if the token's watermark is lower than this */
export async function applyUsers(
  member: Member,
  { stamp, sealed }: Pick<Table, 'stamp'> & Partial<Table>,
  below: number,
  log: Logger,
): Promise<Applied> {
  const deadline = deadlineIn(LIMITS.request_timeout_ms);
  const fields = { stamp, below, ...(sealed && { sealed }) };
  const { isTaken, changes } = await member.ask('users-apply', fields, deadline);
  if (isTaken) log.info({ hsm: member.id, changes }, 'an HSM received the current users');
  return { isTaken, changes };
}
