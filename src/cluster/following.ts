import { deadlineIn } from '../core/deadline.js';
import type { ClusterId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import type { Channel } from '../hsm/supervision/channel.js';
import type { PartitionLeader } from './partitions/partition.js';
import { Member } from './records/member.js';
import { USERS } from './records/new-cluster.js';
import type { Secrets } from './records/secrets.js';
import type { UserChangeRequest } from './sessions/cluster-session.js';
import type { LoginsOptions } from './sessions/logins.js';
import type { UserTable } from './sessions/user-table.js';
import type { UserObjects, UserObjectsOptions } from './users/user-objects.js';

/**
 * What a cluster needs if it only follows the leader's (src/machines/DESIGN.md). It then repairs
 * nothing, and passes its sessions' changes on.
 */
export interface ClusterFollower {
  createObjects(options: UserObjectsOptions): UserObjects;
  changeTokens(cluster: ClusterId): PartitionLeader;
  changeUser(
    cluster: ClusterId,
    request: UserChangeRequest,
  ): Promise<PromiseSettledResult<unknown>[]>;
  /** Has the leader store that the HSMs have locked a user, if they have. It never rejects. */
  syncLock(cluster: ClusterId, username: string): Promise<void>;
  /** @throws KeyspanError VaultUnavailable if this machine may have missed a change */
  requireCurrent(): void;
}

export const bindFollower = (
  follower: ClusterFollower,
  cluster: ClusterId,
): Pick<LoginsOptions, 'changeUser' | 'syncLock'> => ({
  changeUser: (request) => follower.changeUser(cluster, request),
  syncLock: (username) => follower.syncLock(cluster, username),
});

/** Logs a follower in on an HSM that the leader has already brought up to date. */
export async function enterAsFollower(
  member: Member,
  channel: Channel,
  { id, secrets, users }: { id: ClusterId; secrets: Secrets; users: UserTable },
): Promise<void> {
  const user = {
    username: USERS.appliance,
    password: await secrets.getPassword(id, USERS.appliance),
    isRepeated: true,
  };
  member.appliance = await Member.login(channel, user, deadlineIn(LIMITS.request_timeout_ms));
  await users.reload([]);
}
