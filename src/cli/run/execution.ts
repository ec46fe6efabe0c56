// Runs a command with a temporary installation, for `run`, `check`, `drill` and `permissions`.
import { delimiter } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { readVariable } from '../../core/system/environment.js';
import { findHome, type Home } from '../../core/system/home.js';
import { findProcesses } from '../../core/system/marked-processes.js';
import { findCacheInUse } from '../../core/system/module-profile.js';
import { superviseChild, type ExitStatus } from '../../installation/child.js';
import { isClientTool } from '../../cloudhsm-client/layout.js';
import { openSeed } from '../../installation/daemon-process.js';
import { redirectVariables } from '../../installation/native/redirect-variables.js';
import type { RoutingOptions } from '../../installation/service-endpoints.js';
import { note } from '../../terminal/output.js';
import { startCheck, takeCheckOptions, type CheckOptions } from '../../verdicts/check/check.js';
import type { DrillOptions } from '../../verdicts/drill/drill-options.js';
import { takeDrillOptions } from './drill-options.js';
import {
  EphemeralInstallation,
  type EphemeralOptions,
} from '../../installation/ephemeral-installation.js';
import type { StartedRole } from '../../installation/role-variables.js';
import { describeAwsRefusals } from '../../verdicts/runner/aws-refusals.js';
import { reportOnCalls } from '../../verdicts/runner/call-advice.js';
import { printClosingLine } from '../../reports/closing-line.js';
import { addProjectSettings } from '../../installation/project-settings.js';
import { toExitStatus } from '../../verdicts/runner/exit-status.js';
import { holdSignals } from '../../verdicts/runner/signals.js';
import { findProgram } from '../../verdicts/runner/program-search.js';
import { directoryFor, copyLogs } from '../../verdicts/runner/kept-logs.js';
import { RUN_MARK, type Words, type Invocation, prepareLaunch } from '../../verdicts/runner/launch.js';
import { OuterInstallation } from '../../verdicts/runner/outer-installation.js';
import { openVenue, runRepeatedly, type RoleOptions } from './drill-execution.js';
import { beginRole, endRole } from './command-role.js';

/** Signals that end a process without a core dump. */
const SIGNALS_WITHOUT_CORE_DUMP: ReadonlySet<string> = new Set([
  'SIGINT',
  'SIGTERM',
  'SIGHUP',
  'SIGKILL',
]);

const NESTED =
  'A check or drill cannot run inside another, which would then miss its calls. ' +
  'The same holds for permissions, and inside run --as. Use keyspan run for the inner command.';

export interface RunOptions
  extends EphemeralOptions, CheckOptions, DrillOptions, RoleOptions, RoutingOptions {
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
  const [checking, { as, permissions, ...options }] = takeCheckOptions(others);
  const hasReport = Boolean(drilling.drill ?? checking.check ?? permissions);
  const needsEveryCall = hasReport || as !== undefined;
  const outer = await OuterInstallation.find(options);
  if (outer && hasReport) throw new KeyspanError('KeyspanUsage', NESTED);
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
  if (keepAws && (as !== undefined || permissions)) {
    const message =
      '--keep-aws cannot be combined with --as or permissions, which set the AWS variables.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  const isForSoftHsm = start.softhsm ?? !watchesSoftHsm;
  const expectsCalls =
    checking.expectsCalls ||
    isForSoftHsm ||
    Boolean(start.module || start.cloudhsm || start.token?.length);
  if (watchesSoftHsm && !start.module && start.cluster !== false)
    start.softhsm ??= await canRedirect();
  const logs = keepLogs === undefined ? undefined : directoryFor(keepLogs);
  // reading a pipe can block, so signals must still end this process
  using seed = openSeed(start);
  using _signals = holdSignals();
  const routing = { perService, except, with: extras };
  const invocation = { path, command, keepAws, isForSoftHsm, needsEveryCall, ...routing };
  if (drilling.drill || permissions) {
    const settings = { ...start, ...(seed && { seed: seed.path }), faults: true };
    const open = () => openVenue(home, settings, invocation);
    return await runRepeatedly({ ...drilling, as, permissions }, { command, logs }, open);
  }
  await using installation = outer ?? (await EphemeralInstallation.prepare(home));
  const ended = await runOn(installation, { ...invocation, as }, async () => {
    await installation.start(start, seed);
    await startCheck(installation.home, checking);
  })
    .then(async (status) => {
      // the surrounding command reports on all calls
      if (outer) return status;
      if (status.code !== 0) await printAwsRefusals(installation.home);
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
  { as, ...invocation }: Invocation & Pick<RoleOptions, 'as'>,
  start: () => Promise<unknown>,
): Promise<ExitStatus> {
  let role: StartedRole | undefined;
  const ended = await superviseChild(async () => {
    const launch = await prepareLaunch(installation, invocation, async () => {
      await start();
      role = await beginRole(installation.home, as);
    });
    return launch({ stdio: ['inherit', 'inherit', 'inherit'] }, role?.variables ?? {});
  });
  installation.wake();
  return role ? await endRole(role, ended) : ended;
}

async function printAwsRefusals(home: Home): Promise<void> {
  // the command may have stopped the daemon
  const refusals = await describeAwsRefusals(home).catch(() => undefined);
  if (refusals) note(refusals);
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
