// The keyspan commands around this process, which each entry point reads once.
import { readVariable } from '../core/system/environment.js';
import type { Home } from '../core/system/home.js';
import { listOuterCommands, type OuterCommand } from '../home/record-folder.js';
import { findProjectFile } from './project-settings.js';
import { OUTER_ROLE } from './role-variables.js';

const OUTER_HOME = 'KEYSPAN_OUTER_HOME';
const OUTER_PROJECT = 'KEYSPAN_OUTER_PROJECT';

export interface Surroundings {
  /** those that keep a record, the outermost first */
  readonly commands: readonly OuterCommand[];
  /** the ARN as which one of them runs its command */
  readonly role: string | undefined;
  /** that of the nearest run, which may keep no record */
  readonly home: string | undefined;
  /** the keyspan.config.yaml that this run has applied */
  readonly project: string | undefined;
}

export function readSurroundings(): Surroundings {
  const commands = listOuterCommands();
  // a process may outlive the command that has set its variables
  const role = commands.some(({ plan }) => plan.role)
    ? (readVariable(OUTER_ROLE) ?? '')
    : undefined;
  return { commands, role, home: readVariable(OUTER_HOME), project: readVariable(OUTER_PROJECT) };
}

/** The variables by which inner runs find the installation around them. */
export const describeToInnerRuns = (home: Home): Record<string, string> => ({
  [OUTER_HOME]: home.root,
  [OUTER_PROJECT]: findProjectFile() ?? '',
});
