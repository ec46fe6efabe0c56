// Turns the issues of all rules into findings, in an order in which their remedies are safe.
import type { ReviewFinding } from '../../protocol/cloudhsm/review.js';
import type { Case } from './case.js';
import { rescueCandidates } from './remedies/lost-material.js';
import {
  DeadEnd,
  Obstacle,
  Plan,
  readState,
  type PlannedState,
  type Repair,
} from './remedies/plan.js';
import { leaveDeadEnd } from './remedies/replacement.js';
import type { Issue, ReviewRule } from './rule.js';

/** Faults come before advice, so no fault's remedy relies on a step that a user may skip. */
export const REPAIR_ORDER: readonly string[] = [
  // what cannot wait
  'hsm-identity',
  'invalid-claim',
  'certificate-extensions',
  'long-trust-anchor',
  'not-activated',
  'no-recent-backup',
  'open-group',
  // a change to users needs every HSM, and enough approvers
  'hsm-degraded',
  'too-few-approvers',
  'inconsistent',
  'user-locked',
  'trusted-key-decrypts',
  'quorum-bypass',
  'key-store-unfit',
  // these can make the rest pointless, because they may take another cluster
  'certificate-expiry',
  'stale-restore',
  'public-subnet',
  'one-admin',
  'no-spare-approver',
  'mtls-lockout',
  'mtls-off',
  'no-quorum',
  // clients need two HSMs to change a key
  'one-zone',
  'no-spare-hsm',
  'key-quorum-unreachable',
  'key-exportable',
  // the copy should have all of the above
  'no-remote-backup',
  'stale-remote-backup',
  // changes nothing in the cluster
  'no-alarm',
];

export interface FoundIssue extends Issue {
  readonly id: string;
  readonly rule: ReviewRule;
}

interface Demands {
  readonly production: boolean;
  /** the subjects of a baseline */
  readonly accepted: ReadonlySet<string> | undefined;
}

const findKind = ({ isFault, rule }: FoundIssue): ReviewFinding['kind'] =>
  isFault ? 'fault' : rule.kind;

/** Accepting a certificate that will expire does not accept one that has. */
const formatSubject = ({ id, about, isFault }: FoundIssue): string =>
  [id, about, isFault && 'fault'].filter(Boolean).join(': ');

const rank = (issue: FoundIssue): number =>
  REPAIR_ORDER.indexOf(issue.id) + (findKind(issue) === 'fault' ? 0 : REPAIR_ORDER.length);

function planRepair(given: Case, state: PlannedState, repair: Repair): Plan {
  const plan = new Plan(given, state);
  // this has a deadline, so it opens the first remedy, whichever finding that is for
  if (plan.isOpen('key-store-unfit')) rescueCandidates(plan);
  try {
    repair(plan);
  } catch (error) {
    if (error instanceof Obstacle) return planRepair(given, state, error.instead);
    if (error instanceof DeadEnd)
      return planRepair(given, state, (anew) => leaveDeadEnd(anew, error));
    throw error;
  }
  return plan;
}

/** What JSON says in place of the steps of a finding that needs none. */
const describeNoSteps = ({ isReplaced }: PlannedState): string =>
  isReplaced
    ? "A remedy above replaces this cluster, so follow the new cluster's review instead."
    : 'The steps above also repair this.';

export function listFindings(
  given: Case,
  issues: readonly FoundIssue[],
  demands: Demands,
): ReviewFinding[] {
  const findings: ReviewFinding[] = [];
  const open = new Set(
    issues.map(formatSubject).filter((subject) => !demands.accepted?.has(subject)),
  );
  let state = readState(given, open);
  for (const issue of issues.toSorted((a, b) => rank(a) - rank(b))) {
    const { id, text, rule, wording = rule } = issue;
    const kind = findKind(issue);
    const subject = formatSubject(issue);
    const accepted = !open.has(subject);
    const fails = !accepted && (demands.production || kind === 'fault');
    const plan = state.isReplaced ? undefined : planRepair(given, state, issue.repair);
    const steps = plan?.steps ?? [];
    const remedy = steps.map((step) => step.text).join(' ') || describeNoSteps(state);
    // nobody follows the remedy of an accepted finding
    if (plan && !accepted) state = plan.state;
    findings.push({
      rule: id,
      kind,
      subject,
      title: wording.problem,
      text,
      harm: wording.harm,
      fix: wording.fix ?? rule.fix,
      remedy,
      steps,
      runbookSteps: plan?.runbookSteps,
      accepted,
      fails,
    });
  }
  return findings;
}
