// Steps that an admin takes, and those that give a cluster enough admins and approvers.
import { count } from '../../analysis/record-text.js';
import { isAdmin } from '../case.js';
import { listNames, registerApprovalKey, runApproved, runAs, type Change } from './logins.js';
import { formatLookup, needsLookup } from './lookups.js';
import { DeadEnd, Obstacle, type Plan, type PlannedUser, type Service } from './plan.js';
import { sh } from '../../../core/text/shell-words.js';

const lockedOut = (reason: string): DeadEnd => new DeadEnd('lockout', reason);

/** @throws Obstacle */
export function needUsers(plan: Plan): PlannedUser[] {
  if (plan.state.users) return plan.state.users;
  throw needsLookup("the cluster's users");
}

const listAdmins = (plan: Plan): PlannedUser[] =>
  needUsers(plan).filter((user) => isAdmin(user) && user.canLogIn);

/** AWS does not say whether a locked admin's signature counts, so no quorum is built on one. */
export function listSureApprovers(plan: Plan): PlannedUser[] {
  const admins = listAdmins(plan);
  if (admins.some(({ hasApprovalKey }) => hasApprovalKey === undefined)) {
    throw needsLookup('approval keys, which only a newer client shows', 'users');
  }
  return admins.filter(({ hasApprovalKey }) => hasApprovalKey);
}

/** Includes those who are locked or inconsistent, after the others. */
function listAllApprovers(plan: Plan): PlannedUser[] {
  const doubtful = needUsers(plan).filter((user) => isAdmin(user) && !user.canLogIn);
  return [...listSureApprovers(plan), ...doubtful.filter(({ hasApprovalKey }) => hasApprovalKey)];
}

function canApprove(plan: Plan, service: Service): boolean {
  const needed = plan.state.quorums[service] ?? 1;
  return needed <= 1 || listAllApprovers(plan).length >= needed;
}

/** As AWS advises, an admin whom only some HSMs accept will do if there is no other. */
export function chooseAdmin(plan: Plan): PlannedUser {
  const partial = plan.given.evidence
    .listKnown('users')
    .find((user) => isAdmin(user) && user.locked !== 'true');
  const admin =
    listAdmins(plan)[0] ?? needUsers(plan).find(({ name }) => name === partial?.username);
  if (admin) return admin;
  throw lockedOut('No admin can log in.');
}

export const SERVICES: readonly Service[] = ['user', 'quorum', 'cluster'];

/** Whether a step has had its reader choose the value. */
export const isQuorumUnknown = ({ state }: Plan, service: Service): boolean =>
  state.done.has(`quorum value of ${service}`);

export const needsQuorumValue = (): Obstacle =>
  new Obstacle((plan) =>
    plan.add('These steps depend on the quorum value above, so review the cluster again.'),
  );

/** @throws Obstacle if no admin can make the change */
export function runAsAdmin(
  plan: Plan,
  service: Service | undefined,
  change: Change,
  admin = chooseAdmin(plan),
): void {
  const needed = service === undefined ? 1 : plan.state.quorums[service];
  if (service && isQuorumUnknown(plan, service)) throw needsQuorumValue();
  if (needed === undefined) {
    plan.add(
      `Look up the quorum value of the service "${service}". If it is above 1, the next ` +
        'command needs --approval.',
      [formatLookup(plan, 'quorums')],
    );
  }
  if (needed === undefined || needed <= 1) return runAs(plan, admin, change);
  registerAdmins(plan, needed);
  const approvers = listAllApprovers(plan).slice(0, needed);
  if (approvers.length < needed) {
    throw lockedOut(
      `The service ${service} needs ${needed} approvals, and too few admins are left to give them.`,
    );
  }
  const doubt = approvers.every(({ canLogIn }) => canLogIn)
    ? ''
    : ' An approver is locked or inconsistent. If AWS refuses that, only an earlier backup helps.';
  runApproved(
    plan,
    admin,
    { ...change, text: change.text + doubt },
    { subject: `--service ${service}`, approvers },
  );
}

export function createUser(
  plan: Plan,
  text: string,
  { name, role }: Pick<PlannedUser, 'name' | 'role'>,
): PlannedUser {
  runAsAdmin(plan, 'user', { text, command: sh`user create --username ${name} --role ${role}` });
  const user = { name, role, canLogIn: true, hasMfa: false, hasApprovalKey: false };
  needUsers(plan).push(user);
  return user;
}

function createAdmin(plan: Plan): PlannedUser {
  const taken = new Set(needUsers(plan).map(({ name }) => name.toLowerCase()));
  let number = 2;
  while (taken.has(`admin${number}`)) number += 1;
  const name = `admin${number}`;
  return createUser(
    plan,
    `Create the admin ${name} for another person, who chooses the password.`,
    { name, role: 'admin' },
  );
}

export function ensureTwoAdmins(plan: Plan): void {
  while (listAdmins(plan).length < 2) createAdmin(plan);
}

/** Has existing admins register keys, until there are enough approvers or no such admin is left. */
function registerAdmins(plan: Plan, wanted: number): void {
  const missing = Math.max(0, wanted - listSureApprovers(plan).length);
  const candidates = listAdmins(plan).filter(({ hasApprovalKey }) => !hasApprovalKey);
  for (const admin of candidates.slice(0, missing)) registerApprovalKey(plan, admin);
}

export function ensureApprovers(plan: Plan, wanted: number): void {
  registerAdmins(plan, wanted);
  while (listSureApprovers(plan).length < wanted) registerApprovalKey(plan, createAdmin(plan));
}

const findHighestQuorum = ({ state }: Plan): number => Math.max(...Object.values(state.quorums));

export const ensureSpareApprover = (plan: Plan): void =>
  ensureApprovers(plan, findHighestQuorum(plan) + 1);

function setQuorum(
  plan: Plan,
  service: Service,
  value: number,
  step: Omit<Change, 'command'>,
): void {
  const command = sh`quorum token-sign set-quorum-value --service ${service} --value ${value}`;
  runAsAdmin(plan, 'quorum', { ...step, command });
  plan.state.quorums[service] = value;
}

/** AWS limits a value only by the number of admins, so it accepts one that nobody can reach. */
function raiseQuorums(plan: Plan, services: readonly Service[], value: number): void {
  const lower = services.filter((service) => (plan.state.quorums[service] ?? 1) < value);
  if (lower.length === 0) return;
  ensureApprovers(plan, value + 1);
  plan.add(
    `Go on only if the approvers ${listNames(listSureApprovers(plan))} still have their private ` +
      'keys, and this list shows each with a quorum status of enabled.',
    [plan.cli('user list')],
  );
  for (const service of lower) {
    const isFirst = (plan.state.quorums[service] ?? 1) === 1;
    const cost = isFirst ? 'AWS documents no way back to 1.' : 'Only a quorum can lower it again.';
    const text = `Raise the value of the service "${service}" to ${value}. ${cost}`;
    setQuorum(plan, service, value, { text, irreversible: true });
  }
}

export function requireQuorum(plan: Plan): void {
  // hsm1.medium lacks the service "cluster"
  const hasCluster = plan.state.quorums.cluster !== undefined;
  raiseQuorums(plan, hasCluster ? ['quorum', 'user', 'cluster'] : ['quorum', 'user'], 2);
}

export const closeBypass = (plan: Plan): void =>
  raiseQuorums(plan, ['quorum'], findHighestQuorum(plan));

export function restoreApprovers(plan: Plan): void {
  const { user = 1, quorum = 1 } = plan.state.quorums;
  const wanted = findHighestQuorum(plan);
  if (canApprove(plan, 'quorum')) {
    plan.add(
      'Leave the value of the service "quorum" as it is for now, so that ' +
        `${count(quorum, 'admin')} can still lower the others.`,
    );
  }
  registerAdmins(plan, wanted);
  if (canApprove(plan, 'user')) return ensureSpareApprover(plan);
  const reachable = Math.max(1, listAllApprovers(plan).length);
  const doubt =
    reachable > 1
      ? ''
      : ' AWS documents only values from 2. If it refuses 1, only an earlier backup helps.';
  setQuorum(plan, 'user', reachable, {
    text:
      `Lower the value of the service user to ${reachable}, so that you can create ` +
      `admins.${doubt}`,
  });
  raiseQuorums(plan, ['user'], user);
  ensureSpareApprover(plan);
}

export function repeatQuorumValue(plan: Plan, service: string): void {
  const approvers = listSureApprovers(plan).length;
  plan.add(
    `Look up in the HSMs' audit logs which value was meant for the service "${service}". It must ` +
      `not be above the number of approvers, which is ${approvers}.`,
  );
  const command = sh`quorum token-sign set-quorum-value --service ${service} --value VALUE`;
  runAsAdmin(plan, 'quorum', {
    text: 'Set the quorum value again. Replace the word VALUE with that number.',
    command,
    irreversible: true,
  });
  plan.begin(`quorum value of ${service}`);
  plan.add('Review the cluster again before you go on, because other rules depend on this value.');
}
