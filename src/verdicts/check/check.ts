// `keyspan check`: runs the command once, and reports on its record.
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import type { ExitStatus } from '../../installation/child.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import { EXIT, note, printError } from '../../terminal/output.js';
import { keepFile } from '../runner/leftover-files.js';
import { listRunInputs, type RunPlan } from '../runner/plan.js';
import { addTextToJobSummary, clearReports, writeReport } from '../runner/report-file.js';
import { runOnce, type FinishedRun } from '../runner/single-run.js';
import { keepEdits, readBaseline } from './baseline.js';
import { explainEnding, listCauses } from './exit-text.js';
import { toReport, type WholeReport } from './report.js';
import { hasFailingWaste, isClean, judgeRecord, type Demands, type Verdict } from './verdict.js';

export interface CheckPlan {
  /** whether the rules of FIPS mode apply; by default they do, unless the setting is false */
  readonly fips?: boolean | undefined;
  /** whether findings change the exit code */
  readonly fails: boolean;
  /** the files for the report in JSON and in JUnit's XML */
  readonly report?: string | undefined;
  readonly junit?: string | undefined;
  /** prints the whole report instead of a summary */
  readonly all?: boolean | undefined;
  /** the only programs whose calls are checked */
  readonly programs?: readonly string[] | undefined;
  /** an earlier report, whose findings are accepted */
  readonly baseline?: string | undefined;
  readonly expectErrors?: boolean | undefined;
  readonly failOnWaste?: boolean | undefined;
}

export async function runCheck(run: RunPlan, plan: CheckPlan): Promise<ExitStatus> {
  clearReports(plan, listRunInputs(run));
  const baseline = plan.baseline === undefined ? undefined : readBaseline(plan.baseline);
  const { expectErrors, failOnWaste } = plan;
  const waitsByDefault = run.settings.requireWaits !== false;
  const settings = { ...run.settings, waitsByDefault };
  return await runOnce(
    { ...run, settings },
    {
      planRecord: ({ fips, requireWaits }) => ({
        check: (plan.fips ?? fips) === false ? 'cloudhsm' : 'cloudhsm-fips',
        requiresWaits: requireWaits !== false,
        isLenient: run.settings.enforce === false,
        programs: plan.programs,
      }),
      expectsCalls: baseline?.hadCalls === true || readVariable('SOFTHSM2_CONF') !== undefined,
      conclude: (finished, expectsCalls) =>
        conclude(finished, plan, { baseline, expectsCalls, expectErrors, failOnWaste }),
    },
  );
}

/** @returns how the run ends; the command's own failure takes precedence over the check's */
async function conclude(
  { ended, record, loss, failure }: FinishedRun,
  plan: CheckPlan,
  demands: Demands,
): Promise<ExitStatus> {
  const failed = ended.code === 0 ? { code: EXIT.failed } : ended;
  try {
    if (!record) {
      const { formatLostJunit } = await import('./report-junit.js');
      const message = `The check has no result, because ${loss}.`;
      note([message, ...explainEnding(['the check has no result'], failure)].join('\n'));
      addTextToJobSummary('Check', message);
      if (plan.junit !== undefined) writeOutputFile(plan.junit, formatLostJunit(message));
      return failed;
    }
    const report = keepEdits(toReport(record, demands), demands.baseline);
    const verdict = judgeRecord(record, demands);
    const ending = explainEnding(plan.fails ? listCauses(verdict) : [], failure);
    if (hasContent(report)) await printReport(verdict, ending, plan);
    else if (ending.length > 0) note(ending.join('\n'));
    await writeReports({ report, verdict, ended }, plan);
    return plan.fails && !isClean(verdict) ? failed : ended;
  } catch (error) {
    printError(error);
    return failed;
  }
}

function hasContent(report: WholeReport): boolean {
  const { calls, requests, failures = [], gaps, selection, running, findings, notes } = report;
  if (calls + requests > 0 || selection) return true;
  return [failures, gaps, running, findings, notes].some(({ length }) => length > 0);
}

/** Writes the files for CI. */
export async function writeReports(
  { report, verdict, ended }: { report: WholeReport; verdict: Verdict; ended: ExitStatus },
  plan: Pick<CheckPlan, 'report' | 'junit'>,
): Promise<void> {
  const { formatJunit } = await import('./report-junit.js');
  const { formatReport } = await import('./report-text.js');
  addTextToJobSummary('Check', formatReport(verdict, []));
  if (plan.junit !== undefined) writeOutputFile(plan.junit, formatJunit(verdict, ended));
  const isComplete = ended.code === 0 && report.calls + report.requests > 0;
  if (plan.report !== undefined) writeReport(plan.report, report, { isComplete });
}

async function printReport(
  verdict: Verdict,
  ending: readonly string[],
  { all, report, fails }: CheckPlan,
): Promise<void> {
  const { formatReport } = await import('./report-text.js');
  const isPiped = !process.stderr.isTTY;
  const hasFindings = verdict.fresh.length > 0 || hasFailingWaste(verdict);
  // the log is often all that is left of a failed job
  const isFailedJob = fails && hasFindings && isPiped;
  if (all || isFailedJob) return note(formatReport(verdict, ending));
  const { formatSummary } = await import('./summary-text.js');
  const { text, isWhole } = formatSummary(verdict, ending, { isPiped });
  if (isWhole) return note(text);
  const path = report ?? keepFile('check.txt', `${formatReport(verdict, ending)}\n`);
  const place = path === undefined ? '' : line`The whole report is in ${path}, and `;
  note(`${text}\n${place}keyspan check --all prints it.`);
}
