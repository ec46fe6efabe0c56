// The report of `xks check`, for the terminal and for CI.
import { line } from '../../core/text/printable-text.js';
import { count } from '../../record/record-text.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from '../runner/junit.js';
import { LATENCY, type Finding, type ProxyReport, type UntestedClause } from './examination.js';

const INDENT = ' '.repeat(8);
const UNSEEN =
  'No test from outside shows that the cipher is AES-GCM and no ' +
  'other, that the health check is deep ' +
  'and recent, or that no plaintext is logged.';

/** The clauses that were tested, with the latency as the last one. */
export function listFindings({ clauses, latency, untested }: ProxyReport): Finding[] {
  if (untested.some(({ id }) => id === LATENCY.id)) return [...clauses];
  const { rate, seconds, requests, failed, throttled, median, p99, max, passed, reason } = latency;
  const others = throttled > 0 ? `, and ${throttled} were throttled` : '';
  const exchange =
    requests === 0
      ? undefined
      : {
          sent:
            `${requests} Encrypt and Decrypt requests, ${rate} a second for ` +
            `${seconds} s; ${failed} failed${others}`,
          answered: `half within ${median} ms, 99 % within ${p99} ms, all within ${max} ms`,
        };
  return [...clauses, { ...LATENCY, passed, ...(reason && { reason }), exchange }];
}

export function formatResult(result: Finding | UntestedClause): string {
  const { id, rule, reason = '' } = result;
  if (!('passed' in result)) return line`skipped ${rule} [${id}]: ${reason}`;
  const { passed, exchange } = result;
  const heading = passed ? line`passed  ${rule}` : line`FAILED  ${rule} [${id}]: ${reason}`;
  const details = exchange ? [exchange.sent, exchange.answered ?? 'no answer'] : [];
  return [heading, ...details.map((one) => line`${INDENT}${one}`)].join('\n');
}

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

/** What follows the clauses. It repeats the failures, which would be lost among them. */
export function formatEnd(report: ProxyReport): string {
  const failures = listFindings(report).filter(({ passed }) => !passed);
  return [
    ...report.notes.map((note) => line`Note: ${note}`),
    ...(failures.length === 0 ? [UNSEEN] : []),
    formatCounts(report),
    ...failures.map(({ id, reason = '' }) => line`  ${id}: ${reason}`),
  ].join('\n');
}

export function formatSummary(report: ProxyReport): string {
  const failures = listFindings(report).filter(({ passed }) => !passed);
  return [...[...failures, ...report.untested].map(formatResult), '', formatEnd(report)]
    .join('\n')
    .trimStart();
}

export function formatJunit(report: ProxyReport): string {
  const tested = listFindings(report).map((finding): TestCase => {
    const [{ id, passed, reason = '' }, text] = [finding, formatResult(finding)];
    return passed ? { name: id, output: text } : { name: id, failure: { message: reason, text } };
  });
  const skipped = report.untested.map(({ id, rule, reason }) => ({
    name: id,
    skipped: reason,
    output: rule,
  }));
  const notes =
    report.notes.length > 0 ? [toSkippedCase({ title: 'Notes', lines: report.notes })] : [];
  return formatJunitSuite('xks check', [...tested, ...skipped, ...notes]);
}
