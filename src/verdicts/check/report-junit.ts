// The report of a check in JUnit's XML.
import type { ExitStatus } from '../../installation/child.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from '../runner/junit.js';
import { listRemarks } from '../analysis/record-text.js';
import { formatFinding, formatHeading } from '../finding-text.js';
import { listCoverage } from '../analysis/coverage.js';
import { describeGroup, formatMessage } from './group-text.js';
import { formatBlocks } from './report-text.js';
import { listSections, type Section } from './sections.js';
import { findObstacle, groupByRule, type Verdict } from './verdict.js';

export const formatLostJunit = (message: string): string =>
  formatJunitSuite('check', [{ name: 'command', failure: { message, text: message } }]);

const toTestCases = ({ title, details, isFailing }: Section): TestCase[] =>
  details.map((finding) => {
    const text = formatBlocks(formatFinding(finding));
    if (isFailing) return { name: finding.id, failure: { message: formatHeading(finding), text } };
    return { name: `${finding.id} (not failing)`, skipped: title, output: text };
  });

/** Each broken rule is a test case. So is the command, so that a check of nothing does not pass. */
export function formatJunit(verdict: Verdict, { code }: ExitStatus): string {
  const message = code === 0 ? findObstacle(verdict)?.message : `The command exited with ${code}.`;
  const command = {
    name: 'command',
    failure: message === undefined ? undefined : { message, text: message },
    output: formatBlocks(listCoverage(verdict)),
  };
  const failed = groupByRule(verdict.fresh).map((group): TestCase => {
    const text = formatBlocks(formatFinding(describeGroup(group)));
    return {
      name: group[0].rule,
      failure: { message: formatBlocks([formatMessage(group)]), text },
    };
  });
  const others = listSections(verdict).flatMap(toTestCases);
  const remarks = listRemarks(verdict).map(toSkippedCase);
  return formatJunitSuite('check', [command, ...failed, ...remarks, ...others]);
}
