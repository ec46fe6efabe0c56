// What keeps a crypto-user from being deleted. The function is pure, as in `authority`.
import { isPrivate } from './key-authority.js';
import { isKey, type KeyRecord, type UserRecord } from './records.js';
import type { Refusal } from './refusal.js';

const count = (records: readonly KeyRecord[], noun: string): string =>
  `${records.length} ${noun}${records.length === 1 ? '' : 's'}`;

/**
 * CloudHSM refuses to delete the owner of a key. A later user of the same name would own it, and
 * would own a private certificate or data object too. Votes pass to nobody, so a key that needs
 * this user's could never be used again.
 * @param records those that the user owns, or that are shared with the user
 */
export function checkHoldings(
  username: string,
  records: readonly KeyRecord[],
  users: ReadonlyMap<string, UserRecord>,
): Refusal | undefined {
  const owned = records.filter(({ owner }) => owner === username);
  const keys = owned.filter(isKey);
  if (keys.length > 0) return refuseOwner(username, count(keys, 'key'));
  const objects = owned.filter((record) => record.object && isPrivate(record));
  if (objects.length > 0) return refuseOwner(username, count(objects, 'private object'));
  const needed = records.find((record) => needsEveryVote(record, users));
  if (!needed) return undefined;
  const message =
    `the quorum of the key ${needed.object?.reference} cannot be met without ${username}; ` +
    `its owner ${needed.owner} must first share it with another user, or delete it`;
  return { refuse: 'HsmRoleRefused', message };
}

const refuseOwner = (username: string, owned: string): Refusal => ({
  refuse: 'HsmRoleRefused',
  message: `${username} owns ${owned}, and cannot be deleted until it owns none`,
});

function needsEveryVote(
  { object, owner, sharedWith }: KeyRecord,
  users: ReadonlyMap<string, UserRecord>,
): boolean {
  const voters = [owner, ...sharedWith].filter((name) => users.get(name)?.role === 'crypto-user');
  return [object?.manage, object?.use].some((quorum = 0) => quorum > 0 && quorum === voters.length);
}
