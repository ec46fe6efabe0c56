// The whole printed report of a check.
import { LIMITS } from '../../core/limits.js';
import { printable } from '../../core/text/printable-text.js';
import { count, formatRemark } from '../analysis/record-text.js';
import { formatFinding } from '../finding-text.js';
import { listCoverage } from '../analysis/coverage.js';
import { nameCurves } from './curve-names.js';
import { describeGroup, formatMessage, type GroupOptions } from './group-text.js';
import { listAllRemarks, listSections, type Section } from './sections.js';
import {
  countRules,
  findObstacle,
  groupByRule,
  hasFailingWaste,
  type Group,
  type Verdict,
} from './verdict.js';

/** Lines that belong together. Blank lines separate blocks. */
export type Block = readonly string[];

function formatHeadline(verdict: Verdict): string {
  const findings = countFindings(verdict);
  if (!hasFailingWaste(verdict)) return findings;
  return `${findings} It found ${countRules(verdict.freshWaste, 'wasteful habit')}.`;
}

function countFindings({ target, calls, requests, fresh, hasBaseline, gaps }: Verdict): string {
  const noun = hasBaseline ? 'new finding' : 'finding';
  const found = fresh.length === 0 ? `no ${noun}s` : countRules(fresh, noun);
  const mode = target === 'cloudhsm-fips' ? ' (FIPS mode)' : '';
  const ofCalls = count(calls, 'PKCS #11 call');
  const ofRequests = count(requests, 'AWS request');
  const isUnrecorded = calls === 0 && gaps.some(({ kind }) => kind === 'unrecorded-calls');
  if (isUnrecorded) return `AWS check: ${found} in ${ofRequests}.`;
  if (requests === 0) return `CloudHSM check${mode}: ${found} in ${ofCalls}.`;
  if (calls === 0) return `AWS check: ${found} in ${ofRequests}. No PKCS #11 call arrived.`;
  return `CloudHSM check${mode}: ${found} in ${ofCalls} and ${ofRequests}.`;
}

const toLines = (blocks: readonly Block[]): string[] =>
  blocks
    .filter((block) => block.length > 0)
    .flatMap((block, i) => (i === 0 ? block : ['', ...block]))
    .map((line) => printable(nameCurves(line)));

export const formatBlocks = (...blocks: Block[]): string => toLines(blocks).join('\n');

/** One line is left to say where the whole report is. */
export const fitsScreen = (blocks: readonly Block[]): boolean =>
  toLines(blocks).length < LIMITS.p11_check_summary_lines;

export function listOpening(verdict: Verdict): Block {
  const headline = formatHeadline(verdict);
  const obstacle = findObstacle(verdict);
  return obstacle ? [headline, obstacle.message] : [headline];
}

export const formatGroups = (groups: readonly Group[], options?: GroupOptions): Block[] =>
  groups.map((group, at) =>
    formatFinding(describeGroup(group, { ...options, earlier: groups.slice(0, at) })),
  );

function explainSection({ title, lines, details, hints = [], isDetailed }: Section): Block {
  const explanation = [...details.flatMap(formatFinding), ...hints];
  return formatRemark({ title, lines: isDetailed ? explanation : lines });
}

/** Repeats each finding in one line, for the reader of a report that does not fit on a screen. */
export function listRecap({ fresh }: Verdict): Block {
  return fresh.length === 0 ? [] : ['In short:', ...groupByRule(fresh).map(formatMessage)];
}

/** Everything above the recap and the closing lines. */
export const listBody = (
  verdict: Verdict,
  options?: GroupOptions,
  formatSection = explainSection,
): Block[] => [
  listOpening(verdict),
  ...formatGroups(groupByRule(verdict.fresh), options),
  ...listAllRemarks(verdict).map(formatRemark),
  ...listSections(verdict, options).map(formatSection),
];

/** @param ending the lines that explain the exit code */
export function formatReport(verdict: Verdict, ending: Block): string {
  const [body, closing] = [listBody(verdict), [listCoverage(verdict), ending]];
  const recap = fitsScreen([...body, ...closing]) ? [] : listRecap(verdict);
  return formatBlocks(...body, recap, ...closing);
}
