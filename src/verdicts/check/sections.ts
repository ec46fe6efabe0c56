// The parts of a check's report that follow its failing findings.
import { FIPS_RULES } from '../../protocol/rules/call-rules.js';
import {
  isAboutRequest,
  type AnyFinding as Finding,
} from '../../protocol/keyspan/request-check.js';
import { listRemarks, type Remark } from '../analysis/record-text.js';
import type { FindingText } from '../finding-text.js';
import { countSubject, describeGroup, joinSubjects, type GroupOptions } from './group-text.js';
import { groupByRule, type Verdict } from './verdict.js';
import { describeWaste, formatWasteLine } from './waste-text.js';

export interface Section extends Remark {
  /** the full text of each rule */
  readonly details: readonly FindingText[];
  /** what a summary shows if it has no room for `lines` */
  readonly brief: string;
  /** follows `details` */
  readonly hints?: readonly string[];
  readonly isFailing?: boolean;
  /** whether the printed report shows `details` instead of `lines` */
  readonly isDetailed?: boolean;
}

const UNKNOWN_TESTS = [
  'If these repetitions come from separate tests, name the tests so that each counts alone, ' +
    'or accept them with --baseline.',
  'A test kit names them: add the plugin of keyspan/vitest/config, ' +
    "or give each test pytest's fixture keyspan,",
  "JUnit's @KeyspanTest or Go's keyspan.Start. " +
    'With Jest or node:test, call beginTest of keyspan/testing in a hook.',
];
const SUGGESTION = "Only if a name is random, add this to the baseline's similar finding";
const OTHER_MODE: Remark = {
  title: 'If your cluster on AWS is not in FIPS mode',
  lines: ['Give keyspan check the option --no-fips, or give Keyspan the setting fips: false.'],
};

const STOPPED_EARLY: Remark = {
  title: 'Keyspan refused requests as AWS does, which may have stopped the program early',
  lines: [
    'To find every violation in one run, use keyspan check --no-enforce, and remove --enforce ' +
      'from any kit or command inside it.',
  ],
};

const wasEnforced = (finding: Finding): boolean =>
  isAboutRequest(finding) && finding.wasEnforced === true;

/** Lists what a reader must know, although it changes no exit code. */
export const listAllRemarks = ({ suggestions: lines, ...record }: Verdict): Remark[] => [
  ...(lines.length > 0 ? [{ title: SUGGESTION, lines }] : []),
  ...(record.fresh.some(({ rule }) => rule in FIPS_RULES) ? [OTHER_MODE] : []),
  ...(record.fresh.some(wasEnforced) ? [STOPPED_EARLY] : []),
  ...listRemarks(record),
];

export function listSections(verdict: Verdict, options?: GroupOptions): Section[] {
  const sections = [...listWasteSections(verdict), ...listFindingSections(verdict, options)];
  return sections.filter(({ details }) => details.length > 0);
}

function listWasteSections({ freshWaste, acceptedWaste, failOnWaste }: Verdict): Section[] {
  const hints = freshWaste.some(({ test }) => test === undefined) ? UNKNOWN_TESTS : [];
  const accepted = acceptedWaste.map(({ subject }) => subject);
  return [
    {
      title: failOnWaste
        ? 'Wasteful, and fails the check because of --fail-on-waste'
        : 'Wasteful, but fails the check only with --fail-on-waste',
      details: describeWaste(freshWaste),
      hints,
      lines: [...freshWaste.map(formatWasteLine), ...hints],
      brief: freshWaste.map(({ subject }) => subject).join(', '),
      isDetailed: true,
      isFailing: failOnWaste,
    },
    {
      title: 'Wasteful, but accepted by the baseline',
      details: describeWaste(acceptedWaste),
      lines: accepted,
      brief: accepted.join(', '),
    },
  ];
}

/** Findings with the same advice share a line. */
const listAdvice = (findings: readonly Finding[]): string[] =>
  [...Map.groupBy(findings, ({ advice }) => advice)].map(
    ([advice, group]) => `${joinSubjects(group)}: ${advice}`,
  );

/** The findings that fail nothing. */
function listFindingSections(
  { accepted, setup, notes }: Verdict,
  options?: GroupOptions,
): Section[] {
  const uncertain = notes.filter(({ outcome }) => outcome === 'uncertain');
  const tolerated = notes.filter(({ outcome }) => outcome !== 'uncertain');
  const sections = [
    { title: 'Accepted by the baseline', findings: accepted, lines: accepted.map(countSubject) },
    {
      title: 'Token set-up, which differs on CloudHSM and never fails the check',
      findings: setup,
      lines: listAdvice(setup),
    },
    {
      title: 'Uncertain, and never fails the check',
      findings: uncertain,
      lines: listAdvice(uncertain),
      isDetailed: true,
    },
    {
      title: 'Harmless errors, which programs usually ignore and which never fail the check',
      findings: tolerated,
      lines: [joinSubjects(tolerated)],
    },
  ];
  return sections.map(({ findings, ...section }) => {
    const details = groupByRule(findings).map((group) => describeGroup(group, options));
    return Object.assign(section, { details, brief: joinSubjects(findings) });
  });
}
