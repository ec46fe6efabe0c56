// The report of `xks check`, for the terminal and for CI.
import { line } from '../../core/text/printable-text.js';
import { count } from '../analysis/record-text.js';
import { EXIT } from '../../terminal/output.js';
import { explainExitCode } from '../finding-text.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from '../runner/junit.js';
import { LATENCY, type ProxyReport } from './examination.js';
import type { ReportedExchange } from './exchange.js';
import { formatFailure, formatFailures } from './failure-text.js';
import type { Failure, Finding, UntestedClause } from './judge.js';
import type { LatencyReport } from './latency.js';

const NAMED_IDS_MAX = 4;
const INDENT = ' '.repeat(8);
const UNSEEN =
  'No test from outside shows that the cipher is AES-GCM and no ' +
  'other, that the health check is deep ' +
  'and recent, or that no plaintext is logged.';

const isFailure = (finding: Finding): finding is Failure => !finding.passed;

function describeLoad(latency: LatencyReport): ReportedExchange | undefined {
  const { rate, seconds, requests, failed, throttled, dropped, median, p99, max } = latency;
  if (requests === 0) return undefined;
  const others = throttled > 0 ? `, and ${throttled} were throttled` : '';
  const stalled = dropped > 0 ? `; ${dropped} more do not count, because the check stalled` : '';
  return {
    sent:
      `${requests} Encrypt and Decrypt requests, ${rate} a second for ` +
      `${seconds} s; ${failed} failed${others}${stalled}`,
    answered: `half within ${median} ms, 99 % within ${p99} ms, all within ${max} ms`,
  };
}

function judgeLatency({ clauses, latency }: ProxyReport): Finding {
  const { passed, exchange = describeLoad(latency) } = latency;
  if (passed) return { ...LATENCY, passed, exchange };
  const { reason = '', title = '', why = '', fix = '' } = latency;
  const expected = 'a correct answer within 250 ms, for at least 99 % of the requests';
  const failure = { ...LATENCY, passed, reason, exchange, expected, title, why, fix };
  // a request without an answer has failed its own clause too
  const same = clauses.filter(isFailure).find((clause) => clause.fix === fix);
  return same ? { ...failure, groupedWith: same.id } : failure;
}

/** The clauses that were tested, with the latency as the last one. */
export function listFindings(report: ProxyReport): Finding[] {
  if (report.untested.some(({ id }) => id === LATENCY.id)) return [...report.clauses];
  return [...report.clauses, judgeLatency(report)];
}

export const listFailures = (report: ProxyReport): Failure[] =>
  listFindings(report).filter(isFailure);

/** A clause's line. Scripts search for its text. */
export function formatResult(result: Finding | UntestedClause): string {
  const { id, rule } = result;
  if (!('passed' in result)) return line`skipped ${rule} [${id}]: ${result.reason}`;
  return result.passed ? line`passed  ${rule}` : line`FAILED  ${rule} [${id}]: ${result.reason}`;
}

/** The skipped clauses that fail the check. */
const listRequired = ({ strict, untested }: ProxyReport): UntestedClause[] =>
  untested.filter(({ notApplicable, requestedBy }) => (strict ? !notApplicable : requestedBy));

function explainSkipped(skipped: readonly UntestedClause[], { strict }: ProxyReport): string {
  const { length } = skipped;
  if (strict) return `--strict requires ${count(length, 'skipped clause')} to be tested`;
  const verb = length === 1 ? 'was' : 'were';
  return `${count(length, 'clause')} that you asked for ${verb} not tested`;
}

/** @returns undefined if the check has passed */
export function explainFailure(report: ProxyReport): string | undefined {
  const failed = listFailures(report).length;
  const skipped = listRequired(report);
  const reasons: string[] = [];
  if (failed > 0) reasons.push(`the proxy failed ${count(failed, 'clause')}`);
  if (skipped.length > 0) reasons.push(explainSkipped(skipped, report));
  return reasons.length > 0 ? explainExitCode(EXIT.failed, reasons) : undefined;
}

/** Has one line for each reason. */
function formatUntested({ untested }: ProxyReport): string[] {
  if (untested.length === 0) return [];
  const reasons = new Set(untested.map(({ reason }) => reason));
  const lines = [...reasons].map((reason) => {
    const ids = untested.filter((clause) => clause.reason === reason).map(({ id }) => id);
    const names =
      ids.length > NAMED_IDS_MAX ? `${ids[0]} and ${ids.length - 1} more` : ids.join(', ');
    return line`  ${names}: ${reason}`;
  });
  return ['Not tested (--all lists every clause):', ...lines, ''];
}

/** Says what is in the way of a clause that an option has asked for. */
function formatRequested({ id, requestedBy, reason, fix }: UntestedClause): string[] {
  if (requestedBy === undefined) return [];
  const problem = line`Not tested: ${id}, which ${requestedBy} asks for, because ${reason}.`;
  return fix === undefined ? [problem] : [problem, `  ${fix}`];
}

function formatLatency({ latency }: ProxyReport): string[] {
  const load = describeLoad(latency);
  return load ? [`Load:    ${load.sent}`, `Latency: ${load.answered}`] : [];
}

const formatUntried = ({ untried }: ProxyReport): string => `Not tried: ${untried.join('; ')}.`;

function formatCounts(report: ProxyReport): string {
  const findings = listFindings(report);
  const failed = findings.filter(({ passed }) => !passed).length;
  const { length: untested } = report.untested;
  if (failed + untested === 0) return `All ${findings.length} clauses passed.`;
  const rest =
    untested > 0 ? `, and ${untested} ${untested === 1 ? 'was' : 'were'} not tested` : '';
  return failed === 0
    ? `${count(findings.length, 'clause')} passed${rest}.`
    : `${failed} of ${count(findings.length, 'clause')} failed${rest}.`;
}

/** What follows the clauses. Scripts find the notes and the summary with `tail`. */
export function formatEnd(report: ProxyReport): string {
  const failures = listFailures(report);
  const explanation = explainFailure(report);
  return [
    ...formatFailures(failures),
    ...formatLatency(report),
    ...report.untested.flatMap(formatRequested),
    ...(explanation === undefined ? [] : [explanation, '']),
    ...report.notes.map((note) => line`Note: ${note}`),
    ...(failures.length === 0 ? [`${UNSEEN} ${formatUntried(report)}`] : []),
    formatCounts(report),
    ...failures.map(({ id, reason }) => line`  ${id}: ${reason}`),
  ].join('\n');
}

/** The whole report, without a line for each clause. */
export const formatSummary = (report: ProxyReport): string =>
  [...formatUntested(report), formatEnd(report)].join('\n');

function toTestCase(finding: Finding): TestCase {
  const { id: name, exchange } = finding;
  const heading = formatResult(finding);
  if (!finding.passed) {
    const text = [heading, ...formatFailure(finding)].join('\n');
    return { name, failure: { message: finding.reason, text } };
  }
  const details = exchange ? [exchange.sent, exchange.answered ?? 'no answer'] : [];
  return {
    name,
    output: [heading, ...details.map((detail) => line`${INDENT}${detail}`)].join('\n'),
  };
}

export function formatJunit(report: ProxyReport): string {
  const tested = listFindings(report).map(toTestCase);
  const required = listRequired(report);
  const skipped = report.untested.map((clause): TestCase => {
    const { id: name, rule, reason } = clause;
    if (!required.includes(clause)) return { name, skipped: reason, output: rule };
    const text = [formatResult(clause), ...formatRequested(clause)].join('\n');
    return { name, failure: { message: reason, text } };
  });
  const notes =
    report.notes.length > 0 ? [toSkippedCase({ title: 'Notes', lines: report.notes })] : [];
  return formatJunitSuite('xks check', [...tested, ...skipped, ...notes]);
}
