import { LIMITS } from '../../core/limits.js';
import type { FailureName } from '../../protocol/keyspan/drill/drill.js';
import type { Gap } from '../../protocol/keyspan/record.js';
import { isFatal } from '../analysis/record-text.js';
import { keepFile } from '../runner/leftover-files.js';
import { explainLostDaemon } from '../runner/lost-daemon.js';
import { listVaryingWork } from './judge/work.js';
import { NormalRuns } from './normal-runs.js';
import { explainLoss, type ObservedRun } from './observed-run.js';
import { hasFailed, isNewFailure, markRow, needsAttention, showsNothing } from './outcome.js';
import type { RowDemands } from './outcome.js';
import type { Coverage } from './places/coverage.js';
import { describePlace, locateHits } from './places/hits.js';
import type { Places } from './places/places.js';
import { RunQueue } from './places/run-queue.js';
import { SharedFailures, toInconclusive, type SharedFailure } from './places/shared-failures.js';
import type { KnownSite } from './places/sites.js';
import { isMissed, type Batch, type Trial } from './places/trial.js';
import { formatRepetition, isForServer, stopsAtFailedRow, type RowChoice } from './plan.js';
import { announceRuns, showRun } from './progress.js';
import { describeFailure, judgeRun, type DrillRow } from './rows.js';
import { runWithFailure, type Drill } from './runs.js';
import type { Schedule } from './schedule.js';
import { Subsets } from './subsets/subsets.js';

/** Whether a row has failed only by its comparison with the normal run. */
const dependsOnNormalRun = ({ result, unfinished, violation }: DrillRow): boolean =>
  result === 'failed' &&
  (unfinished === true ||
    violation === 'changed state' ||
    violation === 'deleted key' ||
    violation === 'refused fallback');

/** The markers of several lists are counted together, so a warning could name the wrong one. */
const isClean = ({ result, unreadPages, warning }: DrillRow): boolean =>
  result === 'passed' && !(unreadPages && warning);

/** Makes a drill's runs with failures. The finished rows remain if the drill ends early. */
export class RowCollector {
  readonly subsets: Subsets | undefined;
  /** why the drill has ended early, unless a signal did that */
  stopped: string | undefined;
  /** the gaps that have ended it */
  gaps: readonly Gap[] = [];
  /** whether the limit on runs has ended it */
  isPartial = false;
  readonly #drill: Drill & RowDemands;
  /** those of the whole command */
  readonly #normals: NormalRuns;
  readonly #coverage: Coverage;
  readonly #queue: RunQueue<Places, KnownSite>;
  /** in the order of the report */
  readonly #rows = new Map<FailureName, DrillRow[]>();
  readonly #sharedFailures = new SharedFailures();
  #runs = 0;

  constructor(
    drill: Drill & RowDemands,
    normal: ObservedRun,
    schedule: Schedule,
    coverage: Coverage,
  ) {
    this.#coverage = coverage;
    this.#drill = drill;
    this.#normals = new NormalRuns(drill, normal);
    this.subsets = Subsets.prepare(drill, normal);
    this.#queue = new RunQueue(schedule.failures);
    for (const { failure, places } of schedule.failures) {
      const name = failure.failure;
      const isVoid = drill.only !== undefined && places.length === 0;
      this.#rows.set(name, isVoid ? [describeFailure(name, this.#repeat({ name }))] : []);
    }
  }

  get rows(): DrillRow[] {
    return [...this.#rows.values()].flat();
  }

  get varyingWork(): string[] {
    const sets = [this.#normals, ...(this.subsets?.normals ?? [])];
    return [...new Set(sets.flatMap(({ all }) => listVaryingWork(all)))];
  }

  get #runsMax(): number {
    const { exhaustive, maxRuns = LIMITS.drill_runs_max } = this.#drill;
    return exhaustive ? Infinity : maxRuns;
  }

  async collect(): Promise<void> {
    try {
      await this.#runAll();
    } catch (error) {
      if (!this.#drill.runner.signal.aborted) this.stopped = explainLoss(explainLostDaemon(error));
    }
    for (const shared of this.#sharedFailures.unexplained) this.#addSharedFailure(shared);
  }

  async #runAll(): Promise<void> {
    // no other drill knows how many runs it will split or give up
    const total = this.#drill.exhaustive ? this.#queue.size : undefined;
    if (total !== undefined) announceRuns(total, this.#normals.first.ms);
    for (let batch = this.#queue.take(); batch; batch = this.#queue.take()) {
      this.isPartial = this.#runs >= this.#runsMax;
      if (this.isPartial) return;
      this.#runs += 1;
      showRun(batch.failure.failure, { number: this.#runs, total });
      const ofSubset = await this.subsets?.tryBatch(batch, (tried) =>
        hasFailed(this.#judge(tried)),
      );
      const trial = ofSubset ?? (await this.#runWhole(batch));
      if (trial.run.loss) return await this.#stopAfter(trial);
      await this.#conclude(trial);
    }
  }

  async #runWhole(batch: Batch): Promise<Trial> {
    const { failure: places, places: sites } = batch;
    const failure = places.planRun(sites, this.#drill);
    const normals = this.#normals;
    const first = await runWithFailure(this.#drill, failure, normals.first);
    const widened =
      isMissed(first) && (first.probes || first.code === 0) && places.widenRun(failure);
    const run = widened ? await runWithFailure(this.#drill, widened, normals.first) : first;
    const hits = locateHits(places, run.hitSites ?? [], widened ? sites[0] : undefined);
    return { batch, failure, run, hits, normals };
  }

  async #stopAfter({ failure, run: { record, loss } }: Trial): Promise<void> {
    this.stopped = loss;
    this.gaps = record?.gaps.filter(isFatal) ?? [];
    await this.#drill.runner.keepLogs(failure.name);
  }

  /** A program fails only by a run in which the failure has hit a single place. */
  async #conclude(trial: Trial): Promise<void> {
    const { batch, failure, run, normals } = trial;
    const hit = trial.hits.map(({ site }) => site);
    const isSingle = batch.places.length === 1 || (run.hitSites?.length === 1 && hit.length === 1);
    this.#coverage.noteKeys(trial.hits);
    let row = this.#judge(trial);
    // further normal runs may replace the installation
    const name = `${failure.name}-${this.#runs}`;
    const logs = isSingle && hasFailed(row) ? await this.#drill.runner.keepLogs(name) : undefined;
    if (dependsOnNormalRun(row) && !normals.isRepeated && !isForServer(this.#drill)) {
      await normals.repeat();
      row = this.#judge(trial);
    }
    if (hasFailed(row)) this.#sharedFailures.noteFailedRun(batch);
    if (!isSingle && !isClean(row)) {
      const suspects = this.#queue.split(batch, hit);
      if (hasFailed(row)) this.#sharedFailures.add({ trial, row, suspects, name });
      return;
    }

    this.#queue.noteRow(batch, hit, { hasFailed: hasFailed(row) });
    const planned = batch.places.length === 1 ? batch.places : [];
    const judged = needsAttention(row) ? 'failed' : 'passed';
    const result = showsNothing(row) ? 'inconclusive' : judged;
    this.#coverage.noteRow(batch.failure, { planned, hit }, result);
    const placed = this.#addPlaces(row, trial);
    this.#rows.get(failure.name)?.push(keepOutput(placed, run, { name, logs }));
    const isSettled = stopsAtFailedRow(this.#drill) && isNewFailure(markRow(placed, this.#drill));
    if (!isSettled) return;
    this.#queue.drop(batch.failure);
    this.#coverage.noteStop(batch.failure);
  }

  #judge({ batch, failure, run, hits, normals }: Trial): DrillRow {
    const expectsErrors = hits.some(({ site }) => batch.failure.failsAnyway(site));
    const runs = { run, normal: normals.first, normals: normals.all };
    return judgeRun(failure, { ...this.#drill, ...runs, expectsErrors });
  }

  #addPlaces(row: DrillRow, { batch, hits }: Trial): DrillRow {
    const planned = batch.places.map((site) => ({ site, isRenamed: false }));
    const shown = hits.length === 0 && planned.length === 1 ? planned : hits;
    const all = shown.map((hit) => describePlace(batch.failure, hit));
    const hitPlace = all.length === 1 ? all[0] : undefined;
    const place = hitPlace?.name;
    const places = hitPlace ? undefined : all.map(({ name }) => name);
    const shownPlace = place && shown[0] && this.#coverage.name(batch.failure, shown[0].site);
    // the tests of the batch's other places have run too, and the harm may have shown there
    const needsAllTests = place !== undefined && batch.places.length > 1 && Boolean(this.subsets);
    const choice = { name: row.failure, places: shownPlace ? [shownPlace] : [], needsAllTests };
    return { ...row, place, places, shownPlace, hitPlace, repeat: this.#repeat(choice) };
  }

  #addSharedFailure({ trial, row, suspects, name }: SharedFailure): void {
    const { batch, run } = trial;
    const show = (site: KnownSite): string => this.#coverage.name(batch.failure, site);
    const repeat = this.#repeat({ name: row.failure, places: batch.places.map(show) });
    const placed = { ...row, places: suspects.map(show), repeat };
    const kept = keepOutput(placed, run, { name, logs: undefined });
    this.#rows.get(row.failure)?.push(toInconclusive(kept, { isPartial: this.isPartial }));
  }

  #repeat(choice: RowChoice): string {
    const { command } = this.#drill.runner.plan;
    return formatRepetition(choice, { argv: process.argv.slice(2), command });
  }
}

/**
 * Keeps the output of a row that needs attention.
 * @param file `logs` is the folder with the run's logs, if they were kept
 */
function keepOutput(
  row: DrillRow,
  { log, firedAtMs = Infinity, fired }: ObservedRun,
  { name, logs }: { readonly name: string; readonly logs: string | undefined },
): DrillRow {
  if (!row.run || !needsAttention(row)) return row;
  const { excerpt, isWhole } = log.select(firedAtMs, fired?.error);
  const outputFile = isWhole && !logs ? undefined : keepFile(`${name}.txt`, log.whole, logs);
  return { ...row, run: { ...row.run, excerpt: fired && excerpt, outputFile } };
}
