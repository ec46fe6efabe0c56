// Judges the runs of a drill. The result is the JSON report (docs/drills.md).
import type {
  FailureName,
  FiredFailure,
  LaterCalls,
  PlannedFailure,
} from '../../../protocol/keyspan/drill.js';
import { FAILURES } from './failures.js';
import type { ObservedRun } from './stage.js';

export interface DrillRow {
  readonly failure: FailureName;
  readonly description: string;
  readonly result: 'passed' | 'failed' | 'hung' | 'not reached';
  /** where it struck; `of` is the number of such calls in the normal run */
  readonly injected?: (FiredFailure & { readonly of: number }) | undefined;
  /** absent if the failure does not apply to the command's calls, so that there was no run */
  readonly run?: Pick<ObservedRun, 'code' | 'signal' | 'ms' | 'output'>;
  /** what the application did next */
  readonly later: readonly LaterCalls[];
  readonly warning?: string | undefined;
  readonly advice: string;
  /** the command line that repeats only this failure */
  readonly repeat: string;
}

export interface DrillReport {
  readonly version: 1;
  readonly command: readonly string[];
  readonly passed: boolean;
  /** why the drill has no rows */
  readonly stopped?: string;
  readonly normal: Pick<ObservedRun, 'code' | 'signal' | 'ms' | 'output' | 'calls'>;
  readonly rows: readonly DrillRow[];
  /** the failures that were left out because they do not apply to the command's calls */
  readonly notApplicable: readonly FailureName[];
}

/** The calls that create another object each time. */
const CREATES = /^(?:kms:CreateKey|C_(?:GenerateKey|CreateObject|UnwrapKey|DeriveKey|CopyObject))/;

/** The row of a failure that has had no run. */
export function describeFailure(failure: FailureName, repeat: string): DrillRow {
  const { description, advice } = FAILURES[failure];
  return { failure, description, result: 'not reached', later: [], advice, repeat };
}

export function judgeRun(
  { name, call }: PlannedFailure,
  runs: { readonly run: ObservedRun; readonly normal: ObservedRun; readonly repeat: string },
): DrillRow {
  const { run, normal, repeat } = runs;
  const { code, signal, ms, output, fired, later, isHung } = run;
  const outcome = isHung ? 'hung' : code === 0 ? 'passed' : 'failed';
  const isRepeated = (run.calls[call] ?? 0) > (normal.calls[call] ?? 0);
  const hasTwin = name === 'response-lost' && CREATES.test(call) && isRepeated;
  const { advice, jceAdvice = advice } = FAILURES[name];
  return {
    ...describeFailure(name, repeat),
    advice: run.hasStruckJce ? jceAdvice : advice,
    result: fired ? outcome : 'not reached',
    injected: fired && { ...fired, of: normal.calls[fired.call] ?? 0 },
    run: { code, ...(signal && { signal }), ms, output },
    later,
    warning: hasTwin
      ? `The command repeated ${call}, which may have left a second key.`
      : undefined,
  };
}

/** A command that fails before the failure strikes has shown nothing, which must not look good. */
export const hasFailed = ({ run }: DrillRow): boolean => run !== undefined && run.code !== 0;
