// The report of a check for CI: the summary of a GitHub Actions job, and JUnit's XML.
import { printable } from '../../core/text/printable-text.js';
import type { ExitStatus } from '../../installation/child.js';
import type { AnyFinding as Finding } from '../../protocol/keyspan/request-check.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from '../runner/junit.js';
import { listRemarks } from '../analysis/record-text.js';
import { nameCurves } from './curve-names.js';
import { capitalize } from '../../core/text/capitalize.js';
import { formatFinding, formatHeading } from '../finding-text.js';
import { listCoverage } from '../analysis/coverage.js';
import { describeGroup, formatMessage, nameCaller, nameFunction } from './group-text.js';
import { formatBlock, formatHeadline } from './report-text.js';
import { listAllRemarks, listSections, type Section } from './sections.js';
import { findObstacle, groupByRule, type Verdict } from './verdict.js';

/** Markdown's punctuation, and what makes GitHub turn an address into a link. */
const MARKUP = /[\\`*_[\]<>|&#~$]|:(?=\/\/)|(?<=www)\./gi;

/** Labels and the names of programs come from the application, and must not become markup. */
const escapeMarkdown = (text: string): string =>
  printable(nameCurves(text)).replaceAll(MARKUP, '\\$&');

const formatRow = (cells: readonly string[]): string => `| ${cells.join(' | ')} |`;
const formatList = (lines: readonly string[]): string =>
  lines.map((line) => `- ${escapeMarkdown(line)}`).join('\n');

function formatTable(findings: readonly Finding[]): string {
  const heading = ['Outcome', 'Finding', 'Times', 'Why', 'Fix', 'First call'];
  const rows = findings.map((finding) => {
    const { subject, count, reason, advice, firstCall } = finding;
    const test = firstCall.test === undefined ? '' : ` in ${firstCall.test}`;
    const first = `${nameCaller(finding)} ${nameFunction(firstCall.function)}${test}`;
    return [capitalize(finding.outcome), subject, String(count), reason, advice, first].map(
      escapeMarkdown,
    );
  });
  return [heading, heading.map(() => '---'), ...rows].map(formatRow).join('\n');
}

export function formatJobSummary(verdict: Verdict): string {
  const blocks = [
    `### ${escapeMarkdown(formatHeadline(verdict))}`,
    escapeMarkdown(findObstacle(verdict)?.message ?? ''),
    verdict.fresh.length > 0 && formatTable(groupByRule(verdict.fresh).flat()),
    ...[...listAllRemarks(verdict), ...listSections(verdict)].flatMap(({ title, lines }) => [
      `${title}:`,
      formatList(lines),
    ]),
    ...listCoverage(verdict).map(escapeMarkdown),
  ];
  return `\n${blocks.filter(Boolean).join('\n\n')}\n`;
}

export const formatLostSummary = (message: string): string => `\n### ${escapeMarkdown(message)}\n`;

export const formatLostJunit = (message: string): string =>
  formatJunitSuite('check', [{ name: 'command', failure: { message, text: message } }]);

const toTestCases = ({ title, details, isFailing }: Section): TestCase[] =>
  details.map((finding) => {
    const text = formatBlock(formatFinding(finding));
    if (isFailing) return { name: finding.id, failure: { message: formatHeading(finding), text } };
    return { name: `${finding.id} (not failing)`, skipped: title, output: text };
  });

/** Each broken rule is a test case. So is the command, so that a check of nothing does not pass. */
export function formatJunit(verdict: Verdict, { code }: ExitStatus): string {
  const message = code === 0 ? findObstacle(verdict)?.message : `The command exited with ${code}.`;
  const command = {
    name: 'command',
    failure: message === undefined ? undefined : { message, text: message },
    output: formatBlock(listCoverage(verdict)),
  };
  const failed = groupByRule(verdict.fresh).map((group): TestCase => {
    const text = formatBlock(formatFinding(describeGroup(group)));
    return { name: group[0].rule, failure: { message: formatBlock([formatMessage(group)]), text } };
  });
  const others = listSections(verdict).flatMap(toTestCases);
  const remarks = listRemarks(verdict).map(toSkippedCase);
  return formatJunitSuite('check', [command, ...failed, ...remarks, ...others]);
}
