// `keyspan drill`: runs the command normally, and then with each failure.
import type { ExitStatus } from '../../installation/child.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import { EXIT, note, print } from '../../terminal/output.js';
import { describeAwsFailures } from '../../installation/aws-refusals.js';
import type { Installation } from '../runner/launch.js';
import { listRunInputs, refuse, validatePlan, type RunPlan } from '../runner/plan.js';
import { addTextToJobSummary, clearReports, writeReport } from '../runner/report-file.js';
import { warnOfOtherCallers } from '../runner/role-report.js';
import { Runner } from '../runner/runner.js';
import { readDrillBaseline } from './baseline.js';
import type { ObservedRun } from './observed-run.js';
import { findObstacle } from './obstacles.js';
import { judgeDrill } from './outcome.js';
import { Coverage, type CoverageReport } from './places/coverage.js';
import { validateDrillPlan, type DrillPlan } from './plan.js';
import { clearProgress, showNormalRun } from './progress.js';
import { formatJunit, formatReport } from './report-text.js';
import { RowCollector } from './row-collector.js';
import { summarizeRun, toSavedReport, type DrillReport } from './rows.js';
import { runNormally, type Drill } from './runs.js';
import { scheduleRuns } from './schedule.js';

export async function runDrill(run: RunPlan, plan: DrillPlan): Promise<ExitStatus> {
  validateDrillPlan(plan);
  clearReports(plan, listRunInputs(run));
  validatePlan(run);
  if (run.outerCommands.recording.some((outer) => outer.plan.drill))
    refuse('A drill cannot run inside another, because both would inject failures.');
  await using runner = await Runner.prepare({
    ...run,
    settings: { ...run.settings, faults: true },
  });
  const report = await collectReport({ ...plan, runner }).finally(clearProgress);
  // the files come first, because a signal may have ended the reader of the output too
  try {
    addTextToJobSummary('Drill', formatReport(report, plan));
    if (plan.junit !== undefined) writeOutputFile(plan.junit, formatJunit(report));
    const { stopped, interrupted, partial } = report;
    const isComplete = !(
      stopped ??
      interrupted ??
      partial ??
      plan.only ??
      plan.calls ??
      plan.places
    );
    if (plan.report !== undefined) writeReport(plan.report, toSavedReport(report), { isComplete });
  } finally {
    print(formatReport(report, plan));
  }
  runner.signal.throwIfAborted();
  return { code: report.passed ? EXIT.ok : EXIT.failed };
}

async function collectReport(drill: Drill): Promise<DrillReport> {
  const { runner } = drill;
  const { isAccepted, addNotes } = readDrillBaseline(drill.baseline, drill);
  showNormalRun();
  const normal = await runNormally(drill);
  if (runner.installation) await reportOnRole(normal, runner.installation);
  if (normal.code !== 0 || normal.loss) await runner.keepLogs('normal');

  const schedule = scheduleRuns(drill, normal);
  const places = schedule.failures.map(({ failure }) => failure);
  const report = startReport(drill, normal);
  const obstacle = findObstacle(drill, normal, schedule);
  // the options may be the obstacle, so they exclude no place
  if (obstacle) return { ...report, ...new Coverage(places, normal).report, stopped: obstacle };

  const coverage = new Coverage(places, normal, drill);
  const collector = new RowCollector({ ...drill, isAccepted }, normal, schedule, coverage);
  await collector.collect();
  const { stopped, isPartial, varyingWork } = collector;
  const interrupted = runner.signal.aborted;
  const isComplete = !stopped && !interrupted;
  const { rows, passed } = judgeDrill(collector.rows, {
    strict: drill.strict,
    isAccepted,
    isComplete,
    isPartial,
  });
  return {
    ...report,
    ...schedule.untested,
    ...coverage.report,
    gaps: [...report.gaps, ...collector.gaps],
    passed,
    stopped,
    ...(interrupted && { interrupted }),
    ...(isPartial && { partial: true }),
    ...(varyingWork.length > 0 && { varyingWork }),
    repeated: collector.subsets?.summary,
    rows: addNotes(rows),
  };
}

function startReport(drill: Drill, normal: ObservedRun): Omit<DrillReport, keyof CoverageReport> {
  const { selection, denials = [], gaps = [] } = normal.record ?? {};
  return {
    version: 1,
    command: drill.runner.plan.command,
    passed: false,
    ...(drill.exhaustive && { exhaustive: true }),
    normal: { ...summarizeRun(normal), calls: normal.calls },
    selection,
    denials,
    gaps,
    rows: [],
    notApplicable: [],
  };
}

async function reportOnRole({ record, code }: ObservedRun, { home }: Installation): Promise<void> {
  if (!record?.role) return;
  clearProgress();
  const warning = warnOfOtherCallers(record);
  if (warning) note(warning);
  if (code === 0) return;
  const refusals = await describeAwsFailures(home);
  if (refusals) note(refusals);
}
