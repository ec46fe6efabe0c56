// The findings that a team has accepted (docs/guides/check.md).
import { LIMITS } from '../../core/limits.js';
import {
  isAboutRequest,
  type AnyFinding as Finding,
} from '../../protocol/keyspan/request-check.js';
import type { WasteNote } from '../../protocol/keyspan/waste.js';
import {
  anything,
  int,
  list,
  oneOf,
  open,
  optional,
  text,
  type Infer,
} from '../../protocol/schema.js';
import { keepNotes, readReport } from '../runner/report-file.js';
import type { WholeReport } from './report.js';

const words = text({ max: 4_096 });
const entry = open({
  rule: optional(words),
  subject: words,
  stableSubject: optional(words),
  /** written by hand. A subject may have a literal `*`, so it cannot be the pattern itself */
  pattern: optional(words),
  note: optional(anything),
});
type Entry = Infer<typeof entry>;

const baselineFile = open({
  version: oneOf(1),
  calls: optional(int({ min: 0 })),
  // as many about calls as about requests
  findings: list(entry, { max: 2 * LIMITS.p11_check_findings_max }),
  notes: optional(list(entry, { max: 3 * LIMITS.p11_check_findings_max })),
  waste: optional(list(entry, { max: LIMITS.p11_check_findings_max })),
});

export interface Baseline {
  readonly entries: readonly Entry[];
  /** the entries that failed nothing, and so accept nothing */
  readonly notes?: readonly Entry[] | undefined;
  readonly hadCalls: boolean;
}

/** @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read */
export function readBaseline(path: string): Baseline {
  const { findings, notes, waste = [], calls = 0 } = readReport(path, baselineFile, 'check');
  return { entries: [...findings, ...waste], notes, hadCalls: calls > 0 };
}

/** A `*` stands for any text. */
function matches(pattern: string, subject: string): boolean {
  const [first = '', ...middle] = pattern.split('*');
  const last = middle.pop();
  if (last === undefined) return subject === first;
  let at = first.length;
  for (const part of middle) {
    const found = subject.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return subject.startsWith(first) && subject.slice(at).endsWith(last);
}

type Acceptable = Finding | WasteNote;

const stabilize = (finding: Acceptable): string =>
  ('stableSubject' in finding ? finding.stableSubject : undefined) ?? finding.subject;

const fitsPattern = ({ pattern, rule }: Entry, finding: Acceptable): boolean =>
  pattern !== undefined &&
  (rule ?? finding.rule) === finding.rule &&
  (matches(pattern, finding.subject) || matches(pattern, stabilize(finding)));

const hasSubject = ({ subject }: Entry, finding: Acceptable): boolean =>
  subject === finding.subject;

const isAlike = (saved: Entry, finding: Acceptable): boolean =>
  hasSubject(saved, finding) || saved.stableSubject === stabilize(finding);

/** Finds the entry that accepts a finding. */
export const findEntry = ({ entries }: Baseline, finding: Acceptable): Entry | undefined =>
  entries.find((saved) => fitsPattern(saved, finding)) ??
  entries.find((saved) => isAlike(saved, finding));

/** A report that replaces the baseline must not lose its patterns and notes. */
export function keepEdits(report: WholeReport, baseline: Baseline | undefined): WholeReport {
  if (!baseline) return report;
  const saved = [...baseline.entries, ...(baseline.notes ?? [])];
  const keep = <T extends Acceptable>(findings: readonly T[]): T[] =>
    keepNotes(findings, saved, [hasSubject, isAlike, fitsPattern]).map((finding) => ({
      ...finding,
      pattern: findEntry(baseline, finding)?.pattern,
    }));
  const { findings, notes, waste } = report;
  return { ...report, findings: keep(findings), notes: keep(notes), waste: keep(waste) };
}

/** Keeps the words with which both texts begin and end. */
function generalize(one: string, other: string): string {
  const [a = [], b = []] = [one, other].map((subject) => subject.split(/([^\dA-Za-z])/));
  const countSame = (x: string[], y: string[]): number =>
    x.findIndex((word, at) => word !== y[at] || at === x.length - 1);
  const start = countSame(a, b);
  const end = countSame(a.slice(start).reverse(), b.slice(start).reverse());
  return `${a.slice(0, start).join('')}*${a.slice(a.length - end).join('')}`;
}

/**
 * A new finding may be an old one with another random name, if one of its rule has not recurred.
 */
export function suggestPatterns(
  baseline: Baseline,
  { fresh, accepted }: Record<'fresh' | 'accepted', readonly Finding[]>,
): string[] {
  const used = new Set(accepted.map((one) => findEntry(baseline, one)));
  const suggest = (finding: Finding): string[] =>
    baseline.entries
      .filter((one) => one.rule === finding.rule && !used.has(one))
      .map((one) => generalize(one.stableSubject ?? one.subject, stabilize(finding)))
      .sort((a, b) => b.length - a.length)
      .slice(0, 1);
  // the subjects of PKCS #11 calls have sizes and mechanisms, which are never random
  const patterns = new Set(fresh.filter(isAboutRequest).flatMap(suggest));
  return [...patterns].map((pattern) => `"pattern": ${JSON.stringify(pattern)}`);
}
