import { existsSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import type { EphemeralOptions } from '../../installation/ephemeral-installation.js';
import type { RoutingOptions } from '../../installation/routing/service-endpoints.js';
import type { OuterCommands } from '../../installation/nested-runs/outer-commands.js';
import { PROJECT_FILE } from '../../installation/project-settings.js';
import { readVariable } from '../../core/processes/environment.js';

/** The command with its arguments. */
export type Words = readonly string[];

/** What to run, and on which installation. */
export interface RunPlan {
  readonly command: Words;
  /** those above 2 that the command inherits */
  readonly descriptors: readonly number[];
  readonly settings: EphemeralOptions;
  readonly outerCommands: OuterCommands;
  readonly routing: RoutingOptions;
  readonly home: string | undefined;
  /** the role or user that the command runs as */
  readonly as: string | undefined;
  /** whether the kits' own clients act as the role too */
  readonly includeTestKey: boolean | undefined;
  /** directory for the logs of a failed run */
  readonly keepLogs: string | undefined;
  /** adds `--softhsm` if this machine allows it, unless that option was decided */
  readonly watchesSoftHsm: boolean;
}

export function refuse(message: string): never {
  throw new KeyspanError('KeyspanUsage', message);
}

/** @throws KeyspanError KeyspanUsage */
export function validatePlan(
  { routing, as, includeTestKey }: RunPlan,
  { hasRole = false } = {},
): void {
  if (as === '') refuse('--as is empty. Give role/NAME, a user or an ARN.');
  if (includeTestKey && as === undefined && !hasRole) refuse('--include-test-key needs --as.');
  if (routing.keepAws && (as !== undefined || hasRole)) {
    refuse('--keep-aws cannot be combined with --as or permissions, which set the AWS variables.');
  }
}

/** The files that a run is known to read: its program or script, its seed and its settings. */
export function listRunInputs({ command, settings }: RunPlan): (string | undefined)[] {
  const seed = settings.seed ?? readVariable('KEYSPAN_SEED');
  const library = settings.module ?? readVariable('KEYSPAN_MODULE');
  const files = [...command.slice(0, 2), seed, library, PROJECT_FILE];
  return files.filter((path) => path !== undefined && existsSync(path));
}
