// The environment and the descriptors that the command starts with.
import { spawn, type ChildProcess, type IOType } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { delimiter, dirname } from 'node:path';
import { rewordError } from '../../core/errors.js';
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import { environmentWith } from '../../installation/child.js';
import { installTemporaryClient } from '../../cloudhsm-client/temporary-client.js';
import {
  keepAwsVariables,
  keepOwnToken,
  TOKEN_IS_ELSEWHERE,
  warnOfAwsVariables,
} from '../../installation/softhsm/side-effects.js';
import { warnOnce } from '../../terminal/warn-once.js';
import type { EphemeralInstallation } from '../../installation/ephemeral-installation.js';
import type { JoinedInstallation } from '../../installation/joining.js';
import { describeToInnerRuns } from '../../installation/nested-runs/outer-commands.js';
import type { PreparedCommand } from './prepared-command.js';
import { findProgram } from './program-search.js';
import { unlessInterrupted } from './signals.js';

export type Installation = EphemeralInstallation | JoinedInstallation;

/** Starts the command with the installation's variables, and with these options and variables. */
export type Launch = (
  options: { readonly detached?: boolean; readonly stdio: readonly [IOType, IOType, IOType] },
  variables: NodeJS.ProcessEnv,
) => ChildProcess;

/**
 * Starts the installation.
 * @returns a function that starts the command with the installation's variables
 */
export async function prepareLaunch(
  installation: Installation,
  {
    path,
    command: [argv0, ...args],
    isForSoftHsm,
    watchesLibrary,
    routing,
    descriptors,
    outerCommands,
  }: PreparedCommand,
  start: () => Promise<unknown>,
): Promise<Launch> {
  const starting = start().then(async () => {
    const added = await installation.variables();
    const client = await installTemporaryClient(installation, { ...process.env, ...added });
    return { ...added, ...client, ...describeToInnerRuns(installation.home) };
  });
  const own = environmentWith(await unlessInterrupted(starting), routing);
  const routed = routing.keepAws && !routing.perService ? keepAwsVariables(own) : own;
  const { env, warnings: others } = installation.isRedirecting
    ? keepOwnToken(routed, { hasClient: installation.clientPrefix !== undefined })
    : { env: routed, warnings: [] };
  for (const warning of others) warnOnce(warning);
  if (isForSoftHsm && watchesLibrary && installation.isRedirecting) {
    // otherwise the job's variables are those of a surrounding command
    if (outerCommands.recording.length === 0 && !routing.keepAws) warnOnce(warnOfAwsVariables(env));
    if (installation.hasTokens) warnOnce(TOKEN_IS_ELSEWHERE);
  }
  // the new PATH may start with Keyspan's softhsm2-util
  const program = argv0 === 'softhsm2-util' ? argv0 : leaveOtherClient({ argv0, path }, env);
  return (options, variables) =>
    spawn(program, args, {
      ...options,
      stdio: [...options.stdio, ...passDescriptors(descriptors)],
      argv0,
      env: { ...env, ...defeatGoCache(env), ...variables },
    });
}

/**
 * Searches again for a tool of another home's client, which is no longer on the command's PATH.
 * @throws CommandNotFound
 */
function leaveOtherClient(
  { argv0 = '', path }: { argv0: string | undefined; path: string },
  { PATH }: NodeJS.ProcessEnv,
): string {
  const isOn = (searchPath = ''): boolean => searchPath.split(delimiter).includes(dirname(path));
  if (!isOn(readVariable('PATH')) || isOn(PATH)) return path;
  try {
    return findProgram(argv0, PATH);
  } catch (error) {
    const advice = line`${path} reaches another home. Add --cloudhsm to get a client for this one.`;
    throw rewordError(error, (message) => `${message} ${advice}`);
  }
}

/** The entries of `stdio` from 3 on, which give each inherited descriptor its own number. */
const passDescriptors = (inherited: readonly number[]): (number | 'ignore')[] =>
  Array.from({ length: Math.max(2, ...inherited) - 2 }, (_, i) =>
    inherited.includes(i + 3) ? i + 3 : 'ignore',
  );

const RUN_ID = randomUUID();
let launches = 0;

/**
 * `go test` reuses a result unless GODEBUG has changed, and Go ignores settings that it does not
 * know. `-count=1` in GOFLAGS would hide those of `go env -w`, and break `go build $(GOFLAGS)`.
 */
const defeatGoCache = ({ GODEBUG }: NodeJS.ProcessEnv): NodeJS.ProcessEnv => ({
  GODEBUG: [GODEBUG, `keyspanrun=${RUN_ID}-${++launches}`].filter(Boolean).join(),
});
