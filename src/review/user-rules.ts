// The rules about HSM users and quorums.
import { count } from '../record/record-text.js';
import { Unchecked, type Evidence } from './evidence.js';
import type { Item } from './outputs.js';
import { guide, unlessRunning, type Case, type Issue, type ReviewRule } from './rule.js';

type User = Item<'users'>;

export const isLocked = ({ locked }: User): boolean => String(locked) === 'true';
export const isAdmin = ({ role }: User): boolean => role === 'admin';
export const hasStrategy = (strategies: User['mfa']): boolean =>
  strategies?.some(({ status }) => status === 'enabled') ?? false;

/** Without the service's own `app_user`. */
const needUsers = (evidence: Evidence): User[] =>
  evidence.need('users').filter(({ role }) => !role.startsWith('internal'));

/** @throws Unchecked */
export function listApprovers(users: readonly User[]): string[] {
  if (users.some(({ quorum }) => quorum === undefined))
    throw new Unchecked("this version of user list does not show the users' approval keys");
  return users.filter(({ quorum }) => hasStrategy(quorum)).map(({ username }) => username);
}

function needValues(evidence: Evidence): Readonly<Record<string, number>> {
  const values = { ...evidence.need('quorums')[0] };
  if (!Object.values(values).includes('inconsistent')) return values as Record<string, number>;
  throw new Unchecked('the HSMs disagree on a quorum value');
}

/** @param isIssue compares the number of approvers with the highest quorum value */
const compareApprovers = (isIssue: (approvers: number, needed: number) => boolean) =>
  function* ({ evidence }: Case): Iterable<Issue> {
    const needed = Math.max(...Object.values(needValues(evidence)));
    if (needed <= 1) return;
    const admins = needUsers(evidence).filter(isAdmin);
    // too few admins are too few approvers, even if the list does not show their keys
    const isUnknown = admins.some(({ quorum }) => quorum === undefined);
    const { length } = isUnknown && admins.length < needed ? admins : listApprovers(admins);
    const text = `A quorum needs ${needed} approvals, and ${count(length, 'admin')} can approve.`;
    if (isIssue(length, needed)) yield { text };
  };

const unlessQuorum = (given: Case): string | false => {
  const [values] = given.evidence.find('quorums') ?? [];
  const hasNone = values !== undefined && Object.values(values).every((one) => one === 1);
  return unlessRunning(given) || (hasNone && 'there is no quorum');
};

function* findDisagreements({ evidence, cluster }: Case): Iterable<Issue> {
  const differs = (value: unknown): boolean => JSON.stringify(value).includes('"inconsistent"');
  const users = evidence.listKnown('users').filter(({ role }) => !role.startsWith('internal'));
  const values = evidence.listKnown('quorums').flatMap((all) => Object.entries(all));
  const subjects = [
    ...users.map(({ username, ...fields }) => differs(fields) && `the user ${username}`),
    ...values.map(([service, value]) => differs(value) && `the quorum for ${service}`),
    ...evidence
      .listKnown('anchors')
      .map((one) => differs(one) && `the trust anchor ${one['certificate-reference']}`),
    differs(evidence.listKnown('enforcement')) && 'the enforcement of mutual TLS',
  ];
  for (const about of subjects) if (about) yield { about, text: `They disagree on ${about}.` };
  evidence.need('users');
  evidence.need('quorums');
  if (cluster.HsmType !== 'hsm1.medium') evidence.need('anchors');
}

export const USER_RULES = {
  'one-admin': {
    kind: 'advice',
    title: 'fewer than two admins',
    harm: 'AWS cannot reset a password or unlock an admin, so losing this one is permanent.',
    remedy: 'Create another admin.',
    source: guide('bp-hsm-user-management'),
    exempt: unlessRunning,
    *judge({ evidence }) {
      const { length } = needUsers(evidence).filter((one) => isAdmin(one) && !isLocked(one));
      if (length < 2) yield { text: `The cluster has ${count(length, 'unlocked admin')}.` };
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
      (needValues(evidence)['user'] ?? 1) <= 1 ? [{ text: 'The value for user is 1.' }] : [],
  },
  'quorum-bypass': {
    kind: 'fault',
    title: 'a quorum that fewer admins can lower',
    harm: 'The higher value protects nothing, because the lower one decides on changing it.',
    remedy: 'Raise the value for quorum to the highest of the others.',
    source: `${guide('quorum-auth-chsm-cli-min-value')}; inferred for the service cluster`,
    exempt: unlessQuorum,
    *judge({ evidence }) {
      const { quorum = 1, ...others } = needValues(evidence);
      for (const [about, value] of Object.entries(others))
        if (quorum < value)
          yield { about, text: `The value for quorum is ${quorum}, but for ${about} ${value}.` };
    },
  },
  'too-few-approvers': {
    kind: 'fault',
    title: 'fewer approvers than a quorum needs',
    harm: 'Its commands are blocked, and for good if changing quorums is blocked too.',
    remedy: 'Have more admins register a key. Otherwise restore a backup that has enough.',
    source: `${guide('best-practices')} of 2023; counting the keys is inferred`,
    exempt: unlessQuorum,
    judge: compareApprovers((approvers, needed) => approvers < needed),
  },
  'no-spare-approver': {
    kind: 'advice',
    title: 'no spare approver',
    harm: "If one approver's key is lost, the quorum's commands are blocked.",
    remedy: 'Have another admin register a key.',
    source: `${guide('best-practices')} of 2023`,
    exempt: unlessQuorum,
    judge: compareApprovers((approvers, needed) => approvers === needed),
  },
  inconsistent: {
    kind: 'fault',
    title: 'HSMs that disagree',
    harm: 'Logins fail at random, and AWS never repairs it.',
    remedy: 'Repeat the command that made the change.',
    source: guide('troubleshoot-sdk5-inconsistent-value'),
    exempt: unlessRunning,
    judge: findDisagreements,
  },
  'user-locked': {
    kind: 'fault',
    title: 'a locked user',
    harm: 'The user cannot log in.',
    remedy: "Find what uses the wrong password. Then have an admin change the user's password.",
    source: guide('cloudhsm_cli-login'),
    exempt: unlessRunning,
    judge: ({ evidence }) =>
      needUsers(evidence)
        .filter(isLocked)
        .map(({ username }) => ({ about: username, text: `${username} is locked.` })),
  },
} satisfies Record<string, ReviewRule>;
