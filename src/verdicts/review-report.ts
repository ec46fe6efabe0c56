// A cluster's review, for the terminal and for CI.
import { line } from '../core/text/printable-text.js';
import type { RemedyStep, Review, ReviewFinding } from '../protocol/cloudhsm/review.js';
import { count, formatRemark, type Remark } from './analysis/record-text.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from './runner/junit.js';
import { explainExitCode, formatFinding, type FindingText } from './finding-text.js';
import { EXIT } from '../terminal/output.js';
import {
  CLI_PROMPT,
  DELETE_TOKENS,
  describeMissing,
  explainKeyCollection,
  failsStrict,
  FINDINGS_SHOWN_MAX,
  FIX_INSTRUCTIONS,
  formatShellSetUp,
  isUnchecked,
  listClientSetUp,
  listHeadlines,
  needsClient,
  USE_KEYSPAN,
} from '../protocol/review-terms.js';

const NAME_COLUMNS = 15;
const KIND_COLUMNS = 'advice'.length;
const UNCHECKED = 'Not checked, or only in part';
const MORE_STEPS = 'Add --steps to see every step of each fix, with its commands.';
const MORE_DETAILS = 'Add --all for the whole report, or --steps for every fix.';

function formatStep({ text, commands, until, irreversible }: RemedyStep, index: number): string[] {
  const number = `${index + 1}. `;
  const margin = ' '.repeat(number.length);
  return [
    `${number}${irreversible ? 'CANNOT BE UNDONE: ' : ''}${text}`,
    ...commands.map((command) => `${margin}  ${command}`),
    ...(until === undefined ? [] : [`${margin}Repeat the last command until it prints ${until}.`]),
  ];
}

function formatRemedies(findings: readonly ReviewFinding[], shownMax: number): string[] {
  const open = findings.filter(({ accepted, steps }) => !accepted && steps.length > 0);
  // one procedure may repair all findings of a rule, and is then not labelled with the first
  const needsLabels = open.length > 1 || findings.some(({ accepted }) => accepted);
  const shown = open
    .slice(0, shownMax)
    .flatMap(({ text, steps }) => [...(needsLabels ? [text] : []), ...steps.flatMap(formatStep)]);
  const hidden = open.length - shownMax;
  return hidden > 0 ? [...shown, `--json has the fixes for the other ${hidden}.`] : shown;
}

const describeSeen = ({ text, accepted }: ReviewFinding): string =>
  accepted ? `${text} (accepted)` : text;

/** @param findings all of one rule */
function formatBlock(
  findings: readonly ReviewFinding[],
  parts: Pick<FindingText, 'seen' | 'why' | 'fix'>,
): string {
  const [first] = findings;
  if (!first) return '';
  const severity = findings.some(({ kind }) => kind === 'fault') ? 'FAULT' : 'Advice';
  return formatFinding({ severity, id: first.rule, title: first.title, ...parts }).join('\n');
}

/** A finding that earlier steps have repaired gets only its heading, and what was seen. */
function formatFindings(findings: readonly ReviewFinding[], shownMax = FINDINGS_SHOWN_MAX): string {
  const hasSteps = findings.some(({ steps }) => steps.length > 0);
  return formatBlock(findings, {
    seen: findings.map(describeSeen),
    why: hasSteps ? findings.slice(0, 1).map(({ harm }) => harm) : [],
    fix: formatRemedies(findings, shownMax),
  });
}

/** The report's opening says what was seen, except for the findings that a baseline accepts. */
function formatBriefly(findings: readonly ReviewFinding[], { isPiped }: ReportOptions): string {
  const open = findings.filter(({ accepted }) => !accepted);
  const showsSeen = isPiped === true || open.length < findings.length;
  return formatBlock(findings, {
    seen: showsSeen ? findings.map(describeSeen) : [],
    why: isPiped ? open.slice(0, 1).map(({ harm }) => harm) : [],
    fix: [...new Set(open.map(({ fix }) => fix))],
  });
}

/**
 * Keeps only the steps that make the review pass, in their shortest form. They need none of the
 * others, because the findings that fail are planned first (review/DESIGN.md).
 */
function shortenSteps(review: Review): Review {
  const findings = review.findings.map((finding) => ({
    ...finding,
    steps: finding.fails ? (finding.runbookSteps ?? finding.steps) : [],
  }));
  return { ...review, findings };
}

const indent = (command: string): string => line`  ${command}`;

/** The fixes are plain `aws` commands, which reach the reader's real account by default. */
function explainTarget(commands: readonly string[], cluster: string, home?: string): string[] {
  // a folder does not show whether its cluster is real
  if (home === undefined) {
    return [
      "The fixes reach your shell's AWS account. If this cluster is in Keyspan, first run:",
      indent(USE_KEYSPAN),
    ];
  }
  const shell = [
    'The fixes are written for AWS. So that they reach Keyspan, and not your account, first run:',
    indent(formatShellSetUp(home)),
  ];
  if (!needsClient(commands)) return shell;
  return [
    ...shell,
    'Then install configure-cli. If your own CA signed the cluster, set CUSTOMER_CA to its file:',
    ...listClientSetUp(cluster).map(indent),
  ];
}

/** Whether a command reads a variable that no command sets. */
function needsVariable(commands: readonly string[]): boolean {
  const read = commands.join('\n').match(/(?<=\$\{)\w+(?=:\?\})/g) ?? [];
  return read.some((name) => !commands.some((command) => command.startsWith(`${name}=`)));
}

function explainRemedies({ findings, cluster }: Review, home?: string): string[] {
  const fixes = findings.filter(({ accepted, steps }) => !accepted && steps.length > 0);
  const commands = fixes.flatMap(({ steps }) => steps).flatMap((step) => step.commands);
  if (commands.length === 0) return [];
  const hasSession = commands.some((command) => command.startsWith(CLI_PROMPT));
  const { order, variables, trouble, session, tokens } = FIX_INSTRUCTIONS;
  const lines = explainTarget(commands, cluster, home);
  if (fixes.length > 1) lines.push(order);
  if (needsVariable(commands)) lines.push(variables);
  lines.push(trouble);
  if (hasSession) lines.push(session, `${tokens} ${DELETE_TOKENS}`);
  return [lines.join('\n')];
}

const listOf = ({ findings }: Review, id: string): ReviewFinding[] =>
  findings.filter(({ rule }) => rule === id);

const UNUSED_INPUT = 'With --strict, the problems with the input fail the review.';
const failsForInput = ({ strict, problems }: Review): boolean => strict && problems.length > 0;

function describeUnchecked(review: Review): string[] {
  const reasons = review.rules.filter(isUnchecked).map(({ id, reason }) => `${id}: ${reason}`);
  return [...reasons, ...explainKeyCollection(review)].map((text) => line`${text}`);
}

const hasLines = ({ lines }: Remark): boolean => lines.length > 0;

const describeProblems = ({ problems }: Review): Remark => ({
  title: 'Problems with the input',
  lines: problems.map((problem) => line`${problem}`),
});

function listRemarks(review: Review): Remark[] {
  const unchecked = { title: UNCHECKED, lines: describeUnchecked(review) };
  return [describeProblems(review), unchecked].filter(hasLines);
}

function countFindings({ findings }: Review): string {
  const fresh = findings.filter(({ accepted }) => !accepted);
  const faults = fresh.filter(({ kind }) => kind === 'fault').length;
  const accepted = findings.length - fresh.length;
  const counts = `${count(faults, 'fault')} and ${count(fresh.length - faults, 'piece')} of advice`;
  return accepted > 0 ? `${counts}, and ${accepted} that the baseline accepts` : counts;
}

function describeOutcome({ passed, findings }: Review): string {
  if (passed) return 'passed';
  return findings.some(({ fails }) => fails)
    ? 'failed'
    : 'failed because its evidence is incomplete';
}

/** None of these lines may look like one that scripts rely on (docs/upgrading.md). */
function formatOpening(review: Review, headlines = listHeadlines(review)): string {
  const columns = Math.max(...headlines.map(({ rule }) => rule.length));
  const unchecked = review.rules.filter(isUnchecked).length;
  return [
    `The review has ${describeOutcome(review)}. It found ${countFindings(review)}.`,
    ...headlines.map(
      ({ kind, rule, text }) =>
        line`  ${kind.padEnd(KIND_COLUMNS)}  ${rule.padEnd(columns)}  ${text}`,
    ),
    ...(unchecked > 0
      ? [`${count(unchecked, 'rule')} could not be checked, or only in part.`]
      : []),
  ].join('\n');
}

function countRules({ rules }: Review): string {
  const tally = (result: string): number => rules.filter((one) => one.result === result).length;
  // a rule that has a finding may still have been unable to check everything
  const partial = rules.filter(isUnchecked).length - tally('not checked');
  return [
    `Rules: ${tally('passed')} passed, ${tally('not checked')} not checked, `,
    partial > 0 ? `${partial} checked only in part, ` : '',
    `${tally('not applicable')} not applicable.`,
  ].join('');
}

/** The opening has the verdict, so this has only what that does not say. */
function formatClosing(review: Review): string {
  const { findings, production, missing, passed } = review;
  const hasAdvice = findings.some(({ kind, accepted }) => kind === 'advice' && !accepted);
  return [
    countRules(review),
    ...(hasAdvice && !production ? ['Advice fails the review only with --production.'] : []),
    ...(missing.length > 0 ? [describeMissing(review)] : []),
    ...(passed ? [] : [explainFailure(review)]),
  ].join('\n');
}

/** The rules that only `--all` lists. */
function listQuietRules({ rules }: Review): Remark[] {
  const passed = rules.filter(({ result }) => result === 'passed');
  const exempt = rules.filter(({ result }) => result === 'not applicable');
  return [
    { title: 'Passed', lines: passed.map(({ id, expectation }) => `${expectation} [${id}]`) },
    { title: 'Not applicable', lines: exempt.map(({ id, reason = '' }) => line`${id}: ${reason}`) },
  ].filter(hasLines);
}

function explainFailure(review: Review): string {
  const nameFailing = (wanted: ReviewFinding['kind']): string => {
    const failing = review.findings.filter(({ fails, kind }) => fails && kind === wanted);
    return [...new Set(failing.map(({ rule }) => rule))].join(', ');
  };
  const faults = nameFailing('fault');
  const advice = nameFailing('advice');
  const reasons: string[] = [];
  if (faults) reasons.push(`faults fail the review (${faults})`);
  if (advice) reasons.push(`advice fails the review with --production (${advice})`);
  if (review.missing.length > 0) reasons.push('an essential input is missing');
  if (review.inDoubt.length > 0) {
    reasons.push(`an unknown value may hide a finding (${review.inDoubt.join(', ')})`);
  }
  if (review.strict && review.rules.some(failsStrict)) {
    reasons.push('--strict requires every rule to be checked');
  }
  if (failsForInput(review)) reasons.push('--strict allows no problem with the input');
  return explainExitCode(EXIT.failed, reasons);
}

interface ReportOptions {
  /** leave nothing out but steps, and also list the rules that have passed or do not apply */
  readonly all?: boolean | undefined;
  /** print every step of every finding, and none of the runbook's stages */
  readonly steps?: boolean | undefined;
  /** give every finding its lines `Seen:` and `Why:`, because a log's reader cannot ask for more */
  readonly isPiped?: boolean | undefined;
  /** the installation that has the cluster; absent for the review of a folder */
  readonly home?: string | undefined;
}

const groupByRule = (review: Review): ReviewFinding[][] =>
  [...new Set(review.findings.map(({ rule }) => rule))].map((id) => listOf(review, id));

const formatAllSteps = (review: Review, home?: string): string[] => [
  ...explainRemedies(review, home),
  ...groupByRule(review).map((findings) => formatFindings(findings, Infinity)),
];

const hasHiddenSteps = ({ accepted, fails, steps, runbookSteps }: ReviewFinding): boolean =>
  !accepted && steps.length > 0 && (!fails || runbookSteps !== undefined);

const formatRule = (findings: readonly ReviewFinding[], options: ReportOptions): string =>
  findings.some(({ fails }) => fails) ? formatFindings(findings) : formatBriefly(findings, options);

function formatNeededSteps(review: Review, options: ReportOptions): string[] {
  const short = shortenSteps(review);
  const blocks = groupByRule(short).map((findings) => formatRule(findings, options));
  const hint = review.findings.some(hasHiddenSteps) ? [MORE_STEPS] : [];
  return [...explainRemedies(short, options.home), ...blocks, ...hint];
}

const isFault = ({ kind }: ReviewFinding): boolean => kind === 'fault';

/** @param findings all of one rule */
function formatAdviceLine(findings: readonly ReviewFinding[]): string[] {
  const [first] = findings;
  if (!first) return [];
  const text =
    findings.length > 1 ? `${first.title} (${findings.length} findings).` : describeSeen(first);
  return [line`Advice [${first.rule}]: ${text}`];
}

/** For whoever is on call: the faults in full, and of the rest only what may hide another. */
function formatFaults(review: Review, options: ReportOptions): string {
  const { missing, inDoubt } = review;
  const short = shortenSteps(review);
  const { faults = [], advice = [] } = Object.groupBy(groupByRule(short), (findings) =>
    findings.some(isFault) ? 'faults' : 'advice',
  );
  const notes = listHeadlines(review).filter(({ kind }) => kind === 'note');
  const isInDoubt = inDoubt.length > 0;
  const remarks = isInDoubt ? listRemarks(review) : [describeProblems(review)].filter(hasLines);
  return [
    formatOpening(review, notes),
    ...explainRemedies({ ...review, findings: faults.flat() }, options.home),
    ...faults.map((findings) => formatRule(findings, options)),
    ...(advice.length > 0 ? [advice.flatMap(formatAdviceLine).join('\n')] : []),
    ...remarks.map((remark) => formatRemark(remark).join('\n')),
    [
      MORE_DETAILS,
      ...(missing.length > 0 ? [describeMissing(review)] : []),
      explainFailure(review),
    ].join('\n'),
  ].join('\n\n');
}

export function formatReview(review: Review, options: ReportOptions = {}): string {
  const { all, steps, home } = options;
  const hasFault = review.findings.some((finding) => finding.fails && isFault(finding));
  if (hasFault && !all && !steps) return formatFaults(review, options);
  const entries = Object.entries(review.summary).map(
    ([name, value]) => line`${name.padEnd(NAME_COLUMNS)}${value}`,
  );
  const findings = steps ? formatAllSteps(review, home) : formatNeededSteps(review, options);
  const remarks = [...(all ? listQuietRules(review) : []), ...listRemarks(review)];
  return [
    formatOpening(review),
    entries.join('\n'),
    ...findings,
    ...remarks.map((remark) => formatRemark(remark).join('\n')),
    formatClosing(review),
  ].join('\n\n');
}

export function formatJunit(review: Review): string {
  const rules = review.rules.map((rule): TestCase => {
    const { id: name, title, result, reason = result } = rule;
    const findings = listOf(review, name);
    const text = formatFindings(findings);
    if (findings.some(({ fails }) => fails)) return { name, failure: { message: title, text } };
    const failsUnchecked = review.strict ? failsStrict(rule) : review.inDoubt.includes(name);
    if (failsUnchecked) return { name, failure: { message: reason, text } };
    return result === 'passed' ? { name } : { name, skipped: reason, output: text || undefined };
  });
  const failure = { message: describeMissing(review), text: '' };
  const inputs = review.missing.length > 0 ? [{ name: 'inputs', failure }] : [];
  if (failsForInput(review)) {
    inputs.push({ name: 'files', failure: { message: UNUSED_INPUT, text: '' } });
  }
  // the unchecked rules are test cases already
  const remarks = [describeProblems(review)].filter(hasLines);
  return formatJunitSuite('cluster review', [...inputs, ...rules, ...remarks.map(toSkippedCase)]);
}
