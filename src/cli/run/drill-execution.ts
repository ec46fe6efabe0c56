import { join } from 'node:path';
import type { Home } from '../../core/system/home.js';
import type { ExitStatus } from '../../installation/child.js';
import type { DrillOptions } from '../../verdicts/drill/drill-options.js';
import type { Venue } from '../../verdicts/runner/stage.js';
import {
  EphemeralInstallation,
  type EphemeralOptions,
} from '../../installation/ephemeral-installation.js';
import { Interruption, holdSignals } from '../../verdicts/runner/signals.js';
import { directoryFor, copyLogs } from '../../verdicts/runner/kept-logs.js';
import { type Words, type Invocation, prepareLaunch } from '../../verdicts/runner/launch.js';

/** Starts an installation for the runs of a drill. */
export async function openVenue(
  home: string | undefined,
  settings: EphemeralOptions,
  invocation: Invocation,
): Promise<Venue> {
  const installation = await EphemeralInstallation.prepare(home);
  try {
    const launch = await prepareLaunch(installation, invocation, () =>
      installation.start(settings),
    );
    const { home: own, isRedirecting, library } = installation;
    const [wake, stop] = [() => installation.wake(), () => installation.stop()];
    return { home: own, launch, isRedirecting, library, wake, [Symbol.asyncDispose]: stop };
  } catch (error) {
    await installation.stop();
    throw error;
  }
}

export interface RoleOptions {
  /** the role or user that the command runs as */
  readonly as?: string | undefined;
  /** present for `keyspan permissions` */
  readonly permissions?: { readonly json?: boolean | undefined } | undefined;
}

/**
 * Runs a drill or `keyspan permissions`. The command has no terminal here, so a signal stops the
 * runs instead of being passed on.
 */
export async function runRepeatedly(
  { permissions, as, ...options }: DrillOptions & RoleOptions,
  { command, logs }: { readonly command: Words; readonly logs: string | undefined },
  open: () => Promise<Venue>,
): Promise<ExitStatus> {
  const stopping = new AbortController();
  using _signals = holdSignals((name) => stopping.abort(new Interruption(name)));
  const keepLogs = async (home: Home, name: string): Promise<string | undefined> => {
    const folder = logs === undefined ? undefined : directoryFor(join(logs, name));
    if (folder !== undefined) await copyLogs(home, folder);
    return folder;
  };
  const runs = { as, open, keepLogs, signal: stopping.signal };
  if (permissions) {
    const { runPermissions } = await import('../../verdicts/permissions/permissions.js');
    return await runPermissions({ ...permissions, ...runs });
  }
  const { runDrill } = await import('../../verdicts/drill/drill.js');
  return await runDrill({ ...options, ...runs, command });
}
