import { printable, printableLines } from '../../core/text/printable-text.js';
import type { FiredFailure, LaterCalls } from '../../protocol/keyspan/drill.js';
import { describeIgnored, formatRemark, listRemarks } from '../../record/record-text.js';
import { table } from '../../terminal/output.js';
import { nameForJava } from '../runner/java-names.js';
import { formatJunitSuite, toSkippedCase, type TestCase } from '../runner/junit.js';
import { listLastLines } from '../runner/output-log.js';
import {
  describeLastingError,
  isNewFailure,
  nameCall,
  needsAttention,
  showsNothing,
  type DrillReport,
  type DrillRow,
} from './rows.js';
import { hasNotRecovered } from './verdict.js';

const LATER_CALLS_SHOWN = 6;
const NONE_INJECTED = 'No failure was injected, so the drill has shown nothing.';
const NONE_CONCLUSIVE = 'No row is conclusive, so the drill has shown nothing.';
const BY_CLOCK =
  'Only its slow pace at the end speaks against it, and a busy machine can cause that too. ' +
  'To be sure, use --probe.';
const INTERRUPTED = 'The drill was interrupted, so its remaining rows are missing.';

const formatCall = ({ injected, java }: DrillRow): string =>
  nameCall(injected?.call ?? '', { isJava: java });
const formatSeconds = (ms: number): string => `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`;

export const formatExit = ({ code, signal }: { code: number; signal?: string | null }): string =>
  signal ? `killed by ${signal}` : `exit code ${code}`;

function formatPlace(row: DrillRow): string {
  if (!row.injected) return '-';
  const { nth, of } = row.injected;
  // S3 calls KMS on the application's behalf
  return nth === 0 ? formatCall(row) : `${formatCall(row)}, call ${nth} of ${Math.max(nth, of)}`;
}

function formatOutcome({ result, run, unfinished, reason }: DrillRow): string {
  if (!run) return 'not reached: the command makes no such call';
  switch (result) {
    case 'hung':
      return reason ? 'HUNG, kept waiting' : `HUNG, stopped after ${formatSeconds(run.ms)}`;
    case 'passed':
      return unfinished ? 'passed, but UNFINISHED' : 'passed';
    case 'failed':
      if (unfinished) return 'FAILED, unfinished';
      return run.code === 0 ? 'FAILED' : `FAILED, ${formatExit(run)}`;
    case 'not reached':
      return run.code === 0 ? 'not reached' : `not reached, and FAILED, ${formatExit(run)}`;
    case 'inconclusive':
      return 'inconclusive';
  }
}

function formatRecovery(row: DrillRow): string | undefined {
  if (!row.recovery) return undefined;
  // recovery is all that kms-away tests, so that row shows it even if it has passed
  if (!needsAttention(row) && row.failure !== 'kms-away') return undefined;
  const { recovered, restarted, failedCalls } = row.recovery;
  if (!recovered) return 'never recovered';
  if (row.probes) return 'recovered';
  const calls = `${failedCalls} failed call${failedCalls === 1 ? '' : 's'}`;
  return `recovered ${restarted ? 'in a new process ' : ''}after ${calls}`;
}

const formatResult = (row: DrillRow): string =>
  [
    formatOutcome(row),
    formatRecovery(row),
    row.probes && `${row.probes.failed} of ${row.probes.sent} probes failed`,
    row.required && 'which --strict fails',
    row.accepted && 'as in the baseline',
  ]
    .filter(Boolean)
    .join(', ');

/** Merges the calls of each operation, and leaves out those that the provider makes by itself. */
function translateForJava(later: readonly LaterCalls[]): LaterCalls[] {
  const merged = new Map<string, LaterCalls>();
  for (const { call: own, error, count } of later) {
    const call = own.startsWith('C_') ? nameForJava(own) : own;
    const id = `${call} ${error}`;
    if (call === undefined || count <= (merged.get(id)?.count ?? 0)) continue;
    merged.set(id, { call, error, count, sameSession: false });
  }
  return [...merged.values()];
}

function formatLater(row: DrillRow): string {
  const later = row.java ? translateForJava(row.later) : row.later;
  if (later.length === 0) return 'made no further call';
  const parts = later.slice(0, LATER_CALLS_SHOWN).map((calls) => formatLaterCalls(calls, row));
  if (later.length > LATER_CALLS_SHOWN) parts.push('and more');
  return parts.join(', ');
}

function formatLaterCalls({ call, error, sameSession, count }: LaterCalls, row: DrillRow): string {
  const name = nameCall(call);
  const otherVerb = row.java ? 'went on to' : 'called';
  const words = [name === formatCall(row) ? 'repeated' : otherVerb, name];
  if (sameSession) words.push('with the same session');
  if (count > 1) words.push(`${count} times`);
  if (error !== undefined) words.push(`(${error})`);
  return words.join(' ');
}

function formatOutput({ output, excerpt, outputFile }: NonNullable<DrillRow['run']>): string[] {
  if (output.trim() === '') return ['  The command printed nothing.'];
  const lines = excerpt?.split('\n') ?? listLastLines(output);
  return [
    excerpt === undefined ? '  The end of its output:' : '  Its output:',
    ...lines.map((line) => `    ${printable(line)}`.trimEnd()),
    ...(outputFile === undefined ? [] : [`  The whole output is in ${printable(outputFile)}`]),
  ];
}

export function formatLastProbe({ lastFailure }: NonNullable<DrillRow['probes']>): string[] {
  if (lastFailure === undefined) return [];
  const lines = listLastLines(lastFailure).map((line) => `    ${printable(line)}`);
  return ['  The last probe that failed:', ...lines];
}

function explainMiss({ run, required }: DrillRow): string[] {
  if (!run) return [];
  const what = required
    ? 'made fewer calls than in the normal run'
    : 'failed before the failure was injected';
  return [`  The command ${what}. Can it run twice in a row?`];
}

function explainRecovery(row: DrillRow): string[] {
  const { shortfall, isByClock } = row.recovery ?? {};
  const language = { isJava: row.java };
  const lines: string[] = [];
  const lastingError = describeLastingError(row, language);
  if (lastingError) lines.push(lastingError);
  if (shortfall) {
    const { call, succeeded, of } = shortfall;
    const counts = `it succeeded ${succeeded} times, and ${of} times in the normal run`;
    lines.push(`${nameCall(call, language)} did not keep up: ${counts}.`);
  }
  if (isByClock) lines.push(BY_CLOCK);
  return lines;
}

function explainInjection(row: DrillRow, { error, program }: FiredFailure): string[] {
  const outcome = error ? `got ${error}` : 'succeeded';
  const place = program === undefined ? '' : ` in ${program}`;
  const lines = [
    `${formatCall(row)} ${outcome}${place}.`,
    `The application then ${formatLater(row)}.`,
  ];
  if (row.unfinished && row.warning) lines.push(row.warning);
  lines.push(...explainRecovery(row));
  if (row.reason) lines.push(row.reason);
  if (row.result !== 'inconclusive') lines.push(`What to do: ${row.advice}`);
  return lines.map((line) => `  ${line}`);
}

function formatDetails(row: DrillRow): string {
  const { injected, run, repeat } = row;
  const explanation = injected ? explainInjection(row, injected) : explainMiss(row);
  return [
    `${row.description}: ${formatResult(row)}`,
    ...explanation.map(printable),
    ...(row.probes ? formatLastProbe(row.probes) : []),
    ...(run ? formatOutput(run) : []),
    `  To repeat: ${printableLines(repeat)}`,
  ].join('\n');
}

function formatSummary({ rows }: DrillReport): string {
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
  const hint = counts.unfinished > 0 ? ' keyspan drill --strict fails unfinished rows.' : '';
  const isBroken = passed.some(({ recovery }) => hasNotRecovered(recovery));
  const more = isBroken ? ' --must-recover fails the rows that never recovered.' : '';
  return `Drill: ${parts.join(', ') || 'no rows'}.${hint}${more}`;
}

/** Says why a drill does not pass, unless its rows do. */
function explainNoPass({ stopped, interrupted, passed, rows }: DrillReport): string | undefined {
  if (interrupted) return INTERRUPTED;
  if (stopped !== undefined) return stopped;
  if (passed || rows.some(isNewFailure)) return undefined;
  return rows.some(({ injected }) => injected) ? NONE_CONCLUSIVE : NONE_INJECTED;
}

const needsDetails = (row: DrillRow): boolean =>
  !row.accepted && (needsAttention(row) || row.result === 'inconclusive');

function listUntested({ notApplicable, notHit, leftOut = [], selection }: DrillReport): string[] {
  const lines: string[] = [];
  if (notApplicable.length > 0) {
    lines.push(`Not applicable to the command's calls: ${notApplicable.join(', ')}.`);
  }
  if (notHit.length > 0) {
    lines.push(`No failure hit ${notHit.join(', ')}. keyspan drill --each-call hits each.`);
  }
  if (leftOut.length > 0) {
    const advice = 'keyspan drill --severe adds the failures that last.';
    lines.push(`Left out: ${leftOut.join(', ')}. ${advice}`);
  }
  const ignored = describeIgnored(selection);
  if (ignored) lines.push(ignored);
  return lines;
}

export function formatReport(report: DrillReport): string {
  const { stopped, normal, rows } = report;
  const remarks = listRemarks(report).map((remark) => formatRemark(remark).join('\n'));
  if (stopped !== undefined && rows.length === 0)
    return [stopped, ...formatOutput(normal), ...remarks].join('\n');
  const cells = rows.map((row) => [
    row.description,
    row.injected?.program ?? '-',
    formatPlace(row),
    formatResult(row),
  ]);
  // an unfinished row has its warning in its details
  const warned = rows.filter(({ warning, unfinished }) => warning && !unfinished);
  return [
    table(['failure', 'program', 'injected at', 'result'], cells),
    ...rows.filter(needsDetails).map(formatDetails),
    ...warned.map(({ warning }) => `Warning: ${warning}`),
    ...remarks,
    explainNoPass(report),
    [...listUntested(report), formatSummary(report)].join('\n'),
  ]
    .filter(Boolean)
    .join('\n\n');
}

function toTestCase(row: DrillRow): TestCase {
  const { failure, injected, run, warning, accepted } = row;
  const message = formatResult(row);
  const name = injected ? `${failure} at ${formatCall(row)}` : failure;
  const common = { name, ms: run?.ms, output: warning };
  if (isNewFailure(row)) return { ...common, failure: { message, text: formatDetails(row) } };
  return showsNothing(row) || accepted ? { ...common, skipped: message } : common;
}

/** The normal run is a test case too, so that a drill that shows nothing does not pass. */
export function formatJunit(report: DrillReport): string {
  const message = explainNoPass(report);
  const failure = message === undefined ? undefined : { message, text: formatReport(report) };
  const normal = { name: 'normal run', ms: report.normal.ms, failure };
  const remarks = listRemarks(report).map(toSkippedCase);
  return formatJunitSuite('drill', [normal, ...report.rows.map(toTestCase), ...remarks]);
}
