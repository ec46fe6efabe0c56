// Leaves out the files and tests that a run of `keyspan drill` does not need.
import { relative } from 'node:path';
import type { RunnerTask } from 'vitest';
import { readChosenTests } from '../../home/run-state/chosen-tests.js';
import { formatName } from './tasks.js';

/** The parts of vitest's `TestProject` that this file uses. */
export interface Project {
  readonly config: { readonly root: string };
  readonly vitest: { readonly config: { passWithNoTests?: boolean } };
  globTestFiles: (...filters: unknown[]) => Promise<{ readonly testFiles: readonly string[] }>;
}

/** Starting a worker for each of the other files would take longer than the chosen tests do. */
export function leaveOutFiles(project: Project): void {
  const tests = readChosenTests();
  if (!tests) return;
  const hasChosenTest = (path: string): boolean => {
    const prefix = `${relative(project.config.root, path)} > `;
    return tests.some((test) => test.startsWith(prefix));
  };
  // a pattern in `include` could not be combined with the project's own patterns
  const findAll = project.globTestFiles.bind(project);
  project.globTestFiles = async (...filters) => {
    const found = await findAll(...filters);
    return { ...found, testFiles: found.testFiles.filter(hasChosenTest) };
  };
  // the drill's command may start vitest several times, for different tests
  project.vitest.config.passWithNoTests = true;
}

export function leaveOutTests(file: RunnerTask): void {
  const tests = readChosenTests();
  // the kit numbers tests that have the same name, so all of those must run
  const names = tests?.flatMap((test) => [test, test.replace(/ \(\d+\)$/, '')]);
  if (names) skipOthers(file, new Set(names));
}

/** @returns whether the task is or contains a chosen test */
function skipOthers(task: RunnerTask, names: ReadonlySet<string>): boolean {
  const isNeeded =
    task.type === 'suite'
      ? task.tasks.filter((child) => skipOthers(child, names)).length > 0
      : names.has(formatName(task));
  if (!isNeeded && task !== task.file) task.mode = 'skip';
  return isNeeded;
}
