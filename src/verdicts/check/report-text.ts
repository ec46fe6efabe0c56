// The printed report of a check.
import { LIMITS } from '../../core/limits.js';
import { printable } from '../../core/text/printable-text.js';
import { RULES } from '../../protocol/cloudhsm/rules.js';
import {
  isAboutRequest,
  isAboutSeed,
  type AnyFinding as Finding,
} from '../../protocol/keyspan/request-check.js';
import { formatFailures } from '../../record/evidence.js';
import { AWS_RULES } from '../../protocol/aws/rules.js';
import { formatCall, formatCaller } from '../../terminal/trace-text.js';
import { nameForJava } from '../runner/java-names.js';
import { count, formatRemark, listRemarks, type Remark } from '../../record/record-text.js';
import { nameCurves } from './curve-names.js';
import { countTimes, findObstacle, groupByRule, type Group, type Verdict } from './verdict.js';

/** Lines that belong together. Blank lines separate blocks. */
type Block = readonly string[];

const RUNNING_SHOWN = 8;
const REMARK_LINES_SHOWN = 2;
const LABELS = 'Refused|Why|First request|Instead|In the test|\\w+ requests|Not checked|"pattern"';
const NEVER_CUT = new RegExp(String.raw`^ *(?:${LABELS}): |^\S.*\.$`);
const WITHOUT_FIPS = 'FIPS mode is off, although it is the default on AWS. --fips turns it on.';
const ALL_RULES = { ...RULES, ...AWS_RULES };

export const nameOutcome = ({ outcome }: Finding): string =>
  outcome.charAt(0).toUpperCase() + outcome.slice(1);

export function formatHeadline({
  target,
  calls,
  requests,
  fresh,
  hasBaseline,
  gaps,
}: Verdict): string {
  const noun = hasBaseline ? 'new finding' : 'finding';
  const found = fresh.length === 0 ? `no ${noun}s` : count(fresh.length, noun);
  const mode = target === 'cloudhsm-fips' ? ' (FIPS mode)' : '';
  const [ofCalls, ofRequests] = [count(calls, 'PKCS #11 call'), count(requests, 'AWS request')];
  const isUnrecorded = calls === 0 && gaps.some(({ kind }) => kind === 'unrecorded-calls');
  if (isUnrecorded) return `AWS check: ${found} in ${ofRequests}.`;
  if (requests === 0) return `CloudHSM check${mode}: ${found} in ${ofCalls}.`;
  if (calls === 0) return `No PKCS #11 call arrived. AWS check: ${found} in ${ofRequests}.`;
  return `CloudHSM check${mode}: ${found} in ${ofCalls} and ${ofRequests}.`;
}

/** Only the JCE provider makes these, and PKCS #11 does not have them. */
const JAVA_ONLY = /^C_(?:DeriveSecret|ExtractKey)/;

export const nameFunction = (text: string): string =>
  text.replace(JAVA_ONLY, (name) => nameForJava(name) ?? name);

export const nameCaller = (finding: Finding): string =>
  isAboutRequest(finding) ? finding.firstCall.caller : formatCaller(finding.firstCall);

function formatExample(finding: Finding): string {
  if (!isAboutRequest(finding)) {
    return `${nameCaller(finding)} ${nameFunction(formatCall(finding.firstCall))}`;
  }
  const { function: action, caller, resource } = finding.firstCall;
  return `${action} by ${caller}${resource === undefined ? '' : ` on ${resource}`}`;
}

const countSubject = (one: Finding): string => `${one.subject} (${count(one.count, 'time')})`;

/** Joins subjects, without repeating a beginning such as "CKA_EC_PARAMS is". */
function joinSubjects(findings: readonly Finding[]): string {
  const subjects = findings.map(({ subject }) => nameCurves(subject));
  const [prefix = ''] = /^\S+ (?:is|has) /.exec(subjects[0] ?? '') ?? [];
  const isShared = subjects.every((one) => one.startsWith(prefix));
  return subjects.map((one, i) => (i > 0 && isShared ? one.slice(prefix.length) : one)).join(', ');
}

function formatHeading(group: Group): string {
  const [first] = group;
  const title = group.length === 1 ? first.subject : ALL_RULES[first.rule].title;
  return `${nameOutcome(first)}: ${title} (${count(countTimes(group), 'time')}) [${first.rule}]`;
}

/** @param shown the examples of earlier groups, to which this one's is added */
export function formatGroup(group: Group, shown = new Set<string>()): Block {
  const [first] = group;
  const { rule, firstCall, reason, advice } = first;
  const hasOneReason = group.every((one) => one.reason === reason);
  const hasOneAdvice = group.every((one) => one.advice === advice);
  const example = formatExample(first);
  const repeated = `the ${nameFunction(firstCall.function)} of ${nameCaller(first)} above`;
  const call = shown.has(example) ? repeated : example;
  shown.add(example);
  const advices = new Set(group.map((one) => one.advice));
  const byAdvice = [...advices].flatMap((text) => {
    const subjects = joinSubjects(group.filter((one) => one.advice === text));
    // the lines for a seed must not be cut off
    if (!hasOneAdvice && isAboutRequest(first)) return [`  ${subjects}`, `    Instead: ${text}`];
    return `  ${subjects}${hasOneAdvice ? '' : `: ${text}`}`;
  });
  return [
    formatHeading(group),
    ...(group.length > 1 ? byAdvice : []),
    `  Why: ${hasOneReason ? reason : ALL_RULES[rule].reason}.`,
    ...(isAboutSeed(first)
      ? []
      : [`  First ${isAboutRequest(first) ? 'request' : 'call'}: ${call}`]),
    ...(firstCall.test === undefined ? [] : [`  In the test: ${firstCall.test}`]),
    ...(hasOneAdvice ? [`  Instead: ${advice}`] : []),
  ];
}

interface Section extends Remark {
  readonly findings: readonly Finding[];
}

const SUGGESTION = "Only if a name is random, add this to the baseline's similar finding";

/** Lists what a reader must know, although it changes no exit code. */
export const listAllRemarks = ({ suggestions: lines, ...record }: Verdict): Remark[] => [
  ...(lines.length > 0 ? [{ title: SUGGESTION, lines }] : []),
  ...listRemarks(record),
];

/** The sections that fail nothing. */
export function listSections({ accepted, uncovered, setup, notes }: Verdict): Section[] {
  const advise = (one: Finding): string => `${one.subject}: ${one.advice}`;
  const uncertain = notes.filter(({ outcome }) => outcome === 'uncertain');
  const tolerated = notes.filter(({ outcome }) => outcome !== 'uncertain');
  const sections = [
    { title: 'Accepted by the baseline', findings: accepted, lines: accepted.map(countSubject) },
    {
      title: 'Refused by AWS, but not failing until you update the baseline with --report',
      findings: uncovered,
      lines: uncovered.map(advise),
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
    },
    {
      title: 'Harmless errors, which programs usually ignore and which never fail the check',
      findings: tolerated,
      lines: [joinSubjects(tolerated)],
    },
  ];
  return sections.filter(({ findings }) => findings.length > 0);
}

function formatCounts(counts: Readonly<Record<string, number>>): string {
  const sorted = Object.entries(counts).sort(([, a], [, b]) => b - a);
  return sorted.map(([name, times]) => `${name} (${times})`).join(', ') || 'none';
}

function describeRunning(names: readonly string[]): string {
  const shown = names.length > RUNNING_SHOWN ? [...names.slice(0, RUNNING_SHOWN), '…'] : names;
  const verb = names.length > 1 ? 'were' : 'was';
  return `later calls of ${shown.join(', ')}, which ${verb} still running`;
}

/** What the check saw, and what it could not see. */
export function listCoverage(verdict: Verdict): string[] {
  const { calls, requests, actions, programs, mechanisms, unchecked, running } = verdict;
  const { failedCalls, earlierKeys, ambiguousKeys, unknownObjects, unwrappedKeys } = unchecked;
  const ignored = verdict.selection?.ignored ?? [];
  const unjudged = [
    ignored.length > 0 && `the calls of ${ignored.join(', ')}, which --program left out`,
    running.length > 0 && describeRunning(running),
    earlierKeys > 0 && `the templates of ${count(earlierKeys, 'key')} from before the run`,
    ambiguousKeys > 0 && `the uses of ${count(ambiguousKeys, 'key')} without a unique label or id`,
    failedCalls > 0 && `${count(failedCalls, 'call')} that the library refused too`,
    verdict.failedRequests > 0 &&
      `${count(verdict.failedRequests, 'AWS request')} that Keyspan refused too`,
    unwrappedKeys > 0 && `the size or curve of ${count(unwrappedKeys, 'unused unwrapped key')}`,
    unknownObjects > 0 && count(unknownObjects, 'unreadable object'),
    'code that did not run',
  ];
  const ofCalls = [
    `Calls by program: ${formatCounts(programs)}`,
    `Mechanisms: ${formatCounts(mechanisms)}`,
    ...(calls > 0 && verdict.target !== 'cloudhsm-fips' ? [WITHOUT_FIPS] : []),
  ];
  return [
    ...(calls > 0 || requests === 0 ? ofCalls : []),
    ...(requests > 0 ? [`AWS requests: ${formatCounts(actions)}`] : []),
    ...formatFailures(verdict),
    `Not checked: ${unjudged.filter(Boolean).join('; ')}.`,
  ];
}

const toLines = (blocks: readonly Block[]): string[] =>
  blocks
    .filter((block) => block.length > 0)
    .flatMap((block, i) => (i === 0 ? block : ['', ...block]))
    .map((one) => printable(nameCurves(one)));

export const formatBlock = (block: Block): string => toLines([block]).join('\n');

function listOpening(verdict: Verdict): Block {
  return [formatHeadline(verdict), findObstacle(verdict)].filter((one) => one !== undefined);
}

function listWhole(verdict: Verdict): string[] {
  const shown = new Set<string>();
  return toLines([
    listOpening(verdict),
    ...groupByRule(verdict.fresh).map((group) => formatGroup(group, shown)),
    ...[...listAllRemarks(verdict), ...listSections(verdict)].map(formatRemark),
    listCoverage(verdict),
  ]);
}

export const formatReport = (verdict: Verdict): string => listWhole(verdict).join('\n');

function shortenRemark({ title, lines }: Remark): Remark {
  const more = lines.length - REMARK_LINES_SHOWN;
  return { title, lines: more > 1 ? [...lines.slice(0, -more), `… and ${more} more`] : lines };
}

/** Shows the first groups in detail, the next ones in a line each, and counts the rest. */
function listShort(verdict: Verdict, sizes: { detailed: number; listed: number }): string[] {
  const groups = groupByRule(verdict.fresh);
  const [shown, rest] = [new Set<string>(), groups.slice(sizes.detailed)];
  const headings = rest.slice(0, sizes.listed).map(formatHeading);
  const more = rest.length - headings.length;
  return toLines([
    listOpening(verdict),
    ...groups.slice(0, sizes.detailed).map((group) => formatGroup(group, shown)),
    [...headings, ...(more > 0 ? [`… and ${count(more, 'more rule')}`] : [])],
    listAllRemarks(verdict).map(shortenRemark).flatMap(formatRemark),
    listSections(verdict).flatMap(({ title, findings }) => [
      `${title}:`,
      `  ${joinSubjects(findings)}`,
    ]),
    listCoverage(verdict),
  ]);
}

/** Shortens the report to one screen, of which one line is left to say where the rest is. */
export function formatSummary(verdict: Verdict): { text: string; isWhole: boolean } {
  const { p11_check_summary_lines: height, p11_check_summary_columns: width } = LIMITS;
  const whole = listWhole(verdict);
  let lines = whole;
  const { length } = groupByRule(verdict.fresh);
  const sizes = { detailed: length, listed: length };
  while (lines.length >= height && sizes.listed >= 0) {
    lines = listShort(verdict, sizes);
    if (sizes.detailed > 1) sizes.detailed -= 1;
    else sizes.listed -= 1;
  }
  // the explanations are few and must be complete, but lists and calls can have any length
  const isCut = (one: string): boolean => one.length > width && !NEVER_CUT.test(one);
  const text = lines.map((one) => (isCut(one) ? `${one.slice(0, width - 1)}…` : one)).join('\n');
  const losesNames = lines.some((one) => isCut(one) && !one.startsWith('  First call: '));
  return { text, isWhole: lines === whole && !losesNames };
}
