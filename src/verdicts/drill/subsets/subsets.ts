// Makes a drill's runs with only the tests that they need (src/verdicts/DESIGN.md, "Subsets of
// tests").
import { hasNewServiceError } from '../judge/fallback.js';
import { NormalRuns } from '../normal-runs.js';
import type { ObservedRun } from '../observed-run.js';
import { locateHits } from '../places/hits.js';
import { Places } from '../places/places.js';
import type { KnownSite } from '../places/sites.js';
import { isMissed, type Batch, type Trial } from '../places/trial.js';
import { isForServer } from '../plan.js';
import { runNormally, runWithFailure, type Drill } from '../runs.js';
import { findCounterpart, hasIgnoredChoice, workAlone } from './counterparts.js';
import type { RepeatedTests, WholeReason } from './repeated-tests.js';
import { chooseTests, type TestChoice } from './test-choice.js';

type Judge = (trial: Trial) => boolean;

export class Subsets {
  readonly #drill: Drill;
  readonly #whole: ObservedRun;
  /** the normal runs of each set of tests, or why that set is of no use */
  readonly #sets = new Map<string, NormalRuns | WholeReason>();
  readonly #repeated = new Set<string>();
  readonly #wholeRuns: RepeatedTests['wholeRuns'] = {};
  #subsetRuns = 0;
  #canLeaveOut = true;

  private constructor(drill: Drill, whole: ObservedRun) {
    this.#drill = drill;
    this.#whole = whole;
  }

  /** @returns undefined if every run needs the whole command */
  static prepare(drill: Drill, whole: ObservedRun): Subsets | undefined {
    const isPossible = whole.testCalls && !drill.exhaustive && !isForServer(drill);
    return isPossible ? new Subsets(drill, whole) : undefined;
  }

  get summary(): RepeatedTests {
    const [runs, wholeRuns] = [this.#subsetRuns, this.#wholeRuns];
    if (this.#canLeaveOut) return { runs, tests: this.#repeated.size, wholeRuns };
    // the earlier runs did not show that, because they had asked for every test that makes a call
    const runner = runs + (wholeRuns.runner ?? 0);
    return { runs: 0, tests: 0, wholeRuns: { ...wholeRuns, runner } };
  }

  get normals(): NormalRuns[] {
    return [...this.#sets.values()].filter((set) => set instanceof NormalRuns);
  }

  /**
   * @param fails whether a trial's row would fail
   * @returns undefined if the batch needs the whole suite
   */
  async tryBatch(batch: Batch, fails: Judge): Promise<Trial | undefined> {
    const outcome = await this.#try(batch, fails);
    if (typeof outcome !== 'string') return outcome;
    this.#wholeRuns[outcome] = (this.#wholeRuns[outcome] ?? 0) + 1;
    return undefined;
  }

  async #try(batch: Batch, fails: Judge): Promise<Trial | WholeReason> {
    if (!this.#canLeaveOut) return 'runner';
    if (batch.failure.failure === 'kms-away') return 'outage';
    const choice = chooseTests(batch.failure, batch.places, this.#whole);
    if (!choice) return 'unknown-test';
    const normals = await this.#runNormally(choice.tests);
    if (typeof normals === 'string') return normals;
    const trial =
      choice.aims.size > 0
        ? await this.#runAtCalls(batch, choice, normals)
        : await this.#runWithShortPages(batch, normals);
    if (!trial) return 'dependent';
    if (isMissed(trial.run)) return 'not-reached';
    // only the failure makes a fallback run, and its key may come from a test that was left out
    const isInDoubt = batch.places.length === 1 && hasNewServiceError(trial.run, normals.all);
    if (isInDoubt && fails(trial)) return 'dependent';
    this.#subsetRuns += 1;
    for (const test of choice.tests) this.#repeated.add(test);
    return trial;
  }

  async #runNormally(tests: readonly string[]): Promise<NormalRuns | WholeReason> {
    const id = JSON.stringify(tests);
    const set = this.#sets.get(id) ?? (await this.#examine(tests));
    this.#sets.set(id, set);
    return set;
  }

  async #examine(tests: readonly string[]): Promise<NormalRuns | WholeReason> {
    const drill = { ...this.#drill, tests };
    const runs = { whole: this.#whole, subset: await runNormally(drill, this.#whole) };
    this.#canLeaveOut = !hasIgnoredChoice(tests, runs);
    if (!this.#canLeaveOut) return 'runner';
    return workAlone(tests, runs) ? new NormalRuns(drill, runs.subset) : 'dependent';
  }

  /** @returns undefined unless each place has a site of its own in the subset's normal run */
  async #runAtCalls(
    batch: Batch,
    { aims }: TestChoice,
    normals: NormalRuns,
  ): Promise<Trial | undefined> {
    const name = batch.failure.failure;
    const runs = { whole: this.#whole, subset: normals.first };
    const targets = new Map<KnownSite, { readonly place: KnownSite; readonly nth: number }>();
    for (const [place, aim] of aims) {
      const counterpart = findCounterpart(name, { place, aim }, runs);
      if (!counterpart || targets.has(counterpart.site)) return undefined;
      targets.set(counterpart.site, { place, nth: counterpart.nth });
    }
    const places = new Places(name, normals.first);
    const findNth = (site: KnownSite): number => targets.get(site)?.nth ?? 1;
    const failure = places.planRun([...targets.keys()], this.#drill, findNth);
    const run = await runWithFailure(normals.drill, failure, normals.first);
    const hits = locateHits(places, run.hitSites ?? []).flatMap(({ site, isRenamed }) => {
      const target = targets.get(site);
      return target ? { site: target.place, isRenamed } : [];
    });
    return { batch, failure, run, hits, normals };
  }

  async #runWithShortPages(batch: Batch, normals: NormalRuns): Promise<Trial> {
    const failure = batch.failure.planRun(batch.places, this.#drill);
    const run = await runWithFailure(normals.drill, failure, normals.first);
    return { batch, failure, run, hits: locateHits(batch.failure, run.hitSites ?? []), normals };
  }
}
