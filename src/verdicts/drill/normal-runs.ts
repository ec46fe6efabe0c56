import { LIMITS } from '../../core/limits.js';
import type { ObservedRun } from './observed-run.js';
import { showNormalRun } from './progress.js';
import { runNormally, type Drill } from './runs.js';

/**
 * The runs without a failure. One is enough until a row differs from it. More are then made, to see
 * whether that difference also occurs by itself.
 */
export class NormalRuns {
  readonly drill: Drill;
  readonly first: ObservedRun;
  readonly all: ObservedRun[];
  isRepeated = false;

  constructor(drill: Drill, first: ObservedRun) {
    this.drill = drill;
    this.first = first;
    this.all = [first];
  }

  async repeat(): Promise<void> {
    this.isRepeated = true;
    for (let made = 1; made < LIMITS.drill_normal_runs_max; made += 1) {
      showNormalRun({ isRepeated: true });
      const run = await runNormally(this.drill, this.first);
      // a run that has failed has skipped work for that reason
      if (run.code === 0 && !run.loss) this.all.push(run);
    }
  }
}
