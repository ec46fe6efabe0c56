// A cluster's review, for the terminal and for CI.
import { line } from '../../core/text/printable-text.js';
import type { Review, ReviewFinding } from '../../protocol/cloudhsm/review.js';
import { count, formatRemark, type Remark } from '../../record/record-text.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from '../runner/junit.js';

const NAME_COLUMNS = 15;
const UNCHECKED = 'Not checked, or only in part';

function formatFindings(findings: readonly ReviewFinding[]): string {
  const [first] = findings;
  if (!first) return '';
  const kind = findings.some((one) => one.kind === 'fault') ? 'FAULT' : 'Advice';
  return [
    `${kind} [${first.rule}]`,
    ...findings.map(({ text, accepted }) => line`  ${text}${accepted ? ' (accepted)' : ''}`),
    `  Harm: ${first.harm}`,
    `  Remedy: ${first.remedy}`,
  ].join('\n');
}

const listOf = ({ findings }: Review, id: string): ReviewFinding[] =>
  findings.filter(({ rule }) => rule === id);

const describeMissing = ({ missing }: Review): string =>
  line`--production also needs: ${missing.join('; ')}.`;

function listRemarks({ rules, problems }: Review): Remark[] {
  const unchecked = rules.filter((one) => one.reason && one.result !== 'not applicable');
  return [
    { title: 'Problems with the input', lines: problems.map((one) => line`${one}`) },
    { title: UNCHECKED, lines: unchecked.map(({ id, reason = '' }) => line`${id}: ${reason}`) },
  ].filter(({ lines }) => lines.length > 0);
}

function formatVerdict(review: Review): string {
  const { rules, findings, production, missing } = review;
  const tally = (result: string): number => rules.filter((one) => one.result === result).length;
  const fresh = findings.filter(({ accepted }) => !accepted);
  const faults = fresh.filter(({ kind }) => kind === 'fault').length;
  const advice = fresh.length - faults;
  const accepted = findings.length - fresh.length;
  return [
    `${count(faults, 'fault')} and ${count(advice, 'piece')} of advice`,
    accepted > 0 ? `, and ${accepted} that the baseline accepts. ` : '. ',
    `Rules: ${tally('passed')} passed, ${tally('not checked')} not checked, `,
    `${tally('not applicable')} not applicable.`,
    advice > 0 && !production ? '\nAdvice fails the review only with --production.' : '',
    missing.length > 0 ? `\n${describeMissing(review)}` : '',
  ].join('');
}

export function formatReview(review: Review): string {
  const entries = Object.entries(review.summary).map(
    ([name, value]) => line`${name.padEnd(NAME_COLUMNS)}${value}`,
  );
  const findings = ['fault', 'advice'].flatMap((result) =>
    review.rules
      .filter((rule) => rule.result === result)
      .map(({ id }) => formatFindings(listOf(review, id))),
  );
  const remarks = listRemarks(review).map((one) => formatRemark(one).join('\n'));
  return [entries.join('\n'), ...findings, ...remarks, formatVerdict(review)].join('\n\n');
}

export function formatJunit(review: Review): string {
  const rules = review.rules.map(({ id: name, title, result, reason = result }): TestCase => {
    const findings = listOf(review, name);
    const text = formatFindings(findings);
    if (findings.some(({ fails }) => fails)) return { name, failure: { message: title, text } };
    return result === 'passed' ? { name } : { name, skipped: reason, output: text || undefined };
  });
  const failure = { message: describeMissing(review), text: '' };
  const inputs = review.missing.length > 0 ? [{ name: 'inputs', failure }] : [];
  const remarks = listRemarks(review).filter(({ title }) => title !== UNCHECKED);
  return formatJunitSuite('cluster review', [...inputs, ...rules, ...remarks.map(toSkippedCase)]);
}
