// Judges the runs of a drill. The result is the JSON report (docs/guides/drill-your-program.md).
import type {
  FailureName,
  FiredFailure,
  LaterCalls,
  PlannedFailure,
  UnreadPages,
} from '../../protocol/keyspan/drill.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import { nameCall } from './call-names.js';
import type { DrillPlan } from './plan.js';
import { advise, judgeRepetition, warnOfRepeatedChanges, type PossibleRetry } from './advice.js';
import { countSuccesses } from './comparison.js';
import { FAILURES } from './failures.js';
import type { ObservedRun } from './observed-run.js';
import type { CoverageReport, RowPlace } from './places/coverage.js';
import type { Probes } from './probes/probing.js';
import { warnOfUnreadPages } from './unread-pages.js';
import { findRecovery, findVerdict, hasNotRecovered, type Verdict } from './verdict.js';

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

export interface DrillRow extends Verdict {
  readonly failure: FailureName;
  readonly description: string;
  /** the call, key and process, if the drill aims at places */
  readonly place?: string | undefined;
  /** the place that a row of a plain drill has hit, if that is known */
  readonly hitAt?: string | undefined;
  /** the same in any drill. Only a baseline's comparison uses it */
  readonly hitPlace?: RowPlace | undefined;
  /** the failed call; `of` is the number of such calls in the normal run */
  readonly injected?: (FiredFailure & { readonly of: number }) | undefined;
  /** absent if the failure does not apply to the command's calls, so that there was no run */
  readonly run?: RunSummary & {
    /** the lines around the moment of the failure, if the row failed or is unfinished */
    readonly excerpt?: string | undefined;
    /** the file with the whole output, if the report shows only a part */
    readonly outputFile?: string | undefined;
  };
  /** set if the command exited with 0, but never made up for the call that failed */
  readonly unfinished?: true | undefined;
  /** with `--probe` */
  readonly probes?: Pick<Probes, 'sent' | 'failed' | 'lastFailure'> | undefined;
  /** set if it was not reached or is inconclusive, and `--strict` fails it for that */
  readonly required?: true | undefined;
  /** set if it failed, and did so in the baseline too */
  readonly accepted?: true | undefined;
  /** set if the JCE provider made the call */
  readonly java?: true | undefined;
  readonly unreadPages?: UnreadPages | undefined;
  /** only the text of the report uses it */
  readonly possibleRetry?: PossibleRetry | undefined;
  /** what the program that got the failure did next */
  readonly later: readonly LaterCalls[];
  readonly warning?: string | undefined;
  readonly advice: string;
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
  /** the kinds of calls that a failure could have hit, but none did */
  readonly notHit: readonly string[];
  /** the actions that `short-pages` would test, if it was left out */
  readonly untestedLists?: readonly string[];
}

/** The report in its released format, whose rows lack the fields for Keyspan's own use. */
export function toSavedReport(report: DrillReport): DrillReport {
  const unsaved = { symptom: undefined, possibleRetry: undefined, hitPlace: undefined };
  return { ...report, rows: report.rows.map((row) => ({ ...row, ...unsaved })) };
}

/** The row of a failure that has had no run. */
export function describeFailure(failure: FailureName, repeat: string): DrillRow {
  const { description, advice } = FAILURES[failure];
  return { failure, description, result: 'not reached', later: [], advice, repeat };
}

interface Runs extends Pick<DrillPlan, 'strict' | 'mustRecover'> {
  readonly run: ObservedRun;
  readonly normal: ObservedRun;
  readonly repeat: string;
}

/** Says what is missing, if a command that exited with 0 has not made up for the failed call. */
function findUnfinished(name: FailureName, { run, normal }: Runs): string | undefined {
  const { fired, code, hasContinued, probes } = run;
  // these runs are not judged by their exit code
  if (probes || name === 'kms-away') return undefined;
  if (code !== 0 || fired?.error === undefined) return undefined;
  // the change was made, so looking for its result or using it is as good as repeating it
  if (name === 'response-lost' && hasContinued) return undefined;
  const done = countSuccesses(run.completed, fired.call);
  const needed = countSuccesses(normal.completed, fired.call);
  if (done >= needed) return undefined;
  const call = nameCall(fired.call, { isJava: run.hasStruckJce });
  const counts = `${done} of the normal run's ${needed} succeeded`;
  return `The command exited with 0, but never completed the ${call} that failed (${counts}).`;
}

/** Says why a program that went on after a lost response has still not recovered. */
function explainEarlyStop(name: FailureName, verdict: Verdict, runs: Runs): string | undefined {
  const { fired, completed, hasContinued, probes, hasStruckJce: isJava } = runs.run;
  if (name !== 'response-lost' || !fired || !hasContinued || probes) return undefined;
  if (!hasNotRecovered(verdict.recovery) || verdict.recovery?.shortfall) return undefined;
  const done = countSuccesses(completed, fired.call);
  const needed = countSuccesses(runs.normal.completed, fired.call);
  return (
    `Only ${done} of the normal run's ${needed} calls of ${nameCall(fired.call, { isJava })} ` +
    'succeeded.'
  );
}

export function judgeRun(failure: PlannedFailure, runs: Runs): DrillRow {
  const { name } = failure;
  const { run, normal, repeat } = runs;
  const { fired, later, probes, hasStruckJce: isJava = false } = run;
  const missing = findUnfinished(name, runs);
  const recovery = findRecovery(failure, run, normal);
  const isUnfinished = missing !== undefined;
  const verdict = findVerdict(failure, run, { ...runs, isUnfinished, recovery });
  const unfinished = verdict.result === 'inconclusive' ? undefined : missing;
  return {
    ...describeFailure(name, repeat),
    ...verdict,
    reason: verdict.reason ?? explainEarlyStop(name, verdict, runs),
    ...advise(name, verdict, runs),
    injected: fired && { ...fired, of: normal.calls[fired.call] ?? 0 },
    run: summarizeRun(run),
    probes: probes && { sent: probes.sent, failed: probes.failed, lastFailure: probes.lastFailure },
    ...(unfinished !== undefined && { unfinished: true }),
    ...(isJava && { java: true }),
    unreadPages: fired && run.unreadPages,
    possibleRetry: judgeRepetition(runs),
    later,
    warning: unfinished ?? findWarning(failure, verdict, runs),
  };
}

function findWarning(failure: PlannedFailure, verdict: Verdict, runs: Runs): string | undefined {
  const { unreadPages, hasStruckJce: isJava = false } = runs.run;
  if (!unreadPages) {
    const lasting = warnOfLastingError(verdict, { isJava }) ?? [];
    return warnOfRepeatedChanges(failure, runs).concat(lasting).join(' ') || undefined;
  }
  return verdict.result === 'passed'
    ? warnOfUnreadPages(failure.call, unreadPages, runs.run)
    : undefined;
}

/** Says what went on failing, whether or not the program has recovered in spite of it. */
export function describeLastingError(
  { recovery }: Verdict,
  { isJava = false },
): string | undefined {
  if (!recovery?.lastingError) return undefined;
  const { call, error, count } = recovery.lastingError;
  return `${nameCall(call, { isJava })} got ${error} until the end, ${count} times in all.`;
}

function warnOfLastingError(verdict: Verdict, { isJava = false }): string | undefined {
  if (!verdict.recovery?.recovered) return undefined;
  const text = describeLastingError(verdict, { isJava });
  return text && `The program kept up with the normal run, but ${text}`;
}
