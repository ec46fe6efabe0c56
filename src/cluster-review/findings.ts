// Turns the issues of all rules into findings, in an order in which their remedies are safe.
import type { ReviewFinding } from '../protocol/cloudhsm/review.js';
import type { Case } from './case.js';
import { renewOutdatedCopy } from './remedies/backups.js';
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

function referToNewCluster(plan: Plan): void {
  plan.add(
    "A remedy above replaces this cluster, so follow the new cluster's review instead. To get " +
      'the steps for this cluster, accept that finding with --baseline.',
  );
}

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
  const sorted = issues.toSorted((a, b) => rank(a) - rank(b));
  const last = sorted.findLast((issue) => open.has(formatSubject(issue)));
  for (const issue of sorted) {
    const { id, text, rule, wording = rule } = issue;
    const kind = findKind(issue);
    const subject = formatSubject(issue);
    const accepted = !open.has(subject);
    const fails = !accepted && (demands.production || kind === 'fault');
    const repair = state.isReplaced ? referToNewCluster : issue.repair;
    const plan = planRepair(given, state, repair);
    if (plan.steps.length === 0) plan.add('The steps above also repair this.');
    // nobody follows the remedy of an accepted finding
    if (!accepted) state = plan.state;
    const closing = issue === last ? planRepair(given, state, renewOutdatedCopy).steps : [];
    const steps = [...plan.steps, ...closing];
    const remedy = steps.map((step) => step.text).join(' ');
    findings.push({
      rule: id,
      kind,
      subject,
      title: wording.problem,
      text,
      harm: wording.harm,
      remedy,
      steps,
      accepted,
      fails,
    });
  }
  return findings;
}
