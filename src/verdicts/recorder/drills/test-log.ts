import { LIMITS } from '../../../core/limits.js';
import type { CountedSite } from '../../../protocol/keyspan/drill/drill-sites.js';
import {
  UNKNOWN,
  type Stretch,
  type TestCalls,
} from '../../../protocol/keyspan/drill/drill-tests.js';

interface LoggedTest {
  readonly index: number;
  readonly completed: Record<string, number>;
}

/** Notes which test makes each call, and at which site. */
export class TestLog {
  readonly #tests = new Map<string, LoggedTest>();
  readonly #siteIndexes = new Map<CountedSite, number>();
  readonly #stretches: Record<string, Stretch[]> = {};
  #size = 0;

  /** undefined if no test has made a call, or if the log is full */
  get observation(): TestCalls | undefined {
    if (this.#tests.size === 0 || this.#isFull) return undefined;
    const tests = [...this.#tests].map(([name, { completed }]) => ({ name, completed }));
    return { tests, stretches: this.#stretches };
  }

  /** It must be told of every call at every site, so that it numbers the sites as the run does. */
  noteCall(call: string, site: CountedSite | undefined, test: string | undefined): void {
    if (this.#isFull) return;
    const testIndex = test === undefined ? UNKNOWN : this.#findTest(test).index;
    const siteIndex = site ? this.#findSiteIndex(site) : UNKNOWN;
    const stretches = (this.#stretches[call] ??= []);
    const last = stretches.at(-1);
    if (last?.[0] === testIndex && last[1] === siteIndex) {
      last[2] += 1;
      return;
    }
    stretches.push([testIndex, siteIndex, 1]);
    this.#size += 1;
  }

  noteSuccess(call: string, test: string): void {
    if (this.#isFull) return;
    const { completed } = this.#findTest(test);
    completed[call] = (completed[call] ?? 0) + 1;
  }

  get #isFull(): boolean {
    return this.#size > LIMITS.drill_test_stretches_max;
  }

  #findTest(name: string): LoggedTest {
    const test = this.#tests.get(name) ?? { index: this.#tests.size, completed: {} };
    this.#tests.set(name, test);
    return test;
  }

  #findSiteIndex(site: CountedSite): number {
    const index = this.#siteIndexes.get(site) ?? this.#siteIndexes.size;
    this.#siteIndexes.set(site, index);
    return index;
  }
}
