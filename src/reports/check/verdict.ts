// Decides which findings of a check fail a job.
import { LIMITS } from '../../core/limits.js';
import type { CheckReport, Finding } from '../../protocol/keyspan/pkcs11-trace.js';
import { list, oneOf, open, text } from '../../protocol/schema.js';
import { readReport } from '../report-file.js';

/** The subjects of the findings that a team has accepted. */
export type Baseline = ReadonlySet<string>;

const baselineFile = open({
  version: oneOf(1),
  findings: list(open({ subject: text({ max: 1_024 }) }), { max: LIMITS.p11_check_findings_max }),
});

/** @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read */
export function readBaseline(path: string): Baseline {
  const { findings } = readReport(path, baselineFile, 'check');
  return new Set(findings.map(({ subject }) => subject));
}

export interface Verdict extends Omit<CheckReport, 'findings'> {
  /** the findings that fail the job */
  readonly fresh: readonly Finding[];
  readonly accepted: readonly Finding[];
  /** the findings about setting up a token, which every SoftHSM2 suite has */
  readonly setup: readonly Finding[];
  readonly hasBaseline: boolean;
}

export function judgeReport(report: CheckReport, baseline: Baseline | undefined): Verdict {
  const { findings, ...rest } = report;
  const setup = findings.filter(({ kind }) => kind === 'token');
  const others = findings.filter(({ kind }) => kind !== 'token');
  const accepted = others.filter(({ subject }) => baseline?.has(subject));
  const fresh = others.filter(({ subject }) => !baseline?.has(subject));
  return { ...rest, fresh, accepted, setup, hasBaseline: baseline !== undefined };
}

/** Says why a check cannot pass even without findings. */
export function findGap({ calls, omitted, unseen }: Verdict): string | undefined {
  if (unseen) return `${count(unseen, 'call')} could not be recorded, and may have had findings.`;
  if (calls === 0) return 'No call reached Keyspan, so nothing was checked.';
  // a finding that did not fit into the list may be a new one
  if (omitted > 0) return `The list is full, so ${count(omitted, 'more finding')} went unlisted.`;
  return undefined;
}

export const isClean = (verdict: Verdict): boolean =>
  verdict.fresh.length === 0 && findGap(verdict) === undefined;

export const count = (number: number, noun: string): string =>
  `${number} ${noun}${number === 1 ? '' : 's'}`;

/** The findings of one rule, in the order of their occurrence. */
export type Group = readonly [Finding, ...Finding[]];

export const countTimes = (group: Group): number => group.reduce((sum, one) => sum + one.count, 0);

/** Refusals come first, and then the rules that were broken most often. */
export function groupByRule(findings: readonly Finding[]): Group[] {
  const groups = new Map<string, Group>();
  for (const one of findings) {
    const known = groups.get(one.rule);
    groups.set(one.rule, known ? [...known, one] : [one]);
  }
  const rank = ([{ outcome }]: Group): number =>
    outcome === 'refused' || outcome === 'uncertain' ? 0 : 1;
  return [...groups.values()].sort((a, b) => rank(a) - rank(b) || countTimes(b) - countTimes(a));
}
