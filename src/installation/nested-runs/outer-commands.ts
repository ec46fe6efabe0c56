// The keyspan commands around this process, which each entry point reads once.
import { readVariable } from '../../core/processes/environment.js';
import type { Home } from '../../core/home-paths.js';
import { listOuterCommands, type OuterCommand } from '../../home/run-state/run-folder.js';
import { findProjectFile } from '../project-settings.js';
import { OUTER_ROLE } from '../role-variables.js';

const OUTER_HOME = 'KEYSPAN_OUTER_HOME';
const OUTER_PROJECT = 'KEYSPAN_OUTER_PROJECT';

export interface OuterCommands {
  /** the commands that keep a record, the outermost first */
  readonly recording: readonly OuterCommand[];
  /** the ARN of the role or user that an outer command gives its program */
  readonly role: string | undefined;
  /** the home of the nearest run, which may keep no record */
  readonly home: string | undefined;
  /** the keyspan.config.yaml that the nearest run has applied */
  readonly project: string | undefined;
}

export function readOuterCommands(): OuterCommands {
  const recording = listOuterCommands();
  // a process may outlive the command that has set its variables
  const hasRole = recording.some(({ plan }) => plan.role);
  return {
    recording,
    role: hasRole ? (readVariable(OUTER_ROLE) ?? '') : undefined,
    home: readVariable(OUTER_HOME),
    project: readVariable(OUTER_PROJECT),
  };
}

/** The variables by which inner runs find the installation around them. */
export const describeToInnerRuns = (home: Home): Record<string, string> => ({
  [OUTER_HOME]: home.root,
  [OUTER_PROJECT]: findProjectFile() ?? '',
});
