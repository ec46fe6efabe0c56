// Steps that change a key, or let its users approve.
import type { Item } from '../outputs.js';
import { needUsers, runAsAdmin } from './admins.js';
import { registerApprovalKey, runApproved, runAs, type Change } from './logins.js';
import { needsLookup } from './lookups.js';
import { Obstacle, type Plan, type PlannedUser } from './plan.js';
import { sh } from '../../../core/text/shell-words.js';

type Key = Item<'keys'>;

const select = (key: Key): string => sh`--filter key-reference=${key['key-reference']}`;

/** @throws Obstacle if the HSMs disagree on it */
function findManagementQuorum(key: Key): number {
  const value = key['key-info']?.['key-quorum-values']?.['manage-key-quorum-value'] ?? 0;
  if (typeof value === 'number') return value;
  throw new Obstacle(settleKey);
}

/** @returns the key's owner, and then the users with whom it is shared */
function listHolders(plan: Plan, { 'key-info': info }: Key): PlannedUser[] {
  const holders = info ? [...info['key-owners'], ...info['shared-users']] : [];
  return holders.flatMap(({ username }) => needUsers(plan).filter(({ name }) => name === username));
}

/** @returns the key's approvers, who may be fewer than wanted */
function registerHolders(plan: Plan, key: Key, wanted: number): PlannedUser[] {
  const holders = listHolders(plan, key);
  const listApprovers = (): PlannedUser[] => holders.filter(({ hasApprovalKey }) => hasApprovalKey);
  for (const user of holders.filter(({ hasApprovalKey }) => hasApprovalKey === false)) {
    if (listApprovers().length < wanted) registerApprovalKey(plan, user);
  }
  return listApprovers().slice(0, wanted);
}

const cannotChange = (reason: string): Obstacle =>
  new Obstacle((plan) =>
    plan.add(`${reason} Generate another key, and keep this one until nothing depends on it.`),
  );

function runAsOwner(plan: Plan, key: Key, change: Change): void {
  const [owner] = listHolders(plan, key);
  if (!owner) throw needsLookup("the key's owner", 'keys');
  const needed = findManagementQuorum(key);
  if (needed <= 1) return runAs(plan, owner, change);
  const approvers = registerHolders(plan, key, needed);
  if (approvers.length < needed) {
    throw cannotChange('Too few users are left to approve a change to this key.');
  }
  runApproved(plan, owner, change, {
    subject: `--service key-management ${select(key)}`,
    approvers,
  });
}

/** Unlike `extractable=false`, this leaves a way to move the key, with an admin's consent. */
export function restrictExport(plan: Plan, key: Key): void {
  if (key.attributes.modifiable === false) {
    throw cannotChange('The attributes of this key cannot be changed.');
  }
  plan.add(
    'Look up whether an application exports this key. Such an application will need a ' +
      'wrapping key that an admin trusts.',
  );
  const command = `key set-attribute ${select(key)} --name wrap-with-trusted --value true`;
  runAsOwner(plan, key, {
    text: 'As the owner of the key, allow only trusted keys to wrap it.',
    command,
    irreversible: true,
  });
}

/** Its owner could switch `decrypt` on again, so it is the trust that must go. */
export function distrust(plan: Plan, key: Key): void {
  plan.add(
    'Look up which applications wrap with this key. They need another trusted key, ' +
      'generated with decrypt=false.',
  );
  const approval =
    findManagementQuorum(key) > 1 ? " The key's quorum may have to approve this." : '';
  const text =
    'Stop trusting the key. Keep it, because only it can unwrap what it has ' +
    `wrapped.${approval}`;
  runAsAdmin(plan, undefined, {
    text,
    command: `key set-attribute ${select(key)} --name trusted --value false`,
  });
}

/** No output shows which HSM has which value, so no command is certain to be right. */
export function settleKey(plan: Plan): void {
  plan.add(
    'List the key again, because a change may have been on its way. If the difference stays, ' +
      'look up in the audit logs which value was meant, and delete neither the key nor an ' +
      'HSM until it is repaired. AWS describes that at https://docs.aws.amazon.com/cloudhsm/' +
      'latest/userguide/troubleshoot-sdk5-key-replicate-failures.html',
  );
}

export function reachKeyQuorum(plan: Plan, key: Key, needed: number): void {
  if (registerHolders(plan, key, needed).length >= needed) return;
  const text =
    'Share the key with another crypto-user, whose name replaces USER. Then review the ' +
    'cluster again.';
  runAsOwner(plan, key, {
    text,
    command: `key share ${select(key)} --username USER --role crypto-user`,
  });
}
