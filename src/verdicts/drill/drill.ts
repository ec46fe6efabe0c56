// `keyspan drill`: runs the command normally, and then once for each failure.
import { printable } from '../../core/text/printable-text.js';
import type { ExitStatus } from '../../installation/child.js';
import { FAILURE_NAMES, type PlannedFailure } from '../../protocol/keyspan/drill.js';
import { explainMissingEvidence, findEvidence, formatFailures } from '../../record/evidence.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import { EXIT, note, print } from '../../terminal/output.js';
import { describeAwsRefusals } from '../runner/aws-refusals.js';
import { listCausesOfSilence } from '../runner/call-advice.js';
import { nameForJava } from '../runner/java-names.js';
import type { Installation } from '../runner/launch.js';
import { keepFile } from '../runner/leftover-files.js';
import { explainLostDaemon } from '../runner/lost-daemon.js';
import { listRunInputs, refuse, validatePlan, type RunPlan } from '../runner/plan.js';
import { addTextToJobSummary, clearReports, writeReport } from '../runner/report-file.js';
import { isForPkcs11 } from '../runner/prepared-command.js';
import { explainIdleRole, warnOfOtherCallers } from '../runner/role-report.js';
import { Runner } from '../runner/runner.js';
import { describeSilent, isFatal } from '../../record/record-text.js';
import { readDrillBaseline } from './baseline.js';
import { FAILURES, planFailure } from './failures.js';
import { explainLoss, observe, type ObservedRun } from './observed-run.js';
import { chooseLimit, watchProgress } from './time-limit.js';
import { formatRepetition, isSevere, validateDrillPlan, type DrillPlan } from './plan.js';
import { Prober } from './probing.js';
import { formatExit, formatJunit, formatLastProbe, formatReport } from './report-text.js';
import {
  describeFailure,
  hasFailed,
  isNewFailure,
  judgeRun,
  nameCall,
  needsAttention,
  showsNothing,
  summarizeRun,
  type DrillReport,
  type DrillRow,
} from './rows.js';

interface Drill extends DrillPlan {
  readonly runner: Runner;
}

const SEVERE = FAILURE_NAMES.filter(isSevere);

const NO_CALLS = `No call reached Keyspan in the normal run, so there is nothing to drill. Either:
  - the command uses no PKCS #11 module, and sends nothing to $AWS_ENDPOINT_URL.`;

const ONLY_AWS = '  - the command uses only AWS. Name the failures with --only.';

export async function runDrill(run: RunPlan, plan: DrillPlan): Promise<ExitStatus> {
  validateDrillPlan(plan);
  clearReports(plan, listRunInputs(run));
  validatePlan(run);
  if (run.surroundings.commands.some((outer) => outer.plan.drill))
    refuse('A drill cannot run inside another, because both would inject failures.');
  await using runner = await Runner.prepare({
    ...run,
    settings: { ...run.settings, faults: true },
  });
  const report = await collectReport({ ...plan, runner }).finally(() => showProgress(''));
  // the files come first, because a signal may have ended the reader of the output too
  try {
    addTextToJobSummary('Drill', formatReport(report));
    if (plan.report !== undefined) writeReport(plan.report, report);
    if (plan.junit !== undefined) writeOutputFile(plan.junit, formatJunit(report));
  } finally {
    print(formatReport(report));
  }
  runner.signal.throwIfAborted();
  return { code: report.passed ? EXIT.ok : EXIT.failed };
}

/** @param struck undefined for the normal run */
async function runWith(
  drill: Drill,
  struck?: { readonly failure: PlannedFailure; readonly normal: ObservedRun },
): Promise<ObservedRun> {
  const { runner, programs, timeout } = drill;
  const request = { programs, drill: { failure: struck?.failure } };
  if (drill.probe) {
    const prober = new Prober(drill, struck?.failure);
    const run = await runner.runCaptured(request, { drive: (server) => prober.drive(server) });
    return { ...observe(run), probes: prober.result };
  }
  const limitMs = timeout ? timeout * 1_000 : struck && chooseLimit(struck.failure, struck.normal);
  const isBusy = timeout || !struck ? undefined : watchProgress(struck.normal);
  return observe(await runner.runCaptured(request, { limitMs, isBusy }));
}

async function collectReport(drill: Drill): Promise<DrillReport> {
  const { runner, only: chosen } = drill;
  const isAccepted = readDrillBaseline(drill.baseline, drill);
  showProgress('the normal run');
  const normal = await runWith(drill);
  const { installation } = runner;
  if (installation) await reportOnRole(normal, installation);
  if (normal.code !== 0 || normal.loss) await runner.keepLogs('normal');
  const base = {
    version: 1,
    command: runner.plan.command,
    passed: false,
    normal: { ...summarizeRun(normal), calls: normal.calls },
    selection: normal.record?.selection,
    denials: normal.record?.denials ?? [],
    gaps: normal.record?.gaps ?? [],
  } as const;
  const skipped = chosen || drill.severe ? [] : SEVERE;
  const names = chosen ?? FAILURE_NAMES.filter((name) => !skipped.includes(name));
  const plans = names.map((name) => ({ name, runs: planFailure(name, normal, drill) }));
  const planned = plans.flatMap(({ runs }) => runs);
  const obstacle =
    findObstacle(normal, planned, { wanted: drill.call, installation }) ??
    explainUnseenProgram(normal, drill);
  if (obstacle) return { ...base, stopped: obstacle, rows: [], notApplicable: [], notHit: [] };

  const rows: DrillRow[] = [];
  const gaps = [...base.gaps];
  const add = (given: DrillRow): void => {
    const isMissed = drill.strict && showsNothing(given) && !hasFailed(given);
    const row: DrillRow = isMissed ? { ...given, required: true } : given;
    rows.push(hasFailed(row) && isAccepted(row) ? { ...row, accepted: true } : row);
  };
  /** @returns why it has ended early */
  const runRows = async (): Promise<string | undefined> => {
    for (const { name, runs } of plans) {
      if (chosen && runs.length === 0) add(describeFailure(name, formatRepeat(drill, { name })));
      for (const failure of runs) {
        const position = `${planned.indexOf(failure) + 1} of ${planned.length}`;
        showProgress(`${position}, ${FAILURES[name].description}`);
        const run = await runWith(drill, { failure, normal });
        if (run.loss) {
          gaps.push(...(run.record?.gaps.filter(isFatal) ?? []));
          await runner.keepLogs(name);
          return run.loss;
        }
        add(await finishRow(drill, failure, { run, normal, hasOthers: runs.length > 1 }));
      }
    }
    return undefined;
  };
  const stopped = await runRows().catch((error: unknown) =>
    runner.signal.aborted ? undefined : explainLoss(explainLostDaemon(error)),
  );
  const interrupted = runner.signal.aborted || undefined;
  const hasStruck = rows.some((row) => !showsNothing(row));
  const passed = hasStruck && !interrupted && !stopped && !rows.some(isNewFailure);
  const notApplicable = plans.flatMap(({ name, runs }) => (chosen || runs.length > 0 ? [] : name));
  const possible = names.flatMap((name) => planFailure(name, normal, { eachCall: true }));
  const missed = possible.filter(({ call }) => !planned.some((one) => one.call === call));
  const notHit = [...new Set(missed.map(({ call }) => nameOwnCall(call, normal)))];
  const leftOut = skipped.filter((name) => planFailure(name, normal, drill).length > 0);
  return { ...base, gaps, passed, stopped, interrupted, rows, notApplicable, leftOut, notHit };
}

async function reportOnRole({ record, code }: ObservedRun, { home }: Installation): Promise<void> {
  if (!record?.role) return;
  showProgress('');
  const refusals = code !== 0 && (await describeAwsRefusals(home));
  for (const text of [warnOfOtherCallers(record), refusals]) if (text) note(text);
}

const nameOwnCall = (call: string, { jceCalls }: ObservedRun): string =>
  nameCall(call, { isJava: jceCalls.includes(call) });

const formatRepeat = ({ runner }: Drill, row: Parameters<typeof formatRepetition>[0]): string =>
  formatRepetition(row, { argv: process.argv.slice(2), command: runner.plan.command });

interface FinishedRun {
  readonly run: ObservedRun;
  readonly normal: ObservedRun;
  /** whether its failure has further rows */
  readonly hasOthers: boolean;
}

/** Judges a run, and keeps the output and the logs of one that needs attention. */
async function finishRow(
  drill: Drill,
  failure: PlannedFailure,
  finished: FinishedRun,
): Promise<DrillRow> {
  const { run, normal, hasOthers } = finished;
  const { name } = failure;
  const { strict, mustRecover, eachCall, call: wanted } = drill;
  const call = eachCall || wanted ? nameOwnCall(failure.call, normal) : undefined;
  const repeat = formatRepeat(drill, { name, call });
  const row = judgeRun(failure, { run, normal, repeat, strict, mustRecover });
  if (!row.run || !needsAttention(row)) return row;
  const label = call && hasOthers ? `${name}-${call.replaceAll(/\W/g, '-')}` : name;
  const folder = hasFailed(row) ? await drill.runner.keepLogs(label) : undefined;
  const { log, firedAtMs, fired } = run;
  const { excerpt, isWhole } = log.select(firedAtMs ?? Infinity, fired?.error);
  const file = `${name}-at-${failure.call.replaceAll(/\W/g, '-')}.txt`;
  const outputFile = isWhole && !folder ? undefined : keepFile(file, log.whole, folder);
  return { ...row, run: { ...row.run, excerpt: fired && excerpt, outputFile } };
}

/** Says why there can be no drill after this normal run. */
function findObstacle(
  normal: ObservedRun,
  planned: readonly PlannedFailure[],
  {
    wanted,
    installation,
  }: { readonly wanted: string | undefined; readonly installation: Installation | undefined },
): string | undefined {
  const problem = normal.loss ?? explainUselessProbe(normal);
  if (problem) return problem;
  if (normal.code !== 0) {
    const how = normal.isHung ? 'it reached the time limit' : formatExit(normal);
    return `The command fails without any injected failure (${how}), so the drill stops.`;
  }
  const idle = normal.record && explainIdleRole(normal.record);
  if (idle) return idle;
  const calls = Object.keys(normal.calls);
  const silent = describeSilent(normal.record?.selection);
  if (silent && (calls.length > 0 || normal.record?.selection?.ignored.length)) return silent;
  if (calls.length === 0 && installation)
    return `${NO_CALLS}\n${listCausesOfSilence(installation)}`;
  if (planned.length > 0) return undefined;
  const known = calls.map((call) => (normal.jceCalls.includes(call) ? nameForJava(call) : call));
  const list = [...new Set(known)].filter(Boolean).join(', ');
  const place = wanted === undefined ? '' : `${printable(wanted)} among `;
  return `None of the failures applies to ${place}the command's calls: ${list}.`;
}

function explainUselessProbe({ probes, calls, ...ended }: ObservedRun): string | undefined {
  if (!probes) return undefined;
  const stop = (why: string): string =>
    [`${why}, so the drill stops.`, ...formatLastProbe(probes)].join('\n');
  if (probes.ending === 'server exited')
    return stop(`The server exited (${formatExit(ended)}), but must stay in the foreground`);
  if (probes.ending === 'never ready') return stop('The probe never passed');
  if (probes.ending !== 'passed') return stop('The probe fails without any injected failure');
  const isIdle = Object.entries(calls).every(([call, n]) => n === probes.startUpCalls[call]);
  return isIdle && Object.keys(calls).length > 0 ? stop('The probe causes no call') : undefined;
}

/** The rows of KMS must not let a drill pass that was meant for PKCS #11. */
function explainUnseenProgram({ record }: ObservedRun, drill: Drill): string | undefined {
  const { runner, only, call, expectErrors } = drill;
  const { plan, installation } = runner;
  const expectsCalls = !only && !call && isForPkcs11(plan, record);
  const missing = record && explainMissingEvidence(record, { expectsCalls, expectErrors });
  if (!missing) return undefined;
  const lacksCalls = expectsCalls && installation && !findEvidence(record).hasCalls;
  return lacksCalls
    ? `${missing} The drill stops. Either:\n${ONLY_AWS}\n${listCausesOfSilence(installation)}`
    : [missing, ...formatFailures(record.requests), 'The drill stops.'].join('\n');
}

/** Replaces the line of progress in a terminal. An empty text removes it. */
function showProgress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001b[K${text && `Drill: ${text} …`}`);
}
