import { relative } from 'node:path';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { getDuration } from './durations.js';

/**
 * Runs files of the same kind together, because each change of kind starts a process that has to
 * load everything again. Slow files run first, so that no worker is idle at the end while another
 * finishes. Vitest does this too, but from its record of earlier runs, which a fresh clone lacks.
 */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const seconds = ({ moduleId }: TestSpecification): number => {
      const path = relative(this.ctx.config.root, moduleId).replaceAll('\\', '/');
      return getDuration(path);
    };
    const kind = ({ project }: TestSpecification): string => project.name;
    return sorted.toSorted((a, b) => kind(a).localeCompare(kind(b)) || seconds(b) - seconds(a));
  }
}
