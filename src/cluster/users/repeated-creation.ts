// Repeating `user create` completes it on the HSMs that missed it. An HSM that already has the user
// keeps its password, and no list shows passwords, so another one would go unnoticed.
import { KeyspanError } from '../../core/errors.js';
import type { CliUser } from '../../protocol/hsm/session-results.js';
import { queryAllHsms } from '../sessions/hsm-queries.js';
import { hasPassword, type UsersCluster } from './cluster-users.js';

/**
 * Refuses a creation that would make the HSMs seem to agree on a user with two passwords. The test
 * is a login, so that guesses count towards the user's lock. It leaves out a copy with a lock, a
 * second factor or another role: `user list` goes on showing those as inconsistent.
 * @throws KeyspanError HsmAlreadyExists
 */
export async function requireSamePassword(
  { members, users }: UsersCluster,
  { username: given, role, password }: CliUser & { readonly password: string },
): Promise<void> {
  const username = given.toLowerCase();
  const missedBy = users?.missedBy(username) ?? [];
  const copies = (await queryAllHsms(members, 'user-list', {})).map((answer) => ({
    ...answer,
    user: answer.result.users.find((one) => one.username === username),
  }));
  if (missedBy.length === 0 && copies.every(({ user }) => user)) return;
  for (const { member, channel, user } of copies) {
    if (user?.role !== role || user.locked || user.mfa) continue;
    if (await hasPassword(channel, { username, password })) continue;
    const message =
      `${username} already exists on ${member.id}, with another password. Use that one, or ` +
      "change the user's password first. This attempt counts as a failed login.";
    throw new KeyspanError('HsmAlreadyExists', message);
  }
}
