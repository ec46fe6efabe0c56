// The whole printed report of a check.
import { printable } from '../../core/text/printable-text.js';
import { count, formatRemark } from '../analysis/record-text.js';
import { formatFinding, indent } from '../finding-text.js';
import { listCoverage } from '../analysis/coverage.js';
import { nameCurves } from './curve-names.js';
import { describeGroup, formatMessage, type GroupOptions, type GroupText } from './group-text.js';
import { listAllRemarks, listSections, type Section } from './sections.js';
import { findObstacle, groupByRule, hasFailingWaste, type Group, type Verdict } from './verdict.js';

interface Line {
  readonly text: string;
  /** set if the line can have any length, because it has a call's arguments or a list of names */
  readonly unbounded?: 'call' | 'names';
}

/** Lines that belong together. Blank lines separate blocks. */
export type Block = readonly (Line | string)[];

export function formatHeadline(verdict: Verdict): string {
  const findings = countFindings(verdict);
  if (!hasFailingWaste(verdict)) return findings;
  return `${findings} It found ${count(verdict.freshWaste.length, 'wasteful habit')}.`;
}

function countFindings({ target, calls, requests, fresh, hasBaseline, gaps }: Verdict): string {
  const noun = hasBaseline ? 'new finding' : 'finding';
  const found = fresh.length === 0 ? `no ${noun}s` : count(fresh.length, noun);
  const mode = target === 'cloudhsm-fips' ? ' (FIPS mode)' : '';
  const ofCalls = count(calls, 'PKCS #11 call');
  const ofRequests = count(requests, 'AWS request');
  const isUnrecorded = calls === 0 && gaps.some(({ kind }) => kind === 'unrecorded-calls');
  if (isUnrecorded) return `AWS check: ${found} in ${ofRequests}.`;
  if (requests === 0) return `CloudHSM check${mode}: ${found} in ${ofCalls}.`;
  if (calls === 0) return `AWS check: ${found} in ${ofRequests}. No PKCS #11 call arrived.`;
  return `CloudHSM check${mode}: ${found} in ${ofCalls} and ${ofRequests}.`;
}

export const toLines = (blocks: readonly Block[]): Line[] =>
  blocks
    .filter((block) => block.length > 0)
    .flatMap((block, i) => (i === 0 ? block : ['', ...block]))
    .map((line) => (typeof line === 'string' ? { text: line } : line))
    .map((line) => ({ ...line, text: printable(nameCurves(line.text)) }));

const joinLines = (lines: readonly Line[]): string => lines.map(({ text }) => text).join('\n');

export const formatBlock = (block: Block): string => joinLines(toLines([block]));

export function listOpening(verdict: Verdict): Block {
  const headline = formatHeadline(verdict);
  const obstacle = findObstacle(verdict);
  return obstacle ? [headline, obstacle.message] : [headline];
}

export const formatGroup = (group: Group, options?: GroupOptions): Line[] =>
  formatGroupText(describeGroup(group, options));

function formatGroupText(finding: GroupText): Line[] {
  const [heading = '', ...details] = formatFinding(finding);
  const lines = details.map((text, at): Line => {
    return at === finding.callAt ? { text, unbounded: 'call' } : { text };
  });
  return [{ text: heading }, ...lines];
}

function explainSection(section: Section): Block {
  if (!section.isDetailed) return formatRemark(section);
  const lines = section.details.flatMap(formatGroupText);
  const indented = lines.map((line) => ({ ...line, text: `  ${line.text}` }));
  return [
    ...formatRemark({ title: section.title, lines: [] }),
    ...indented,
    ...indent(section.hints ?? []),
  ];
}

/** Repeats the findings of each rule in one line, for the reader of a long log and for scripts. */
export function listRecap({ fresh }: Verdict): Block {
  return fresh.length === 0 ? [] : ['In short:', ...groupByRule(fresh).map(formatMessage)];
}

function formatCoverage(verdict: Verdict): Block {
  // the lists of programs and mechanisms are the lines that would change without any of either
  const withoutNames = listCoverage({ ...verdict, programs: {}, mechanisms: {} });
  return listCoverage(verdict).map((text) =>
    withoutNames.includes(text) ? text : { text, unbounded: 'names' },
  );
}

/** @param ending the lines that explain the exit code */
export const listClosing = (verdict: Verdict, ending: Block): Block[] => [
  formatCoverage(verdict),
  ending,
];

/** Everything above the recap and the closing lines. */
export function listBody(verdict: Verdict, formatSection = explainSection): Block[] {
  const groups = groupByRule(verdict.fresh);
  const findings = groups.map((group, at) => formatGroup(group, { earlier: groups.slice(0, at) }));
  return [
    listOpening(verdict),
    ...findings,
    ...listAllRemarks(verdict).map(formatRemark),
    ...listSections(verdict).map(formatSection),
  ];
}

export const formatReport = (verdict: Verdict, ending: Block): string =>
  joinLines(toLines([...listBody(verdict), listRecap(verdict), ...listClosing(verdict, ending)]));
