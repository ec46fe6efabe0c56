import { execFileSync } from 'node:child_process';
import { getDuration } from './durations.js';
import type { ImportGraph } from './import-graph.js';

/** As much test time as two workers finish in less than two minutes. */
const BUDGET_SECONDS = 150;

export interface Selection {
  /** the tests to run, nearest to the change first */
  readonly run: readonly string[];
  /** tests that the change also affects, but that do not fit the time budget */
  readonly left: readonly string[];
}

/** Lists the files that differ from a revision, including untracked ones. */
export function changedSince(root: string, revision: string): string[] {
  const git = (...args: string[]): string[] =>
    execFileSync('git', args, { cwd: root, encoding: 'utf8' }).split('\n').filter(Boolean);
  return [
    ...git('diff', '--name-only', revision, '--'),
    ...git('ls-files', '--others', '--exclude-standard'),
  ];
}

/**
 * Selects as many of the tests that a change can affect as fit the time budget. A test that imports
 * a changed file counts as nearer than one that starts a program containing it.
 */
export function changedTests(
  graph: ImportGraph,
  tests: readonly string[],
  changed: readonly string[],
  secondsFor = getDuration,
): Selection {
  const distances = graph.distances(changed);
  const reached = tests
    .filter((path) => distances.has(path))
    .toSorted((a, b) => (distances.get(a) ?? 0) - (distances.get(b) ?? 0));
  const run: string[] = [];
  const left: string[] = [];
  let seconds = 0;
  for (const path of reached) {
    const cost = secondsFor(path);
    const fits = seconds + cost <= BUDGET_SECONDS || distances.get(path) === 0;
    (fits ? run : left).push(path);
    if (fits) seconds += cost;
  }
  return { run, left };
}
