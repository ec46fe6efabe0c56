// Runs once for each project, in vitest's own process.
import { randomUUID } from 'node:crypto';
import type { TestProject } from 'vitest/node';
import { KeyspanError } from '../../core/errors.js';
import { line } from '../../core/text/printable-text.js';
import { describeError, note } from '../../terminal/output.js';
import {
  ARGUMENTS,
  HANDOVER,
  type Arguments,
  type FailedStart,
  type Handover,
} from './handover.js';
import { ProjectInstallation } from './project-installation.js';

const NO_PROJECT =
  "Keyspan's plugin applies to none of the projects. " +
  'Give each project that uses AWS the plugin, or "extends: true".';

/** by vitest's configuration, which is loaded again whenever its file changes */
const runs = new WeakMap<object, string>();
/** by project. After a change of its configuration, vitest may set it up without a teardown */
const installations = new Map<string, ProjectInstallation>();

const readArguments = ({ config }: TestProject): Arguments | undefined =>
  (config.provide as Record<string, Arguments | undefined> | undefined)?.[ARGUMENTS];

async function setUp(project: TestProject): Promise<(() => Promise<void>) | undefined> {
  const { config, projects } = project.vitest;
  if (!projects.includes(project)) return checkOtherProjects(project.vitest);
  const run = runs.get(config) ?? randomUUID();
  runs.set(config, run);
  const { root } = project.config;
  const words = Object.values(readArguments(project) ?? {}).flat();
  const installation = new ProjectInstallation({
    root,
    words,
    run,
    isWatching: config.watch,
    hasSeveralWorkers: hasSeveralWorkers(project),
  });
  const key = JSON.stringify([root, project.name]);
  await installations.get(key)?.close();
  installations.set(key, installation);

  const provide = project.provide as (name: string, value: Handover | FailedStart) => void;
  provide(HANDOVER, await installation.open().catch(explainFailedStart));
  project.onTestsRerun(async () => {
    try {
      const handover = await installation.reset().catch(explainFailedStart);
      if (handover) provide(HANDOVER, handover);
    } catch (error) {
      // this must not end the watch, because the next change may repair the seed
      provide(HANDOVER, { failure: (error as Error).message });
    }
  });
  return () => installation.close();
}

/** The default number of workers counts as several, so that no test depends on the machine. */
function hasSeveralWorkers(project: TestProject): boolean {
  const { config, state } = project.vitest;
  const files = state.getPaths().filter((path) => project.matchesTestGlob(path));
  return files.length > 1 && (project.config.maxWorkers ?? config.maxWorkers) !== 1;
}

/** Vitest prints an error's frames and properties, which would only hide the message. */
function explainFailedStart(cause: unknown): never {
  const error = new Error(`Keyspan did not start: ${describeError(cause).error.message}`);
  error.stack = `${error.name}: ${error.message}`;
  throw error;
}

/**
 * The plugin is in a configuration that has no tests of its own, but lists projects.
 * @throws KeyspanError KeyspanConfig if it has no effect, so that all tests would reach AWS
 */
function checkOtherProjects({ config, projects }: TestProject['vitest']): undefined {
  const inNode = projects.filter((project) => !project.config.browser.enabled);
  const others = inNode.filter((project) => !readArguments(project));
  const isFiltered = config.project.length > 0;
  if (others.length > 0 && others.length === inNode.length && !isFiltered) {
    throw new KeyspanError('KeyspanConfig', NO_PROJECT);
  }
  for (const { name } of others) {
    note(
      line`Warning: the tests of the project "${name}" do not get Keyspan. ` +
        'Give that project the plugin, or "extends: true".',
    );
  }
}

export { setUp as default };
