import type { FailureName, PlannedFailure } from '../../protocol/keyspan/drill.js';
import type { Gap } from '../../protocol/keyspan/record.js';
import { isFatal } from '../analysis/record-text.js';
import { keepFile } from '../runner/leftover-files.js';
import { explainLostDaemon } from '../runner/lost-daemon.js';
import { nameOwnCall } from './call-names.js';
import { explainLoss, type ObservedRun } from './observed-run.js';
import type { Coverage } from './places/coverage.js';
import type { Places } from './places/places.js';
import { aimsAtPlaces, formatRepetition, type RowChoice } from './plan.js';
import { showRun } from './progress.js';
import { hasFailed, needsAttention, showsNothing } from './outcome.js';
import { describeFailure, judgeRun, type DrillRow } from './rows.js';
import { runWithFailure, type Drill } from './runs.js';
import type { Schedule, ScheduledRun } from './schedule.js';

type PlacedRun = ObservedRun & { readonly isWidened?: boolean };

/** Runs the command once for each failure. The finished rows remain if the drill ends early. */
export class RowCollector {
  readonly rows: DrillRow[] = [];
  /** why the drill has ended early, unless a signal did that */
  stopped: string | undefined;
  /** the gaps that have ended it */
  gaps: readonly Gap[] = [];
  readonly #drill: Drill;
  readonly #normal: ObservedRun;
  readonly #schedule: Schedule;
  readonly #coverage: Coverage;

  constructor(drill: Drill, normal: ObservedRun, schedule: Schedule, coverage: Coverage) {
    this.#coverage = coverage;
    this.#drill = drill;
    this.#normal = normal;
    this.#schedule = schedule;
  }

  async collect(): Promise<void> {
    try {
      await this.#runAll();
    } catch (error) {
      if (!this.#drill.runner.signal.aborted) this.stopped = explainLoss(explainLostDaemon(error));
    }
  }

  async #runAll(): Promise<void> {
    for (const { places, runs } of this.#schedule.failures) {
      const name = places.failure;
      if (this.#drill.only && runs.length === 0) {
        this.rows.push(describeFailure(name, this.#formatRepetition({ name })));
      }
      for (const scheduled of runs) {
        const { failure } = scheduled;
        showRun(failure, this.#schedule.runs);
        const run = await this.#run(places, failure);
        if (run.loss) return await this.#stopAfter(name, run);
        const row = this.#judge(places, scheduled, run);
        const logName = runs.length > 1 ? this.#nameLogs(failure) : name;
        this.rows.push(await this.#keepOutput(row, { failure, run, logName }));
      }
    }
  }

  async #run(places: Places, failure: PlannedFailure): Promise<PlacedRun> {
    const run = await runWithFailure(this.#drill, failure, this.#normal);
    const isMissed = !run.fired && !run.loss && !run.isHung;
    const widened = isMissed && (run.probes || run.code === 0) && places.widenRun(failure);
    if (!widened) return run;
    return { ...(await runWithFailure(this.#drill, widened, this.#normal)), isWidened: true };
  }

  async #stopAfter(name: FailureName, { record, loss }: ObservedRun): Promise<void> {
    this.stopped = loss;
    this.gaps = record?.gaps.filter(isFatal) ?? [];
    await this.#drill.runner.keepLogs(name);
  }

  #judge(places: Places, { failure, site }: ScheduledRun, run: PlacedRun): DrillRow {
    const { strict, mustRecover } = this.#drill;
    const row = judgeRun(failure, { run, normal: this.#normal, repeat: '', strict, mustRecover });
    const isConclusive = !showsNothing(row);
    const hitPlace = this.#coverage.noteRun(places, site, { ...run, isConclusive });
    const place = site && hitPlace?.name;
    const choice = { name: failure.name, call: this.#nameChosenCall(failure), place };
    const hitAt = site ? undefined : hitPlace?.name;
    return { ...row, place, hitAt, hitPlace, repeat: this.#formatRepetition(choice) };
  }

  /** Keeps the output of a row that needs attention, and the logs of one that has failed. */
  async #keepOutput(
    row: DrillRow,
    { failure, run, logName }: { failure: PlannedFailure; run: ObservedRun; logName: string },
  ): Promise<DrillRow> {
    if (!row.run || !needsAttention(row)) return row;
    const folder = hasFailed(row) ? await this.#drill.runner.keepLogs(logName) : undefined;
    const { log, firedAtMs = Infinity, fired } = run;
    const { excerpt, isWhole } = log.select(firedAtMs, fired?.error);
    const file = `${failure.name}-at-${toFileName(failure.call)}${this.#numberRun(failure)}.txt`;
    const outputFile = isWhole && !folder ? undefined : keepFile(file, log.whole, folder);
    return { ...row, run: { ...row.run, excerpt: fired && excerpt, outputFile } };
  }

  /** @returns undefined unless the failure may have a run for each of several calls */
  #nameChosenCall(failure: PlannedFailure): string | undefined {
    const { eachCall, calls } = this.#drill;
    const isChosen = eachCall === true || calls !== undefined || failure.name === 'short-pages';
    return isChosen ? nameOwnCall(failure.call, this.#normal) : undefined;
  }

  #nameLogs(failure: PlannedFailure): string {
    const call = this.#nameChosenCall(failure);
    const name = call ? `${failure.name}-${toFileName(call)}` : failure.name;
    return name + this.#numberRun(failure);
  }

  /** Tells apart the files of the runs that differ only in their key or process. */
  #numberRun(failure: PlannedFailure): string {
    return aimsAtPlaces(this.#drill) ? `-${this.#schedule.runs.indexOf(failure) + 1}` : '';
  }

  #formatRepetition(choice: RowChoice): string {
    const { command } = this.#drill.runner.plan;
    return formatRepetition(choice, { argv: process.argv.slice(2), command });
  }
}

const toFileName = (call: string): string => call.replaceAll(/\W/g, '-');
