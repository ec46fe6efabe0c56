// `keyspan drill`: runs the command normally, and then once for each failure.
import { isPkcs11Call } from '../../core/faults/application-faults.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/system/home.js';
import { printable } from '../../core/text/printable-text.js';
import { FAILURE_NAMES, type PlannedFailure } from '../../protocol/keyspan/drill.js';
import { describeSilent } from '../../protocol/keyspan/program-filter.js';
import type { ExitStatus } from '../../installation/child.js';
import { writeOutputFile } from '../../terminal/file-target.js';
import { EXIT, note, print } from '../../terminal/output.js';
import { nameForJava } from '../runner/java-names.js';
import { keepFile } from '../runner/leftover-files.js';
import { explainLostDaemon } from '../runner/lost-daemon.js';
import { listCausesOfSilence } from '../runner/call-advice.js';
import { writeReport } from '../runner/report-file.js';
import { readDrillBaseline } from './baseline.js';
import { formatRepetition, isSevere, takesDuration, type DrillOptions } from './drill-options.js';
import { FAILURES, planFailure } from './failures.js';
import { formatExit, formatJunit, formatReport } from './report-text.js';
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
import { Stage, type ObservedRun, type Venue } from '../runner/stage.js';
import { describeAwsRefusals } from '../runner/aws-refusals.js';
import { explainIdleRole, warnOfOtherCallers } from '../runner/role-report.js';

interface Drill extends DrillOptions {
  readonly command: readonly string[];
  /** the role or user of `--as` */
  readonly as?: string | undefined;
  /** starts an installation with fault injection */
  readonly open: () => Promise<Venue>;
  /**
   * Is told about each failed run, while its installation exists.
   * @returns the folder of that run's logs, if they are kept
   */
  readonly keepLogs: (home: Home, name: string) => Promise<string | undefined>;
  /** stops the drill, which then throws the signal's reason */
  readonly signal: AbortSignal;
}

const SEVERE = FAILURE_NAMES.filter(isSevere);

const NO_CALLS = `No call reached Keyspan in the normal run, so there is nothing to drill. Either:
  - the command uses no PKCS #11 module, and sends nothing to $AWS_ENDPOINT_URL.`;

const IDLE_LIBRARY = `The library of --module got no call, so the drill stops. Either:
  - the command uses only AWS. Leave out --module, or name the failures with --only.`;

const explainLoss = (loss: string): string => `The drill stops, because ${loss}.`;

export async function runDrill(drill: Drill): Promise<ExitStatus> {
  const report = await collectReport(drill).finally(() => showProgress(''));
  const { drillReport, drillJunit, signal } = drill;
  // the files come first, because a signal may have ended the reader of the output too
  try {
    if (drillReport !== undefined) writeReport(drillReport, report);
    if (drillJunit !== undefined) writeOutputFile(drillJunit, formatJunit(report));
  } finally {
    print(formatReport(report));
  }
  signal.throwIfAborted();
  return { code: report.passed ? EXIT.ok : EXIT.failed };
}

async function collectReport(drill: Drill): Promise<DrillReport> {
  const { command, drillTimeout, drillExtras: extras = {} } = drill;
  const isAccepted = readDrillBaseline(extras.baseline, extras);
  await using stage = new Stage(drill.open, drill.signal, extras.program);
  const givenMs = drillTimeout && drillTimeout * 1_000;
  showProgress('the normal run');
  const role = drill.as === undefined ? undefined : { principal: drill.as };
  const normal = await stage.run(undefined, givenMs, role);
  if (stage.venue) await reportOnRole(normal, stage.venue);
  if ((normal.code !== 0 || normal.loss) && stage.venue)
    await drill.keepLogs(stage.venue.home, 'normal');
  const summary = { ...summarizeRun(normal), calls: normal.calls };
  const base = {
    version: 1,
    command,
    passed: false,
    normal: summary,
    selection: normal.selection,
  } as const;
  const chosen = drill.drill === true ? undefined : drill.drill;
  const skipped = chosen || extras.severe ? [] : SEVERE;
  const names = chosen ?? FAILURE_NAMES.filter((name) => !skipped.includes(name));
  const plans = names.map((name) => ({ name, runs: planFailure(name, normal, extras) }));
  const planned = plans.flatMap(({ runs }) => runs);
  const obstacle =
    findObstacle(normal, planned, { wanted: extras.call, venue: stage.venue }) ??
    (chosen || extras.call ? undefined : explainIdleLibrary(normal, stage.venue));
  if (obstacle) return { ...base, stopped: obstacle, rows: [], notApplicable: [], notHit: [] };

  const rows: DrillRow[] = [];
  const add = (given: DrillRow): void => {
    const isMissed = extras.strict && showsNothing(given) && !hasFailed(given);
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
        const run = await stage.run(failure, givenMs ?? chooseLimit(failure, normal), role);
        const home = stage.venue?.home;
        if (run.loss && home) await drill.keepLogs(home, name);
        if (run.loss) return explainLoss(run.loss);
        add(await finishRow(drill, failure, { run, normal, home, hasOthers: runs.length > 1 }));
      }
    }
    return undefined;
  };
  const stopped = await runRows().catch((error: unknown) =>
    drill.signal.aborted ? undefined : explainLoss(explainLostDaemon(error)),
  );
  const interrupted = drill.signal.aborted || undefined;
  const hasStruck = rows.some((row) => !showsNothing(row));
  const passed = hasStruck && !interrupted && !stopped && !rows.some(isNewFailure);
  const notApplicable = plans.flatMap(({ name, runs }) => (chosen || runs.length > 0 ? [] : name));
  const possible = names.flatMap((name) => planFailure(name, normal, { eachCall: true }));
  const missed = possible.filter(({ call }) => !planned.some((one) => one.call === call));
  const notHit = [...new Set(missed.map(({ call }) => nameOwnCall(call, normal)))];
  const leftOut = skipped.filter((name) => planFailure(name, normal, extras).length > 0);
  return { ...base, passed, stopped, interrupted, rows, notApplicable, leftOut, notHit };
}

async function reportOnRole({ role, code }: ObservedRun, { home }: Venue): Promise<void> {
  if (!role) return;
  showProgress('');
  const refusals = code !== 0 && (await describeAwsRefusals(home));
  for (const text of [warnOfOtherCallers(role), refusals]) if (text) note(text);
}

function chooseLimit({ name, ms = 0 }: PlannedFailure, normal: ObservedRun): number {
  const usual = LIMITS.drill_slowdown_factor * normal.ms + LIMITS.drill_grace_ms;
  // a program that doubles its pauses may sleep for as long again as the outage has lasted
  return takesDuration(name) ? usual + 2 * ms : usual;
}

const nameOwnCall = (call: string, { jceCalls }: ObservedRun): string =>
  nameCall(call, { isJava: jceCalls.includes(call) });

const formatRepeat = ({ command }: Drill, row: Parameters<typeof formatRepetition>[0]): string =>
  formatRepetition(row, { argv: process.argv.slice(2), command });

interface FinishedRun {
  readonly run: ObservedRun;
  readonly normal: ObservedRun;
  readonly home: Home | undefined;
  /** whether its failure has further rows */
  readonly hasOthers: boolean;
}

/** Judges a run, and keeps the output and the logs of one that needs attention. */
async function finishRow(
  drill: Drill,
  failure: PlannedFailure,
  finished: FinishedRun,
): Promise<DrillRow> {
  const { run, normal, home, hasOthers } = finished;
  const { name } = failure;
  const { strict, mustRecover, eachCall, call: wanted } = drill.drillExtras ?? {};
  const call = eachCall || wanted ? nameOwnCall(failure.call, normal) : undefined;
  const repeat = formatRepeat(drill, { name, call });
  const row = judgeRun(failure, { run, normal, repeat, strict, mustRecover });
  if (!row.run || !needsAttention(row)) return row;
  const label = call && hasOthers ? `${name}-${call.replaceAll(/\W/g, '-')}` : name;
  const folder = home && hasFailed(row) ? await drill.keepLogs(home, label) : undefined;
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
  { wanted, venue }: { readonly wanted: string | undefined; readonly venue: Venue | undefined },
): string | undefined {
  if (normal.loss) return explainLoss(normal.loss);
  if (normal.code !== 0) {
    const how = normal.isHung ? 'it reached the time limit' : formatExit(normal);
    return `The command fails without any injected failure (${how}), so the drill stops.`;
  }
  const idle = normal.role && explainIdleRole(normal.role);
  if (idle) return idle;
  const calls = Object.keys(normal.calls);
  const silent = describeSilent(normal.selection);
  if (silent && (calls.length > 0 || normal.selection?.ignored.length)) return silent;
  if (calls.length === 0 && venue) return `${NO_CALLS}\n${listCausesOfSilence(venue)}`;
  if (planned.length > 0) return undefined;
  const known = calls.map((call) => (normal.jceCalls.includes(call) ? nameForJava(call) : call));
  const list = [...new Set(known)].filter(Boolean).join(', ');
  const place = wanted === undefined ? '' : `${printable(wanted)} among `;
  return `None of the failures applies to ${place}the command's calls: ${list}.`;
}

/** The rows of KMS must not let a drill pass that was meant for a library. */
function explainIdleLibrary({ calls }: ObservedRun, venue: Venue | undefined): string | undefined {
  if (!venue?.library || Object.keys(calls).some(isPkcs11Call)) return undefined;
  return `${IDLE_LIBRARY}\n${listCausesOfSilence(venue)}`;
}

/** Replaces the line of progress in a terminal. An empty text removes it. */
function showProgress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`\r\u001b[K${text && `Drill: ${text} …`}`);
}
