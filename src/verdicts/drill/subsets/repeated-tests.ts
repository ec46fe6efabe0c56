// What a drill's report says about the tests that it has repeated.
import { count } from '../../analysis/record-text.js';

const WHOLE_REASONS = {
  'unknown-test': 'a call was made outside the tests, or its test is in doubt',
  dependent: 'its tests fail or act differently without the others',
  'not-reached': 'its tests alone did not reach the place',
  outage: 'its outage outlasts a few tests',
  runner: 'the test runner leaves no tests out',
} as const;

/** Why a run with a failure has taken the whole suite. */
export type WholeReason = keyof typeof WHOLE_REASONS;

export interface RepeatedTests {
  /** how many runs with a failure have left tests out */
  readonly runs: number;
  /** how many different tests those have repeated */
  readonly tests: number;
  readonly wholeRuns: Partial<Record<WholeReason, number>>;
}

export function formatRepeatedTests({ runs: subsetRuns, tests, wholeRuns }: RepeatedTests): string {
  const ofWhole = Object.entries(WHOLE_REASONS).flatMap(([reason, text]) => {
    const runs = wholeRuns[reason as WholeReason];
    return runs ? `${count(runs, 'run')} took the whole suite: ${text}.` : [];
  });
  const repeated = `repeated ${count(tests, 'test')} in all`;
  const ofSubsets = `${count(subsetRuns, 'run')} left tests out, and ${repeated}.`;
  return (subsetRuns > 0 ? [ofSubsets, ...ofWhole] : ofWhole).join(' ');
}
