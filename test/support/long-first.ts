import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { secondsOf } from './durations.js';

/**
 * Files of one kind follow each other, because each change of kind starts a process that loads all
 * again. Long ones begin first, so that no worker waits at the end for the other. Vitest does so by
 * what it noted of earlier runs; a fresh clone has none.
 */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const seconds = ({ moduleId }: TestSpecification): number => {
      const path = relative(this.ctx.config.root, moduleId).replaceAll('\\', '/');
      return secondsOf(path);
    };
    const kind = ({ project }: TestSpecification): string => project.name;
    return sorted.toSorted((a, b) => kind(a).localeCompare(kind(b)) || seconds(b) - seconds(a));
  }
}
