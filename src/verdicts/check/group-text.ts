// The words for the findings of one rule.
import { CHECK_RULES, describeProblem } from '../../protocol/rules/check-rules.js';
import {
  isAboutRequest,
  isAboutSeed,
  type AnyFinding as Finding,
} from '../../protocol/keyspan/request-check.js';
import { count } from '../analysis/record-text.js';
import { formatCall, formatCaller } from '../../terminal/trace-text.js';
import { capitalize } from '../../core/text/capitalize.js';
import { indent, type FindingText } from '../finding-text.js';
import { nameForJava } from '../runner/java-names.js';
import { nameCurves } from './curve-names.js';
import { countTimes, type Group } from './verdict.js';

/** Only the JCE provider makes these, and PKCS #11 does not have them. */
const JAVA_ONLY = /^C_(?:DeriveSecret|ExtractKey)/;

const nameFunction = (text: string): string =>
  text.replace(JAVA_ONLY, (name) => nameForJava(name) ?? name);

const nameCaller = (finding: Finding): string =>
  isAboutRequest(finding) ? finding.firstCall.caller : formatCaller(finding.firstCall);

function formatExample(finding: Finding): string {
  if (!isAboutRequest(finding)) {
    return `${nameCaller(finding)} ${nameFunction(formatCall(finding.firstCall))}`;
  }
  const { function: action, caller, resource } = finding.firstCall;
  return `${action} by ${caller}${resource === undefined ? '' : ` on ${resource}`}`;
}

export const countSubject = (finding: Finding): string =>
  `${finding.subject} (${count(finding.count, 'time')})`;

/** Joins subjects, without repeating a beginning such as "CKA_EC_PARAMS is". */
export function joinSubjects(findings: readonly Finding[]): string {
  const [first = '', ...others] = findings.map(({ subject }) => nameCurves(subject));
  const [prefix = ''] = /^\S+ (?:is|has) /.exec(first) ?? [];
  const shared = others.every((subject) => subject.startsWith(prefix)) ? prefix.length : 0;
  return [first, ...others.map((subject) => subject.slice(shared))].join(', ');
}

/** A finding in one line, for JUnit and the recap. Scripts rely on its form (docs/upgrading.md). */
export function formatMessage(group: Group): string {
  const [{ outcome, rule, subject }] = group;
  const title = group.length === 1 ? subject : CHECK_RULES[rule].title;
  return `${capitalize(outcome)}: ${title} (${count(countTimes(group), 'time')}) [${rule}]`;
}

function listOrigin(
  finding: Finding,
  { earlier = [], cutCall = (line) => line }: GroupOptions,
): string[] {
  if (isAboutSeed(finding)) return [];
  const { function: name, test } = finding.firstCall;
  const example = formatExample(finding);
  const isRepeated = earlier.some(([first]) => formatExample(first) === example);
  const call = isRepeated ? `the ${nameFunction(name)} of ${nameCaller(finding)} above` : example;
  const first = isAboutRequest(finding)
    ? `First request: ${call}`
    : cutCall(`First call: ${nameCurves(call)}`);
  return test === undefined ? [first] : [first, `In the test: ${test}`];
}

/** Gives a line to each sentence. */
export const splitAdvice = (advice: string): string[] => advice.split(/(?<=\.) (?=[A-Z])/);

/** Whether the advice shows by itself which attribute, user or role it is about. */
function namesItsSubject({ subject, advice }: Finding): boolean {
  const [name] = /CKA_\w+|(?:role|user)\/\S+$/.exec(subject) ?? [];
  return name !== undefined && advice.includes(`${name} `);
}

function listFixes(rule: Finding['rule'], findings: readonly Finding[]): string[] {
  const fixes = [...new Set(findings.map(({ advice }) => advice))];
  if (fixes.length === 1 || findings.every(namesItsSubject)) return fixes.flatMap(splitAdvice);
  // some rules put a detail before their usual advice, which need not be repeated
  const { advice: usual } = CHECK_RULES[rule];
  if (fixes.every((fix) => fix.endsWith(usual))) {
    const details = fixes.map((fix) => fix.slice(0, -usual.length).trim()).filter(Boolean);
    return [...details, usual].flatMap(splitAdvice);
  }
  return fixes.flatMap((fix) => [
    `For "${joinSubjects(findings.filter(({ advice }) => advice === fix))}":`,
    ...indent(splitAdvice(fix)),
  ]);
}

export interface GroupOptions {
  /** the groups that are printed above this one, whose calls need not be repeated */
  readonly earlier?: readonly Group[];
  /** further subjects are only counted */
  readonly subjectsMax?: number;
  /** cuts the line with a PKCS #11 call, whose arguments can have any length */
  readonly cutCall?: (line: string) => string;
}

export function describeGroup(group: Group, options: GroupOptions = {}): FindingText {
  const [first] = group;
  const shown = group.slice(0, options.subjectsMax);
  const subjects = shown.map(countSubject);
  if (shown.length < group.length) subjects.push(`… and ${group.length - shown.length} more`);
  return {
    severity: capitalize(first.outcome),
    id: first.rule,
    title: describeProblem(first),
    seen: [...subjects, ...listOrigin(first, options)],
    why: [...new Set(shown.map(({ reason }) => `${capitalize(reason)}.`))],
    fix: listFixes(first.rule, shown),
  };
}
