import type { FailureName, PlannedFailure } from '../../protocol/keyspan/drill.js';
import type { Gap } from '../../protocol/keyspan/record.js';
import { isFatal } from '../analysis/record-text.js';
import { keepFile } from '../runner/leftover-files.js';
import { explainLostDaemon } from '../runner/lost-daemon.js';
import { explainLoss, type ObservedRun } from './observed-run.js';
import { formatRepetition } from './plan.js';
import { showRun } from './progress.js';
import { hasFailed, needsAttention } from './outcome.js';
import { describeFailure, judgeRun, type DrillRow } from './rows.js';
import { runWithFailure, type Drill } from './runs.js';
import { nameOwnCall, type Schedule } from './schedule.js';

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

  constructor(drill: Drill, normal: ObservedRun, schedule: Schedule) {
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
    for (const { name, runs } of this.#schedule.failures) {
      if (this.#drill.only && runs.length === 0) {
        this.rows.push(describeFailure(name, this.#formatRepetition(name)));
      }
      for (const failure of runs) {
        showRun(failure, this.#schedule.runs);
        const run = await runWithFailure(this.#drill, failure, this.#normal);
        if (run.loss) return await this.#stopAfter(name, run);
        const row = this.#judge(failure, run);
        const logName = runs.length > 1 ? this.#nameLogs(failure) : name;
        this.rows.push(await this.#keepOutput(row, { failure, run, logName }));
      }
    }
  }

  async #stopAfter(name: FailureName, { record, loss }: ObservedRun): Promise<void> {
    this.stopped = loss;
    this.gaps = record?.gaps.filter(isFatal) ?? [];
    await this.#drill.runner.keepLogs(name);
  }

  #judge(failure: PlannedFailure, run: ObservedRun): DrillRow {
    const { strict, mustRecover } = this.#drill;
    const repeat = this.#formatRepetition(failure.name, this.#nameChosenCall(failure));
    return judgeRun(failure, { run, normal: this.#normal, repeat, strict, mustRecover });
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
    const file = `${failure.name}-at-${toFileName(failure.call)}.txt`;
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
    return call ? `${failure.name}-${toFileName(call)}` : failure.name;
  }

  #formatRepetition(name: FailureName, call?: string): string {
    const { command } = this.#drill.runner.plan;
    return formatRepetition({ name, call }, { argv: process.argv.slice(2), command });
  }
}

const toFileName = (call: string): string => call.replaceAll(/\W/g, '-');
