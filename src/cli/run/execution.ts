// Runs a command with a temporary installation, for `keyspan run`, `check` and `drill`.
import { delimiter } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { readVariable } from '../../core/system/environment.js';
import { findHome } from '../../core/system/home.js';
import { findProcesses } from '../../core/system/marked-processes.js';
import { findCacheInUse } from '../../core/system/module-profile.js';
import { superviseChild, type ExitStatus } from '../../installation/child.js';
import { isClientTool } from '../../cloudhsm-client/layout.js';
import { openSeed } from '../../installation/daemon-process.js';
import { redirectVariables } from '../../installation/native/redirect-variables.js';
import type { RoutingOptions } from '../../installation/service-endpoints.js';
import { note } from '../../terminal/output.js';
import { startCheck, takeCheckOptions, type CheckOptions } from '../../reports/check/check.js';
import type { DrillOptions } from '../../faults/drill/drill-options.js';
import { takeDrillOptions } from './drill-options.js';
import {
  EphemeralInstallation,
  type EphemeralOptions,
} from '../../installation/ephemeral-installation.js';
import { reportOnCalls } from '../../reports/pkcs11-report.js';
import { printClosingLine } from '../../reports/closing-line.js';
import { addProjectSettings } from '../../installation/project-settings.js';
import { toExitStatus } from './exit-status.js';
import { holdSignals } from './signals.js';
import { findProgram } from './program-search.js';
import { directoryFor, copyLogs } from './kept-logs.js';
import { RUN_MARK, type Words, type Invocation, prepareLaunch } from './launch.js';
import { OuterInstallation } from './outer-installation.js';
import { openVenue, drill } from './drill-execution.js';

/** Signals that end a process without a core dump. */
const SIGNALS_WITHOUT_CORE_DUMP: ReadonlySet<string> = new Set([
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGKILL',
]);

const NESTED =
  'A check or drill cannot run inside another, which would then miss its calls. ' +
  'Use keyspan run for the inner command.';

export interface RunOptions extends EphemeralOptions, CheckOptions, DrillOptions, RoutingOptions {
  readonly home?: string;
  /** directory for the logs of a failed run */
  readonly keepLogs?: string;
  /** adds `--softhsm` if this machine allows it, unless that option was decided */
  readonly watchesSoftHsm?: boolean;
  /** leaves the job's own AWS variables as they are */
  readonly keepAws?: boolean | undefined;
}

/**
 * Runs a command with a temporary installation, which stops when the command exits.
 * @returns the command's exit code; if a signal killed the command, it also kills this process
 */
export async function run(options: RunOptions & { readonly command: Words }): Promise<number> {
  const { code, signal } = await runToEnd(options).catch(toExitStatus);
  if (signal !== undefined && SIGNALS_WITHOUT_CORE_DUMP.has(signal))
    process.kill(process.pid, signal);
  return code;
}

async function runToEnd(given: RunOptions & { readonly command: Words }): Promise<ExitStatus> {
  const [drilling, others] = takeDrillOptions(given);
  const [checking, options] = takeCheckOptions(others);
  const needsEveryCall = Boolean(drilling.drill ?? checking.check);
  const outer = await OuterInstallation.find(options);
  if (outer && needsEveryCall) throw new KeyspanError('KeyspanUsage', NESTED);
  const {
    command,
    home,
    keepLogs,
    watchesSoftHsm,
    keepAws,
    perService,
    except,
    with: extras,
    ...start
  } = outer?.hasProjectSettings ? options : await addProjectSettings(options, options.home);
  offerCachedUtil();
  const [name = ''] = command;
  // the client's tools will be on the PATH only once it is installed
  const path = start.cloudhsm && isClientTool(name) ? name : findProgram(name);
  if (typeof path !== 'string') return path;
  if (keepAws && perService) {
    throw new KeyspanError('KeyspanUsage', '--keep-aws cannot be combined with --per-service.');
  }
  const isForSoftHsm = start.softhsm ?? !watchesSoftHsm;
  const expectsCalls =
    checking.expectsCalls || isForSoftHsm || Boolean(start.cloudhsm || start.token?.length);
  if (watchesSoftHsm && start.cluster !== false) start.softhsm ??= await canRedirect();
  const logs = keepLogs === undefined ? undefined : directoryFor(keepLogs);
  // reading a pipe can block, so signals must still end this process
  using seed = openSeed(start);
  using _signals = holdSignals();
  const routing = { perService, except, with: extras };
  const invocation = { path, command, keepAws, isForSoftHsm, needsEveryCall, ...routing };
  if (drilling.drill) {
    const settings = { ...start, ...(seed && { seed: seed.path }), faults: true };
    return await drill(drilling, { command, logs }, () => openVenue(home, settings, invocation));
  }
  await using installation = outer ?? (await EphemeralInstallation.prepare(home));
  const ended = await runOn(installation, invocation, async () => {
    await installation.start(start, seed);
    await startCheck(installation.home, checking);
  })
    .then((status) => {
      installation.wake();
      const left = checking.check ? [...findProcesses(RUN_MARK).values()] : [];
      return reportOnCalls(installation, { ...checking, expectsCalls }, { ended: status, left });
    })
    .catch(toExitStatus);
  if (!outer && !checking.check) await printClosingLine(installation.home);
  if (ended.code !== 0 && logs !== undefined) await copyLogs(installation.home, logs);
  return ended;
}

async function runOn(
  installation: EphemeralInstallation | OuterInstallation,
  invocation: Invocation,
  start: () => Promise<unknown>,
): Promise<ExitStatus> {
  return await superviseChild(async () => {
    const launch = await prepareLaunch(installation, invocation, start);
    return launch({ stdio: ['inherit', 'inherit', 'inherit'] }, {});
  });
}

async function canRedirect(): Promise<boolean> {
  try {
    await redirectVariables(findHome());
    return true;
  } catch (error) {
    if (!(error instanceof KeyspanError)) throw error;
    note(`Warning: programs that load SoftHSM2 will not be seen. ${error.message}`);
    return false;
  }
}

/** Adds the `softhsm2-util` of an uninstalled copy to the PATH of this process and its children. */
function offerCachedUtil(): void {
  const cache = findCacheInUse();
  const path = readVariable('PATH');
  if (cache && path !== undefined) process.env['PATH'] = `${path}${delimiter}${cache.programs}`;
}
