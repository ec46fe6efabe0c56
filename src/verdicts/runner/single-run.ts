// `keyspan run`, and what `keyspan check` has in common with it.
import { describeAwsFailures } from '../../installation/aws-refusals.js';
import type { ExitStatus } from '../../installation/child.js';
import { printClosingLine } from '../../installation/closing-line.js';
import { readInnerRefusals } from '../../installation/nested-runs/inner-refusals.js';
import { EXIT, note } from '../../terminal/output.js';
import { adviseOnCalls } from './call-advice.js';
import { toExitStatus } from './exit-status.js';
import { validatePlan, type RunPlan } from './plan.js';
import { isForPkcs11 } from './prepared-command.js';
import { explainIdleRole, warnOfOtherCallers } from './role-report.js';
import type { RecordRequest } from './run-recording.js';
import { Runner, type AttachedRun } from './runner.js';

/** Why a run does not exit with 0, whatever a check finds. */
export interface RunFailure {
  readonly code: number;
  /** a clause that can follow "because" */
  readonly cause: string;
}

export interface FinishedRun extends AttachedRun {
  readonly failure: RunFailure | undefined;
}

/** What turns a plain run into a check. */
export interface Judge {
  /** @param settings from the options, the variables and the project's file */
  readonly planRecord: (settings: RunPlan['settings']) => RecordRequest;
  /** whether something besides the options says that the command makes PKCS #11 calls */
  readonly expectsCalls: boolean;
  /** @returns how the run ends */
  readonly conclude: (run: FinishedRun, expectsCalls: boolean) => Promise<ExitStatus>;
}

/** Runs the command once, and explains a failure. */
export async function runOnce(plan: RunPlan, judge?: Judge): Promise<ExitStatus> {
  validatePlan(plan);
  await using runner = await Runner.prepare(plan, judge ? 'separate' : 'run');
  const ended = await runAndExplain(runner, judge).catch(toExitStatus);
  const { installation } = runner;
  if (installation && !runner.plan.joins && !judge) await printClosingLine(installation.home);
  if (ended.code !== 0) await runner.keepLogs();
  return ended;
}

async function runAndExplain(runner: Runner, judge: Judge | undefined): Promise<ExitStatus> {
  const given = await runner.runAttached(judge?.planRecord(runner.plan.settings));
  const run = runner.plan.as === undefined ? given : { ...given, ended: judgeRole(given) };
  const { installation, plan } = runner;
  // the surrounding command reports on all calls
  if (!installation || plan.joins) return run.ended;
  // the command may have stopped the daemon
  const refusals =
    run.ended.code !== 0 && (await describeAwsFailures(installation.home).catch(() => undefined));
  if (refusals) note(refusals);
  const innerRefusals = run.ended.code !== 0 && readInnerRefusals(installation.home);
  if (innerRefusals) note(innerRefusals);
  const expectsCalls =
    plan.isForSoftHsm || isForPkcs11(plan, run.record) || judge?.expectsCalls === true;
  const { home, library, clientPrefix } = installation;
  const isRedirecting = installation.isRedirecting && plan.watchesLibrary;
  // a check watches SoftHSM2 without being asked to
  const isOnlyForClient = plan.isForClient && !library && !(isRedirecting && plan.isForSoftHsm);
  await adviseOnCalls({ home, library, isRedirecting, clientPrefix }, run, {
    isCheck: judge !== undefined,
    expectsCalls,
    isOnlyForClient,
  });
  if (!judge) return run.ended;
  const { code } = run.ended;
  const failure = code === 0 ? undefined : { code, cause: explainFailure(given.ended) };
  return await judge.conclude({ ...run, failure }, expectsCalls);
}

/** Takes the command's own status. If that is 0, then `judgeRole` has failed the run. */
function explainFailure({ code, signal }: ExitStatus): string {
  if (signal !== undefined) return `your command was ended by ${signal}`;
  if (code !== 0) return `your command itself exited with ${code}`;
  return 'the run did not test the role or user of --as';
}

/** Fails a command that has passed without using the role. */
function judgeRole({ ended, record, loss }: AttachedRun): ExitStatus {
  const warning = record && warnOfOtherCallers(record);
  if (warning) note(warning);
  const problem = record
    ? explainIdleRole(record)
    : loss && `The run shows nothing about --as, because ${loss}.`;
  if (!problem || ended.code !== 0) return ended;
  note(problem);
  return { code: EXIT.failed };
}
