// Decides which findings of a check fail a job.
import { LIMITS } from '../../core/limits.js';
import type { AnyFinding as Finding } from '../../protocol/keyspan/request-check.js';
import { count, describeFatalGaps, describeSilent } from '../analysis/record-text.js';
import {
  explainMissingEvidence,
  explainUnauthenticated,
  type Expectations,
} from '../analysis/evidence.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import type { WasteNote } from '../../protocol/keyspan/waste.js';
import { findEntry, suggestPatterns, type Baseline } from './baseline.js';
import { toReport, type WholeReport } from './report.js';

export interface Verdict extends Omit<WholeReport, 'findings' | 'waste'> {
  /** the findings that fail the job */
  readonly fresh: readonly Finding[];
  readonly accepted: readonly Finding[];
  /** the findings about setting up a token, which every SoftHSM2 suite has */
  readonly setup: readonly Finding[];
  /** the notes about waste that the baseline does not accept */
  readonly freshWaste: readonly WasteNote[];
  readonly acceptedWaste: readonly WasteNote[];
  readonly failOnWaste: boolean;
  readonly hasBaseline: boolean;
  /** see `suggestPatterns` */
  readonly suggestions: readonly string[];
  /** see `explainMissingEvidence` and `explainUnauthenticated` */
  readonly missingEvidence: string | undefined;
}

export interface Demands extends Expectations {
  readonly baseline: Baseline | undefined;
  readonly failOnWaste?: boolean | undefined;
}

export function judgeRecord(record: RunRecord, demands: Demands): Verdict {
  const { baseline, failOnWaste = false, ...expected } = demands;
  const { findings, waste, ...rest } = toReport(record, expected);
  const setup = findings.filter(({ kind }) => kind === 'token');
  const others = findings.filter(({ kind }) => kind !== 'token');
  const accepted = others.filter((one) => baseline && findEntry(baseline, one));
  const fresh = others.filter((one) => !accepted.includes(one));
  const acceptedWaste = waste.filter((note) => baseline && findEntry(baseline, note));
  return {
    ...rest,
    fresh,
    accepted,
    setup,
    freshWaste: waste.filter((note) => !acceptedWaste.includes(note)),
    acceptedWaste,
    failOnWaste,
    missingEvidence:
      explainMissingEvidence(record, expected) ?? explainUnauthenticated(record, expected),
    hasBaseline: baseline !== undefined,
    suggestions: baseline ? suggestPatterns(baseline, { fresh, accepted }) : [],
  };
}

interface Obstacle {
  readonly message: string;
  /** the same in short, as a clause that can follow "because" */
  readonly cause: string;
}

/** Says why a check cannot pass even without findings. */
export function findObstacle(verdict: Verdict): Obstacle | undefined {
  const { selection, missingEvidence, omitted } = verdict;
  const gaps = describeFatalGaps(verdict);
  if (gaps) return { message: gaps, cause: 'part of the run could not be checked' };
  const silent = describeSilent(selection);
  if (silent) return { message: silent, cause: 'a program that --program names made no call' };
  if (missingEvidence) {
    return { message: missingEvidence, cause: 'Keyspan saw too little of the program to check it' };
  }
  if (verdict.failOnWaste && !verdict.coversWaste) return explainUncountedWaste(verdict);
  if (omitted === 0) return undefined;
  // a finding that did not fit into the list may be a new one
  return {
    message: `The list is full, so ${count(omitted, 'more finding')} went unlisted.`,
    cause: 'some findings did not fit into the report',
  };
}

function explainUncountedWaste({ freshWaste, acceptedWaste }: Verdict): Obstacle {
  const isFull = freshWaste.length + acceptedWaste.length >= LIMITS.p11_check_findings_max;
  return {
    message: isFull
      ? 'The list of wasteful habits is full, so some went unlisted.'
      : 'Wasteful habits were not counted. Start every installation with --record-calls.',
    cause: '--fail-on-waste could not judge the whole run',
  };
}

export const hasFailingWaste = ({ failOnWaste, freshWaste }: Verdict): boolean =>
  failOnWaste && freshWaste.length > 0;

export const isClean = (verdict: Verdict): boolean =>
  verdict.fresh.length === 0 && !hasFailingWaste(verdict) && findObstacle(verdict) === undefined;

/** The findings of one rule, in the order of their occurrence. */
export type Group = readonly [Finding, ...Finding[]];

export const countTimes = (group: Group): number => group.reduce((sum, one) => sum + one.count, 0);

/** A report has one heading for each rule, and counts what its reader can count. */
export const countRules = (entries: readonly { readonly rule: string }[], noun: string): string =>
  count(new Set(entries.map(({ rule }) => rule)).size, noun);

/** Refusals come first, and then the rules that were broken most often. */
export function groupByRule(findings: readonly Finding[]): Group[] {
  const groups = Map.groupBy(findings, ({ rule }) => rule) as Map<string, [Finding, ...Finding[]]>;
  const rank = ([{ outcome }]: Group): number =>
    outcome === 'refused' || outcome === 'uncertain' ? 0 : 1;
  return [...groups.values()].sort((a, b) => rank(a) - rank(b) || countTimes(b) - countTimes(a));
}
