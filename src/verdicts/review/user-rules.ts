// The rules about HSM users and quorums.
import { count } from '../analysis/record-text.js';
import { Unchecked, type Evidence, type IsIrrelevant } from './evidence.js';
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
import { settleKey } from './remedies/keys.js';
import { liftEnforcement, repeatRegistration } from './remedies/mtls.js';
import type { Repair } from './remedies/plan.js';
import { guide, unlessRunning, type Issue, type ReviewRule } from './rule.js';

/** Admins are repaired first, because they repair the others. */
const adminsFirst = (users: readonly User[]): User[] =>
  users.toSorted((a, b) => Number(isAdmin(b)) - Number(isAdmin(a)));

/** Without the service's own `app_user`. */
const listUsers = (evidence: Evidence, isIrrelevant?: IsIrrelevant): User[] =>
  evidence.listKnown('users', isIrrelevant).filter(({ role }) => !role.startsWith('internal'));

const needAdmins = (evidence: Evidence): User[] =>
  evidence.need('users', (unread) => unread['role'] === 'crypto-user').filter(isAdmin);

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
    const admins = needAdmins(evidence);
    // too few admins are too few approvers, even if the list does not show their keys
    const isUnknown = admins.some(({ quorum }) => quorum === undefined);
    const { length } = isUnknown && admins.length < needed ? admins : listApprovers(admins);
    const text = `A quorum needs ${needed} approvals, and ${count(length, 'admin')} can approve.`;
    if (isIssue(length, needed)) yield { text, repair };
  };

/** `too-few-approvers` reports a shortage, which must not count as a pass here. */
function lacksSpareApprover(approvers: number, needed: number): boolean {
  if (approvers < needed) throw new Unchecked('a quorum cannot be reached at all');
  return approvers === needed;
}

const unlessQuorum = (given: Case): string | false => {
  const [values] = given.evidence.find('quorums') ?? [];
  const hasNone = values !== undefined && Object.values(values).every((one) => one === 1);
  return unlessRunning(given) || (hasNone && 'there is no quorum');
};

const UNGUARDED_MTLS = {
  problem: "One admin can change mutual TLS without anyone's approval",
  harm:
    'One admin alone can admit other clients, or lock out yours. Enforcing mutual TLS also shuts ' +
    'out a KMS key store.',
  fix: 'With an approver to spare, raise the quorum value of the service "cluster" to 2.',
};

/** The remedy raises every service, so a cluster without any quorum has only one finding. */
function* judgeQuorums({ evidence }: Case): Iterable<Issue> {
  const { user = 1, cluster } = needValues(evidence);
  if (user <= 1) {
    const text = 'The quorum value for managing users (service "user") is 1.';
    yield { text, repair: requireQuorum };
  } else if (cluster !== undefined && cluster <= 1) {
    const text = 'The quorum value for changing mutual TLS (service "cluster") is 1.';
    yield { about: 'cluster', text, wording: UNGUARDED_MTLS, repair: requireQuorum };
  }
}

const DISPUTED_KEY = {
  problem: 'The HSMs disagree on an attribute of a key',
  harm: 'What the key may do depends on which HSM answers, and the key cannot be replicated.',
};

function* findDisagreements({ evidence, cluster }: Case): Iterable<Issue> {
  const disagreeOn = (about: string, repair: Repair): Issue => ({
    about,
    text: `The HSMs disagree on ${about}.`,
    repair,
  });
  // settings come first, because an HSM that has missed one may refuse changes to users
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
  for (const user of adminsFirst(listUsers(evidence))) {
    const { username, ...fields } = user;
    if (differs(fields))
      yield disagreeOn(`the user ${username}`, (plan) => repairAnyUser(plan, user));
  }
  for (const key of evidence.listKnown('keys').filter(({ disputed }) => disputed.length > 0)) {
    const { label = '' } = key.attributes;
    const what = `${key.disputed.join(', ')} of the key "${label}" (${key['key-reference']})`;
    yield { ...disagreeOn(what, settleKey), about: `the key ${label}`, wording: DISPUTED_KEY };
  }
  evidence.need('users');
  evidence.need('quorums');
  if (cluster.HsmType !== 'hsm1.medium') evidence.need('anchors');
}

export const USER_RULES = {
  'one-admin': {
    kind: 'advice',
    title: 'fewer than two admins',
    problem: 'The cluster has fewer than two admins who can log in',
    expectation: 'The cluster has at least two unlocked admins',
    harm:
      'AWS cannot reset a password or unlock an admin. Once the last admin is locked out, ' +
      'nobody can manage the users.',
    fix: 'Create a second admin for another person.',
    source: guide('bp-hsm-user-management'),
    exempt: unlessRunning,
    *judge({ evidence }) {
      const { length } = needAdmins(evidence).filter((admin) => !isLocked(admin));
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
    problem: "One admin can manage users without anyone's approval",
    expectation:
      'Managing users, and mutual TLS where the cluster has it, needs a quorum of admins',
    harm: "One admin alone can reset the password of a key's owner, and then use the key.",
    example:
      'the quorum value of the service "user" is 1. This rule also reports a value of 1 for the ' +
      'service "cluster", which protects the settings of mutual TLS.',
    fix: 'Have three admins register approval keys, and only then raise the quorums to 2.',
    source: guide('bp-hsm-user-management'),
    exempt: unlessRunning,
    judge: judgeQuorums,
  },
  'quorum-bypass': {
    kind: 'fault',
    title: 'a quorum that fewer admins can lower',
    problem: 'A quorum can be lowered by fewer admins than it requires',
    expectation: 'Lowering a quorum needs at least as many admins as the quorum itself',
    harm:
      'The quorum protects nothing, because a smaller group of admins can lower its value and ' +
      'then act without the others.',
    example:
      'managing users needs 3 approvals, but changing a quorum value needs only 2. Two admins ' +
      'can then lower the quorum for managing users to 2.',
    fix: 'With an approver to spare, raise the value of the service "quorum" to the highest value.',
    source:
      `${guide('quorum-auth-chsm-cli-min-value')}. ` +
      'For the service "cluster", the rule is inferred',
    exempt: unlessQuorum,
    *judge({ evidence }) {
      const { quorum = 1, ...others } = needValues(evidence);
      for (const [about, value] of Object.entries(others))
        if (quorum < value)
          yield {
            about,
            text:
              `The commands of the service "${about}" need ${value} approvals, but changing ` +
              `a quorum value (service "quorum") needs only ${quorum}.`,
            repair: closeBypass,
          };
    },
  },
  'too-few-approvers': {
    kind: 'fault',
    title: 'fewer approvers than a quorum needs',
    problem: 'A quorum needs more approvers than the cluster has',
    expectation: 'Enough admins can approve to reach each quorum',
    harm:
      'The commands that need this quorum are blocked. If there are also too few approvers to ' +
      'change the quorum values, the commands may be blocked permanently.',
    example: 'a quorum needs 3 approvals, but only two admins have registered an approval key.',
    fix:
      'Have more admins register approval keys. If that is impossible, restore an earlier ' +
      'backup.',
    source:
      `${guide('best-practices')} of 2023. ` +
      'Keyspan infers that only admins with an approval key count',
    exempt: unlessQuorum,
    judge: compareApprovers((approvers, needed) => approvers < needed, restoreApprovers),
  },
  'no-spare-approver': {
    kind: 'advice',
    title: 'no spare approver',
    problem: 'A quorum has no approver to spare',
    expectation: 'Each quorum can be reached without one of its approvers',
    harm:
      'If one approver leaves or loses the approval key, the commands that need this quorum are ' +
      'blocked.',
    fix: 'Have one more admin register an approval key.',
    source: `${guide('best-practices')} of 2023`,
    exempt: unlessQuorum,
    judge: compareApprovers(lacksSpareApprover, ensureSpareApprover),
  },
  inconsistent: {
    kind: 'fault',
    title: 'HSMs that disagree',
    problem: 'The HSMs disagree on a user or a setting',
    expectation: 'The HSMs agree on the users, settings and key attributes that were listed',
    harm:
      'Logins and commands fail at random, depending on which HSM answers. AWS does not repair ' +
      'such a difference.',
    example:
      'a user was created while an HSM was joining the cluster, so the new HSM lacks the user. ' +
      'This rule also reports a key if one of its attributes shows the value "inconsistent".',
    fix: 'Repeat the change that did not reach every HSM.',
    source: guide('troubleshoot-sdk5-inconsistent-value'),
    exempt: unlessRunning,
    judge: findDisagreements,
  },
  'user-locked': {
    kind: 'fault',
    title: 'a locked user',
    problem: 'An HSM user is locked',
    expectation: 'No HSM user is locked',
    harm: 'A locked user cannot log in until an admin resets the password.',
    fix: 'Have an admin reset the password. If no admin can log in, restore an earlier backup.',
    source: guide('cloudhsm_cli-login'),
    exempt: unlessRunning,
    *judge({ evidence }) {
      const isUnlocked: IsIrrelevant = (unread) => unread['locked'] === 'false';
      for (const user of adminsFirst(listUsers(evidence, isUnlocked).filter(isLocked))) {
        yield {
          about: user.username,
          text: `The user ${user.username} is locked.`,
          repair: (plan) => repairAnyUser(plan, user),
        };
      }
      evidence.need('users', isUnlocked);
    },
  },
} satisfies Record<string, ReviewRule>;
