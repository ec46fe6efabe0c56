// Which tests have made a run's calls (src/verdicts/DESIGN.md, "Subsets of tests").
import type { Counts } from '../../../core/counts.js';

/** The index of a test or a site that is not known. */
export const UNKNOWN = -1;

/** Consecutive calls with one name, from one test, at one site. Those two are indexes. */
export type Stretch = [test: number, site: number, calls: number];

export interface TestCalls {
  /** the tests that have made a call that can fail, in the order of their first ones */
  readonly tests: readonly { readonly name: string; readonly completed: Counts }[];
  /** by the calls' name, in their order. A site's index is that in the run's `sites` */
  readonly stretches: Readonly<Record<string, readonly Stretch[]>>;
}

/** An execution of a test that has failed, whether or not its runner has then repeated it. */
export interface FailedAttempt {
  readonly test: string;
  /** whether the run's failure has hit a call that this attempt may have made */
  readonly isHit: boolean;
  /** if so: the text of its errors, unless its kit cannot see them */
  readonly failure?: string | undefined;
}
