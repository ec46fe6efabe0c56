// The rules about HSM users and quorums.
import { count } from '../record/record-text.js';
import { Unchecked, type Evidence } from './evidence.js';
import { differs, isAdmin, isLocked, listApprovers, type Case, type User } from './case.js';
import {
  closeBypass,
  ensureSpareApprover,
  ensureTwoAdmins,
  repeatQuorumValue,
  requireQuorum,
  restoreApprovers,
} from './remedies/admins.js';
import { repairAnyUser } from './remedies/key-store.js';
import { liftEnforcement, repeatRegistration } from './remedies/mtls.js';
import type { Repair } from './remedies/plan.js';
import { guide, unlessRunning, type Issue, type ReviewRule } from './rule.js';

/** Admins are repaired first, because they repair the others. */
const adminsFirst = (users: readonly User[]): User[] =>
  users.toSorted((a, b) => Number(isAdmin(b)) - Number(isAdmin(a)));

/** Without the service's own `app_user`. */
const needUsers = (evidence: Evidence): User[] =>
  evidence.need('users').filter(({ role }) => !role.startsWith('internal'));

function needValues(evidence: Evidence): Readonly<Record<string, number>> {
  const values = { ...evidence.need('quorums')[0] };
  if (!Object.values(values).includes('inconsistent')) return values as Record<string, number>;
  throw new Unchecked('the HSMs disagree on a quorum value');
}

/** @param isIssue compares the number of approvers with the highest quorum value */
const compareApprovers = (
  isIssue: (approvers: number, needed: number) => boolean,
  repair: Repair,
) =>
  function* ({ evidence }: Case): Iterable<Issue> {
    const needed = Math.max(...Object.values(needValues(evidence)));
    if (needed <= 1) return;
    const admins = needUsers(evidence).filter(isAdmin);
    // too few admins are too few approvers, even if the list does not show their keys
    const isUnknown = admins.some(({ quorum }) => quorum === undefined);
    const { length } = isUnknown && admins.length < needed ? admins : listApprovers(admins);
    const text = `A quorum needs ${needed} approvals, and ${count(length, 'admin')} can approve.`;
    if (isIssue(length, needed)) yield { text, repair };
  };

const unlessQuorum = (given: Case): string | false => {
  const [values] = given.evidence.find('quorums') ?? [];
  const hasNone = values !== undefined && Object.values(values).every((one) => one === 1);
  return unlessRunning(given) || (hasNone && 'there is no quorum');
};

function* findDisagreements({ evidence, cluster }: Case): Iterable<Issue> {
  const disagreeOn = (about: string, repair: Repair): Issue => ({
    about,
    text: `The HSMs disagree on ${about}.`,
    repair,
  });
  const users = evidence.listKnown('users').filter(({ role }) => !role.startsWith('internal'));
  for (const user of adminsFirst(users)) {
    const { username, ...fields } = user;
    if (differs(fields))
      yield disagreeOn(`the user ${username}`, (plan) => repairAnyUser(plan, user));
  }
  for (const [service, value] of Object.entries(evidence.listKnown('quorums')[0] ?? {})) {
    if (differs(value))
      yield disagreeOn(`the quorum for ${service}`, (plan) => repeatQuorumValue(plan, service));
  }
  for (const { 'certificate-reference': reference } of evidence
    .listKnown('anchors')
    .filter(differs)) {
    yield disagreeOn(`the trust anchor ${reference}`, (plan) =>
      repeatRegistration(plan, reference),
    );
  }
  if (differs(evidence.listKnown('enforcement')))
    yield disagreeOn('the enforcement of mutual TLS', liftEnforcement);
  evidence.need('users');
  evidence.need('quorums');
  if (cluster.HsmType !== 'hsm1.medium') evidence.need('anchors');
}

export const USER_RULES = {
  'one-admin': {
    kind: 'advice',
    title: 'fewer than two admins',
    harm: 'AWS cannot reset a password or unlock an admin, so losing this one is permanent.',
    remedy: 'Unlock or create another admin.',
    source: guide('bp-hsm-user-management'),
    exempt: unlessRunning,
    *judge({ evidence }) {
      const { length } = needUsers(evidence).filter((one) => isAdmin(one) && !isLocked(one));
      if (length < 2)
        yield {
          text: `The cluster has ${count(length, 'unlocked admin')}.`,
          repair: ensureTwoAdmins,
        };
    },
  },
  'no-quorum': {
    kind: 'advice',
    title: 'no quorum for managing users',
    harm: "One admin alone can reset any key owner's password.",
    remedy: 'Register three approvers. Then set the quorum values to 2, beginning with quorum.',
    source: guide('bp-hsm-user-management'),
    exempt: unlessRunning,
    judge: ({ evidence }) =>
      (needValues(evidence)['user'] ?? 1) <= 1
        ? [{ text: 'The service user has the quorum value 1.', repair: requireQuorum }]
        : [],
  },
  'quorum-bypass': {
    kind: 'fault',
    title: 'a quorum that fewer admins can lower',
    harm: 'The higher value protects nothing, because the lower one decides on changing it.',
    remedy: 'First have one approver more than the highest value. Then raise quorum to that value.',
    source: `${guide('quorum-auth-chsm-cli-min-value')}; inferred for the service cluster`,
    exempt: unlessQuorum,
    *judge({ evidence }) {
      const { quorum = 1, ...others } = needValues(evidence);
      for (const [about, value] of Object.entries(others))
        if (quorum < value)
          yield {
            about,
            text: `The service ${about} has the value ${value}, but quorum has only ${quorum}.`,
            repair: closeBypass,
          };
    },
  },
  'too-few-approvers': {
    kind: 'fault',
    title: 'fewer approvers than a quorum needs',
    harm: 'Its commands are blocked, and for good if changing quorums is blocked too.',
    remedy: 'Have more admins register a key, or lower the value. A backup is the last resort.',
    source: `${guide('best-practices')} of 2023; counting the keys is inferred`,
    exempt: unlessQuorum,
    judge: compareApprovers((approvers, needed) => approvers < needed, restoreApprovers),
  },
  'no-spare-approver': {
    kind: 'advice',
    title: 'no spare approver',
    harm: "If one approver's key is lost, the quorum's commands are blocked.",
    remedy: 'Have another admin register a key.',
    source: `${guide('best-practices')} of 2023`,
    exempt: unlessQuorum,
    judge: compareApprovers((approvers, needed) => approvers === needed, ensureSpareApprover),
  },
  inconsistent: {
    kind: 'fault',
    title: 'HSMs that disagree',
    harm: 'Logins fail at random, and AWS never repairs it.',
    remedy:
      'Finish the creation or deletion, reset the password, or create the user again, by ' +
      'what differs.',
    source: guide('troubleshoot-sdk5-inconsistent-value'),
    exempt: unlessRunning,
    judge: findDisagreements,
  },
  'user-locked': {
    kind: 'fault',
    title: 'a locked user',
    harm: 'The user cannot log in.',
    remedy:
      'Stop what uses the wrong password, and reset it. For kmsuser, disconnect the key ' +
      'store first.',
    source: guide('cloudhsm_cli-login'),
    exempt: unlessRunning,
    judge: ({ evidence }) =>
      adminsFirst(needUsers(evidence).filter(isLocked)).map((user) => ({
        about: user.username,
        text: `${user.username} is locked.`,
        repair: (plan) => repairAnyUser(plan, user),
      })),
  },
} satisfies Record<string, ReviewRule>;
