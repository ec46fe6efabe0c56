// Judges the runs of a drill. The result is the JSON report (docs/guides/drill-your-program.md).
import type {
  FailureName,
  FiredFailure,
  LaterCalls,
  PlannedFailure,
  UnreadPages,
} from '../../protocol/keyspan/drill/drill.js';
import { nameOperation } from '../../protocol/keyspan/drill/call-kinds.js';
import type { FailedAttempt } from '../../protocol/keyspan/drill/drill-tests.js';
import { PHASES, type Phase } from '../../protocol/keyspan/test-actions.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import { allowsStop } from '../../protocol/keyspan/drill/drill-errors.js';
import { nameCall } from './call-names.js';
import { isForServer, type DrillPlan } from './plan.js';
import { advise, knowsWhoWentOn, suggestBaseline, type Diagnosis } from './advice.js';
import type { Shortfall } from './comparison.js';
import { FAILURES } from './failures.js';
import { findFailedAttempt, warnOfFailedAttempts } from './judge/attempts.js';
import { findDamage } from './judge/damage.js';
import { findRefusedFallback } from './judge/fallback.js';
import { isTerseTestFailure, showsError } from './judge/shown-error.js';
import { findWarning } from './judge/warnings.js';
import { listMissingWork } from './judge/work.js';
import type { ObservedRun } from './observed-run.js';
import type { CoverageReport } from './places/coverage.js';
import type { RowPlace } from './places/hits.js';
import type { Probes } from './probes/probing.js';
import type { RepeatedTests } from './subsets/repeated-tests.js';
import { claimsSuccess, findRecovery, findVerdict, type Verdict } from './verdict.js';

export interface RunSummary extends Pick<ObservedRun, 'code' | 'ms' | 'output'> {
  /** the signal that killed the command */
  readonly signal: NodeJS.Signals | null;
}

export const summarizeRun = ({ code, signal, ms, output }: ObservedRun): RunSummary => ({
  code,
  signal: signal ?? null,
  ms,
  output,
});

export interface DrillRow extends Verdict, Diagnosis {
  readonly failure: FailureName;
  readonly description: string;
  /** the call, key and process, unless the row has several places or no run */
  readonly place?: string | undefined;
  /** the places of a row that has several. Such a row has passed or is inconclusive */
  readonly places?: readonly string[] | undefined;
  /** the place, as the text names it. Saved reports do not have it */
  readonly shownPlace?: string | undefined;
  /** only a baseline's comparison uses it */
  readonly hitPlace?: RowPlace | undefined;
  /** those of the calls that were hit. Without `--include-set-up`, absent if all were a test's */
  readonly phases?: readonly Phase[] | undefined;
  /** the first failed call; `of` is the number of such calls in the normal run */
  readonly injected?: (FiredFailure & { readonly of: number }) | undefined;
  /** absent if the failure does not apply to the command's calls, so that there was no run */
  readonly run?: RunSummary & {
    /** the lines around the moment of the failure, if the row failed or is unfinished */
    readonly excerpt?: string | undefined;
    /** the file with the whole output, if the report shows only a part */
    readonly outputFile?: string | undefined;
  };
  /** set if the command exited with 0, but has done less work than in the normal run */
  readonly unfinished?: true | undefined;
  /** set if the command exited with 0, but the test that got the failure had failed */
  readonly failedAttempt?: true | undefined;
  /** with `--probe` */
  readonly probes?: Pick<Probes, 'sent' | 'failed' | 'lastFailure'> | undefined;
  /** set if it was not reached or is inconclusive, and `--strict` fails it for that */
  readonly required?: true | undefined;
  /** set if it failed, and did so in the baseline too */
  readonly accepted?: true | undefined;
  /** set if the JCE provider made the call */
  readonly java?: true | undefined;
  readonly unreadPages?: UnreadPages | undefined;
  /** whether the text may speak of a recovery. Saved reports do not have it */
  readonly isRecoveryKnown?: boolean | undefined;
  /** what the program that got the failure did next */
  readonly later: readonly LaterCalls[];
  readonly warning?: string | undefined;
  /** the command line that repeats only this failure */
  readonly repeat: string;
}

/** Its denials and gaps are those of the normal run, and a gap that has stopped a later one. */
export interface DrillReport
  extends Pick<RunRecord, 'selection' | 'denials' | 'gaps'>, CoverageReport {
  readonly version: 1;
  readonly command: readonly string[];
  readonly passed: boolean;
  readonly exhaustive?: true | undefined;
  /** set if the limit on runs has left places untried */
  readonly partial?: true | undefined;
  /** why the drill has ended early, unless a signal did that */
  readonly stopped?: string | undefined;
  /** set if a signal ended the drill, so that rows are missing */
  readonly interrupted?: true | undefined;
  readonly normal: RunSummary & Pick<ObservedRun, 'calls'>;
  readonly rows: readonly DrillRow[];
  /** the failures that were left out because they do not apply to the command's calls */
  readonly notApplicable: readonly FailureName[];
  /** the failures that apply, but need `--severe` */
  readonly leftOut?: readonly FailureName[];
  /** the calls that succeed a different number of times in each normal run */
  readonly varyingWork?: readonly string[];
  /** absent if every run was meant to take the whole command */
  readonly repeated?: RepeatedTests | undefined;
}

/** The report in its released format, whose rows lack the fields for Keyspan's own use. */
export function toSavedReport(report: DrillReport): DrillReport {
  return { ...report, tallies: undefined, rows: report.rows.map(toSavedRow) };
}

const toSavedRow = (row: DrillRow): DrillRow => ({
  ...row,
  advice: [row.advice, ...suggestBaseline(row)].join(' '),
  symptom: undefined,
  commonCause: undefined,
  isRecoveryKnown: undefined,
  shownPlace: undefined,
  hitPlace: undefined,
});

/** The row of a failure that has had no run. */
export function describeFailure(failure: FailureName, repeat: string): DrillRow {
  const { description, advice } = FAILURES[failure];
  return { failure, description, result: 'not reached', later: [], advice, repeat };
}

interface Runs extends Pick<DrillPlan, 'strict' | 'mustRecover' | 'probe' | 'includeSetUp'> {
  readonly run: ObservedRun;
  readonly normal: ObservedRun;
  /** that one and its repetitions */
  readonly normals: readonly ObservedRun[];
  /** whether requests at the row's place fail in the normal run too */
  readonly expectsErrors?: boolean;
}

/** Says what is missing, if the command has exited with 0 all the same. */
function describeUnfinished(
  name: FailureName,
  run: ObservedRun,
  missing: readonly Shortfall[],
): string | undefined {
  const { fired, hasStruckJce: isJava } = run;
  if (!fired || !claimsSuccess(name, run)) return undefined;
  const own = missing.find(({ call }) => call === nameOperation(fired.call));
  const { call, succeeded, of } = own ?? missing[0] ?? {};
  if (call === undefined) return undefined;
  const counts = `${succeeded} of the normal run's ${of} succeeded`;
  const shown = nameCall(call, { isJava });
  const what = own ? `the ${shown} that failed` : `a later ${shown}`;
  return `The command exited with 0, but never completed ${what} (${counts}).`;
}

function findShownError(
  name: FailureName,
  { run, normal }: Runs,
  attempt: FailedAttempt | undefined,
): { readonly showsError?: boolean; readonly isTerse?: boolean } {
  const hasStopped = run.code !== 0 || attempt !== undefined;
  if (!allowsStop(name) || !hasStopped || run.fired?.error === undefined) return {};
  // a runner need not print the failure of a test that it repeats
  const shown = `${run.log.whole.toString()}\n${attempt?.failure ?? ''}`;
  const outputs = { run: shown, normal: normal.log.whole.toString() };
  return {
    showsError: showsError(run.fired.error, outputs),
    isTerse: isTerseTestFailure(outputs.run),
  };
}

function joinWarnings(name: FailureName, verdict: Verdict, runs: Runs): string | undefined {
  const hasPassed = verdict.result === 'passed';
  const ofAttempts = hasPassed ? warnOfFailedAttempts(runs.run, runs.normals) : undefined;
  return [findWarning(name, verdict, runs), ofAttempts].filter(Boolean).join(' ') || undefined;
}

function listPhases({ run: { hitPhases = [] }, includeSetUp }: Runs): Phase[] | undefined {
  const isTelling = hitPhases.some((phase) => includeSetUp || phase !== 'test');
  return isTelling ? PHASES.filter((phase) => hitPhases.includes(phase)) : undefined;
}

export function judgeRun(failure: PlannedFailure, runs: Runs): DrillRow {
  const { name } = failure;
  const { run, normal, normals } = runs;
  const { fired, later, probes, hasStruckJce: isJava = false } = run;
  const missingWork = listMissingWork(run, normals);
  // requests must fail while KMS is away
  const failedAttempt = name === 'kms-away' ? undefined : findFailedAttempt(run, normals);
  const missing = failedAttempt ? undefined : describeUnfinished(name, run, missingWork);
  // a server's changes depend on which of its requests were lost
  const compared = isForServer(runs) ? { hasSecondGrant: run.hasSecondGrant } : run;
  const isShared = (run.hitSites?.length ?? 0) > 1;
  const verdict = findVerdict(failure, run, {
    ...runs,
    isUnfinished: missing !== undefined,
    recovery: isShared ? undefined : findRecovery(failure, run, normal),
    damage: findDamage(compared, normals, missingWork),
    fallback: findRefusedFallback(run, normals),
    failedAttempt,
    ...findShownError(name, runs, failedAttempt),
  });
  const isJudged = verdict.result !== 'inconclusive' && verdict.result !== 'not reached';
  const unfinished = isJudged ? missing : undefined;
  return {
    ...describeFailure(name, ''),
    ...verdict,
    ...advise(name, verdict, runs),
    injected: fired && { ...fired, of: normal.calls[fired.call] ?? 0 },
    phases: listPhases(runs),
    run: summarizeRun(run),
    probes: probes && { sent: probes.sent, failed: probes.failed, lastFailure: probes.lastFailure },
    ...(unfinished !== undefined && { unfinished: true }),
    ...(failedAttempt && { failedAttempt: true }),
    ...(isJava && { java: true }),
    unreadPages: fired && run.unreadPages,
    isRecoveryKnown: knowsWhoWentOn(runs),
    later,
    warning: unfinished ?? joinWarnings(name, verdict, runs),
  };
}
