// The report of a drill, for the terminal and for CI.
import { count, formatRemark, listRemarks } from '../analysis/record-text.js';
import { EXIT } from '../../terminal/output.js';
import { explainExitCode, indent } from '../finding-text.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from '../runner/junit.js';
import { formatUntried } from './places/coverage-text.js';
import { formatCauses } from './findings/causes.js';
import { formatDetails, formatOutput, type Layout } from './findings/row-finding.js';
import { formatResult } from './row-text.js';
import { formatFailureTable, formatRunTable } from './tables.js';
import { explainsItself, isNewFailure, showsNothing, needsAttention } from './outcome.js';
import type { DrillPlan } from './plan.js';
import type { DrillReport, DrillRow } from './rows.js';
import { formatRepeatedTests } from './subsets/repeated-tests.js';

const NO_ROW = 'no run showed how the program handles a failure';
const INTERRUPTED = 'The drill was interrupted, so its remaining runs are missing.';
const SCREEN_LINES = 40;

function formatSummary({ rows, stopped, interrupted, partial }: DrillReport): string {
  const passed = rows.filter(({ result }) => result === 'passed');
  const failed = rows.filter(({ result }) => result === 'failed' || result === 'hung');
  const counts = {
    passed: passed.filter(({ unfinished }) => !unfinished).length,
    unfinished: passed.filter(({ unfinished }) => unfinished).length,
    failed: failed.filter(({ accepted }) => !accepted).length,
    'accepted by the baseline': failed.filter(({ accepted }) => accepted).length,
    inconclusive: rows.filter(({ result }) => result === 'inconclusive').length,
    'not reached': rows.filter(({ result }) => result === 'not reached').length,
  };
  const parts = Object.entries(counts).flatMap(([what, n]) => (n > 0 ? `${n} ${what}` : []));
  const hint = counts.unfinished > 0 ? ' keyspan drill --strict fails unfinished runs.' : '';
  const gap = stopped !== undefined || interrupted || partial ? ', but runs are missing' : '';
  return `Drill: ${parts.join(', ') || 'no rows'}${gap}.${hint}`;
}

const explainEarlyEnd = ({ stopped, interrupted }: DrillReport): string | undefined =>
  interrupted ? INTERRUPTED : stopped;

const needsDetails = (row: DrillRow): boolean =>
  !row.accepted && (needsAttention(row) || row.result === 'inconclusive');

function listFailureReasons({ stopped, rows }: DrillReport): string[] {
  const failing = rows.filter(isNewFailure);
  const groups = {
    failed: failing.filter((row) => !showsNothing(row)),
    'failed without an injected failure': failing.filter(
      (row) => showsNothing(row) && !row.required,
    ),
    'showed nothing, which --strict does not allow': failing.filter(({ required }) => required),
  };
  const reasons = Object.entries(groups)
    .filter(([, group]) => group.length > 0)
    .map(([outcome, group]) => `${count(group.length, 'run')} ${outcome}`);
  if (stopped !== undefined) reasons.push('the drill stopped early, for the reason above');
  if (reasons.length > 0) return reasons;
  return [rows.every(showsNothing) ? NO_ROW : '--strict does not allow a partial result'];
}

function explainFailure(report: DrillReport): string[] {
  // an interrupted drill says so, and ends with its signal
  if (report.passed || report.interrupted) return [];
  return [explainExitCode(EXIT.failed, listFailureReasons(report))];
}

/** Without `--all`, the explanations are shortened if the report would not fit on one screen. */
export function formatReport(report: DrillReport, plan: Pick<DrillPlan, 'all'> = {}): string {
  const { stopped, normal, rows } = report;
  const remarks = listRemarks(report).map((remark) => formatRemark(remark).join('\n'));
  if (stopped !== undefined && rows.length === 0) {
    const output = indent(formatOutput(normal));
    return [stopped, ...output, ...remarks, ...explainFailure(report)].join('\n');
  }
  const explained = rows.filter(needsDetails);
  const warned = rows.filter((row) => row.warning && !explainsItself(row));
  const warnings = new Set(warned.map(({ warning }) => `Warning: ${warning}`));
  const end = [
    explainEarlyEnd(report),
    report.repeated && formatRepeatedTests(report.repeated),
    formatUntried(report),
    ...explainFailure(report),
    formatSummary(report),
  ];
  const assemble = (layout: Layout): string =>
    [
      rows.length > 0 && (plan.all ? formatRunTable(rows) : formatFailureTable(report)),
      ...formatCauses(explained.filter(isNewFailure), layout),
      ...formatCauses(
        explained.filter((row) => !isNewFailure(row)),
        layout,
      ),
      [...warnings].join('\n'),
      ...remarks,
      end.filter(Boolean).join('\n'),
    ]
      .filter(Boolean)
      .join('\n\n');
  const full = assemble('full');
  return plan.all || full.split('\n').length <= SCREEN_LINES ? full : assemble('brief');
}

function toTestCase(row: DrillRow): TestCase {
  const { failure, run, warning, accepted } = row;
  const message = formatResult(row);
  const name = run ? `${failure} at ${row.place ?? row.places?.join(', ')}` : failure;
  const common = { name, ms: run?.ms, output: warning };
  if (isNewFailure(row)) return { ...common, failure: { message, text: formatDetails(row) } };
  return showsNothing(row) || accepted ? { ...common, skipped: message } : common;
}

/** The normal run is a test case too, so that a drill that shows nothing does not pass. */
export function formatJunit(report: DrillReport): string {
  const [ofWhole] = report.rows.some(isNewFailure) ? [] : explainFailure(report);
  const message = explainEarlyEnd(report) ?? ofWhole;
  const failure = message === undefined ? undefined : { message, text: formatReport(report) };
  const normal = { name: 'normal run', ms: report.normal.ms, failure };
  const remarks = listRemarks(report).map(toSkippedCase);
  return formatJunitSuite('drill', [normal, ...report.rows.map(toTestCase), ...remarks]);
}
