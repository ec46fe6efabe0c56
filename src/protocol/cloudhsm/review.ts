// A cluster's review (src/verdicts/review), and the operator's actions for it.
import type { AdviceStep } from '../../core/advice.js';
import { action, returns } from '../action.js';
import { object, text } from '../schema.js';

/** What one of AWS's tools has printed. */
export interface EvidenceFile {
  readonly name: string;
  readonly text: string;
  /** when it was written */
  readonly atMs: number;
}

export interface ReviewedRule {
  readonly id: string;
  readonly title: string;
  /** what a pass of this rule shows */
  readonly expectation: string;
  readonly result: 'passed' | 'fault' | 'advice' | 'not checked' | 'not applicable';
  /** why it does not apply, or why all or a part of it was not checked */
  readonly reason?: string | undefined;
  /** what the result does not show. Unlike a reason, it never fails a review */
  readonly caveat?: string | undefined;
  /** whether a baseline lets it go unchecked */
  readonly accepted?: boolean | undefined;
}

/** A command may also begin with `CLI_PROMPT`, and its placeholders look like `"${NAME:?}"`. */
export interface RemedyStep extends AdviceStep {
  /** the last command is to be repeated until it prints this */
  readonly until?: string | undefined;
  readonly irreversible: boolean;
}

export interface ReviewFinding {
  readonly rule: string;
  readonly kind: 'fault' | 'advice';
  /** baselines match it, so its spelling must not change */
  readonly subject: string;
  /** the problem, in words that can be understood alone */
  readonly title: string;
  readonly text: string;
  readonly harm: string;
  /** what to do, in one line */
  readonly fix: string;
  /** the texts of the steps */
  readonly remedy: string;
  /** they assume that the steps of the earlier findings were followed, except accepted ones */
  readonly steps: readonly RemedyStep[];
  /** a shorter way to the same end, if docs/key-store-runbook.sh can do most of the steps */
  readonly runbookSteps?: readonly RemedyStep[] | undefined;
  /** by a baseline */
  readonly accepted: boolean;
  readonly fails: boolean;
}

export interface Review {
  readonly version: 1;
  readonly cluster: string;
  readonly production: boolean;
  readonly strict: boolean;
  readonly passed: boolean;
  readonly summary: Readonly<Record<string, string>>;
  /** in the order in which it is safe to repair them */
  readonly findings: readonly ReviewFinding[];
  readonly rules: readonly ReviewedRule[];
  /** the essential inputs that the review lacks */
  readonly missing: readonly string[];
  /** the rules that fail the review because an unknown value may hide a finding of theirs */
  readonly inDoubt: readonly string[];
  /** the files and items that could not be used, and the lists that are incomplete */
  readonly problems: readonly string[];
}

const ofCluster = object({ cluster: text({ max: 64 }) });

export const REVIEW_ACTIONS = {
  ClusterEvidence: action(ofCluster, returns<{ readonly files: readonly EvidenceFile[] }>()),
  ClusterReview: action(ofCluster, returns<Review>(), { console: 'button' }),
};
