import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Small files that run for minutes. */
const LONG = [
  /terraform|runbook|remedies|histories/,
  /\/kits\/(?:java|python)\.slow/,
  /\/(?:archive-damage|drill|examples|lab|missing-waits|operators|package|projects)\.slow/,
];

/**
 * Starts the longest files of each project first, so that no worker is idle at the end. In a fresh
 * clone, vitest has no earlier durations and goes by the size of the files.
 */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ project, moduleId }: TestSpecification): string =>
      `${project.name} ${LONG.some((pattern) => pattern.test(moduleId)) ? 0 : 1}`;
    return (await super.sort(files)).toSorted((a, b) => rank(a).localeCompare(rank(b)));
  }
}
