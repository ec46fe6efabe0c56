import type { PlannedFailure } from '../../../protocol/keyspan/drill/drill.js';
import type { NormalRuns } from '../normal-runs.js';
import type { ObservedRun } from '../observed-run.js';
import type { Hit } from './hits.js';
import type { Places } from './places.js';
import type { Batch as QueuedBatch } from './run-queue.js';
import type { KnownSite } from './sites.js';

export type Batch = QueuedBatch<Places, KnownSite>;

/** A run with a failure, before it is judged. */
export interface Trial {
  readonly batch: Batch;
  readonly failure: PlannedFailure;
  readonly run: ObservedRun;
  /** their sites are those of the whole suite's normal run */
  readonly hits: readonly Hit[];
  /** the runs of the same tests without a failure */
  readonly normals: NormalRuns;
}

/** Whether a run has ended by itself, and its failure was never injected. */
export const isMissed = ({ fired, loss, isHung }: ObservedRun): boolean =>
  !fired && !loss && !isHung;
