// Steps that repair one user, in the order of AWS's page "User or policy contains inconsistent
// values".
import { differs, isAdmin, type User } from '../case.js';
import { ensureApprovers, needUsers, runAsAdmin } from './admins.js';
import { registerApprovalKey } from './logins.js';
import { Obstacle, type Plan, type PlannedUser } from './plan.js';
import { sh } from '../../../core/text/shell-words.js';

export const findPlanned = (plan: Plan, name: string): PlannedUser | undefined =>
  needUsers(plan).find((user) => user.name === name);

const select = ({ name, role }: Pick<PlannedUser, 'name' | 'role'>): string =>
  sh`--username ${name} --role ${role}`;

function recreate(plan: Plan, user: PlannedUser): void {
  const { name } = user;
  if (name === 'admin') {
    throw new Obstacle((instead) =>
      instead.add(
        "Ask AWS's support. Its guide would have you delete this user, but only admin can " +
          'change the enforcement of mutual TLS.',
      ),
    );
  }
  plan.add(
    `Look up which role ${name} should have. AWS refuses to delete a user who owns keys; in ` +
      'that case keep the keys, and ask its support.',
  );
  for (const role of ['admin', 'crypto-user']) {
    const text = `Delete ${name} where the role is ${role}. The other HSMs may report an error.`;
    runAsAdmin(plan, 'user', {
      text,
      command: `user delete ${select({ name, role })}`,
      irreversible: true,
    });
  }
  runAsAdmin(plan, 'user', {
    text: 'Create the user again. Replace the word ROLE with that role.',
    command: `user create ${select({ name, role: 'ROLE' })}`,
  });
}

export function completeCreation(plan: Plan, user: PlannedUser): void {
  const text =
    `Create ${user.name} on the HSMs that lack the user, with the same password. The others ` +
    'may report an error.';
  runAsAdmin(plan, 'user', { text, command: `user create ${select(user)}` });
}

/** Removing a second factor also removes the approval key, because they are one key. */
export function resetPassword(plan: Plan, user: PlannedUser, text: string): void {
  const losesKey = user.hasMfa && user.hasApprovalKey === true;
  const { user: needed = 1 } = plan.state.quorums;
  if (losesKey && isAdmin(user) && needed > 1) ensureApprovers(plan, needed);
  if (user.hasMfa) {
    const command = `user change-mfa token-sign ${select(user)} --deregister`;
    runAsAdmin(plan, 'user', { text: `Remove the second factor of ${user.name}.`, command });
    user.hasMfa = false;
    user.hasApprovalKey = false;
  }
  runAsAdmin(plan, 'user', { text, command: `user change-password ${select(user)}` });
  user.canLogIn = true;
  if (losesKey) registerApprovalKey(plan, user);
}

export function repairUser(plan: Plan, listed: User): void {
  const { username: name } = listed;
  const user = findPlanned(plan, name);
  if (!user || !plan.begin(`user ${name}`)) return;
  if (differs(listed.role)) return recreate(plan, user);
  const hadMfa = user.hasMfa;
  const isPartial = differs(listed['cluster-coverage']);
  if (isPartial) {
    plan.add(
      `Look up whether ${name} was being created or deleted. To finish a deletion, run user ` +
        'delete instead of the next steps.',
    );
    completeCreation(plan, user);
  }
  const isLocked = listed.locked !== 'false';
  if (isLocked) {
    plan.add(
      `Stop the programs that log in as ${name}. A program with a wrong password would lock ` +
        'the user again.',
    );
  }
  // on the HSMs that lacked it, the user now has neither a second factor nor an approval key
  const needsKey = differs(listed.quorum) ? !user.hasApprovalKey : isPartial && user.hasApprovalKey;
  if (needsKey) user.hasApprovalKey = false;
  if (isLocked || differs(listed.mfa) || (isPartial && hadMfa)) {
    resetPassword(
      plan,
      user,
      `Set the password of ${name}. If you choose a new password, give it to all programs ` +
        'of this user.',
    );
  }
  user.canLogIn = true;
  if (needsKey) registerApprovalKey(plan, user);
  if (hadMfa && !user.hasMfa) {
    plan.add(
      `When all else is done, have ${name} register the second factor again, with user ` +
        'change-mfa token-sign.',
    );
  }
}
