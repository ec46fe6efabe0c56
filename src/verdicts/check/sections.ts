// The parts of a check's report that change no exit code.
import type { AnyFinding as Finding } from '../../protocol/keyspan/request-check.js';
import { listRemarks, type Remark } from '../../run-analysis/record-text.js';
import { countSubject, joinSubjects } from './group-text.js';
import type { Verdict } from './verdict.js';

export interface Section extends Remark {
  readonly findings: readonly Finding[];
  /** whether the printed report explains each finding in full, instead of showing `lines` */
  readonly isDetailed?: boolean;
}

const SUGGESTION = "Only if a name is random, add this to the baseline's similar finding";

/** Lists what a reader must know, although it changes no exit code. */
export const listAllRemarks = ({ suggestions: lines, ...record }: Verdict): Remark[] => [
  ...(lines.length > 0 ? [{ title: SUGGESTION, lines }] : []),
  ...listRemarks(record),
];

/** The sections that fail nothing. */
export function listSections({ accepted, uncovered, setup, notes }: Verdict): Section[] {
  const advise = ({ subject, advice }: Finding): string => `${subject}: ${advice}`;
  const uncertain = notes.filter(({ outcome }) => outcome === 'uncertain');
  const tolerated = notes.filter(({ outcome }) => outcome !== 'uncertain');
  const sections = [
    { title: 'Accepted by the baseline', findings: accepted, lines: accepted.map(countSubject) },
    {
      title: 'Refused by AWS, but not failing until you update the baseline with --report',
      findings: uncovered,
      lines: uncovered.map(advise),
      isDetailed: true,
    },
    {
      title: 'Token set-up, which differs on CloudHSM and never fails the check',
      findings: setup,
      lines: setup.map(advise),
    },
    {
      title: 'Uncertain, and never fails the check',
      findings: uncertain,
      lines: uncertain.map(advise),
      isDetailed: true,
    },
    {
      title: 'Harmless errors, which programs usually ignore and which never fail the check',
      findings: tolerated,
      lines: [joinSubjects(tolerated)],
    },
  ];
  return sections.filter(({ findings }) => findings.length > 0);
}
