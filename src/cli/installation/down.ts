import { existsSync } from 'node:fs';
import { parse } from 'node:path';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { listUnrelatedEntries, isHome, removeHome } from '../../home/home-contents.js';
import { homeDirectory, type Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { findService } from '../../home/service.js';
import { signalUnlessGone } from '../../core/processes/process-identity.js';
import { line } from '../../core/text/printable-text.js';
import { sh } from '../../core/text/shell-words.js';
import { callOperator, isDaemonGone, whyUnreachable } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import { waitForExit } from '../../installation/daemon-process.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { integer } from '../../terminal/option-values.js';
import { EXIT, note, print, printJson } from '../../terminal/output.js';
import { confirm } from '../../terminal/prompt.js';
import { listOuterCommands } from '../../home/run-state/run-folder.js';
import { HomeLock, waitForRestart, waitForStart } from '../../home/home-lock.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { formatClosingLine } from '../../protocol/keyspan/request-check.js';
import { findDaemon, findStopSignal } from '../../home/home-processes.js';
import { describeSavedStores } from '../../home/kept-logs.js';
import { setAsideStaleWal } from '../../home/stale-wal.js';
import { describeStop, isHomeless, type HomeReport } from './homeless-daemon.js';

/** how long a deletion lets a start go on, before it stops that start's daemon */
const START_PATIENCE_MS = 5_000;

export interface DownOptions extends SharedOptions {
  readonly delete?: boolean;
  readonly yes?: boolean;
  /** seconds */
  readonly timeout?: number;
}

export function define(program: Command): void {
  program
    .add('down', 'stop the installation')
    .alias('stop')
    .option('--delete', 'also delete the home directory, including every key')
    .asksFirst()
    .option(
      '--timeout <seconds>',
      'how long to wait for the installation to stop; 600 by default',
      integer(1, 3600),
    )
    .handle(down);
}

/**
 * Stops the installation. It succeeds even if nothing is running, so that scripts can always call
 * it for cleanup.
 */
async function down(options: DownOptions): Promise<number> {
  const home = findHome(options.home);
  // a script that starts and stops the default home has got the outer command's instead
  const outer = listOuterCommands().find((command) => command.home === home.root);
  if (outer) {
    const { leaveOuter } = await import('../../installation/nested-runs/nested-up.js');
    await leaveOuter(outer, { isDeleted: options.delete });
    note('The surrounding keyspan command will stop this installation.');
    if (options.json) printJson({ state: 'STOPPED' });
    return EXIT.ok;
  }
  if (options.delete) {
    checkDeletable(home);
    if (!options.yes && !(await confirm(`Delete ${home.root} with every key in it?`))) {
      note('Nothing was changed.');
      return EXIT.failed;
    }
  }
  const service = findService(home);
  const { stopped, isDeleted, left } = await (options.delete ? stopAndDelete : stopOnly)(options);
  if (options.json) printJson({ state: 'STOPPED', ...(isDeleted && { deleted: true }) });
  else if (isDeleted) {
    print(line`${stopped ? 'Stopped and deleted' : 'Deleted'} ${home.root}, with all its keys.`);
  } else print(line`${stopped ? 'Stopped' : 'Nothing was running on'} ${home.root}.`);
  if (stopped) for (const saved of describeSavedStores(home)) note(saved);
  if (service !== undefined) note(describeService(service, stopped));
  if (left.length > 0) note(line`It still contains other files: ${left.join(', ')}.`);
  return EXIT.ok;
}

interface DownResult {
  readonly stopped: boolean;
  readonly isDeleted: boolean;
  /** the names of the user's files in a home that was deleted */
  readonly left: readonly string[];
}

async function stopOnly(options: DownOptions): Promise<DownResult> {
  await waitForRestart(findHome(options.home), deadlineIn(stopTimeoutMs(options)));
  // a restart may have moved the sockets
  const outcome = await stop(findHome(options.home), options);
  return { stopped: outcome !== 'not running', isDeleted: false, left: [] };
}

/** Holds the home's lock from the stop to the end of the deletion, so no start comes between. */
async function stopAndDelete(options: DownOptions): Promise<DownResult> {
  const timeoutMs = stopTimeoutMs(options);
  // the lock would create the folder, and its parents
  if (!existsSync(findHome(options.home).root)) {
    const outcome = await stop(findHome(options.home), options);
    const result = { stopped: outcome !== 'not running', isDeleted: outcome === 'stopped' };
    if (!existsSync(findHome(options.home).root)) return { ...result, left: [] };
  }
  await endHungStart(options);
  using lock = await HomeLock.take(findHome(options.home), 'deleting', { timeoutMs });
  // the previous holder may have moved the sockets
  const home = findHome(options.home);
  const outcome = await stop(home, options);
  const stopped = outcome !== 'not running';
  const isDeleted = outcome === 'stopped' || isHome(home);
  // an ephemeral daemon up to 0.14.0 deletes the lock with its home, so another may have started
  const { left } =
    stopped && lock.isLost ? await stopAndDelete(options) : { left: removeHome(home) };
  return { stopped, isDeleted, left };
}

/** A script that cleans up after a start that hangs must not wait for that start's time limit. */
async function endHungStart(options: DownOptions): Promise<void> {
  const patienceMs = Math.min(START_PATIENCE_MS, stopTimeoutMs(options) / 2);
  if (await waitForStart(findHome(options.home), deadlineIn(patienceMs))) return;
  await stop(findHome(options.home), options);
}

function describeService(service: string, hasStopped: boolean): string {
  // systemd may be waiting to start it again after a failure
  if (!hasStopped)
    return line`To keep systemd from starting it, run: ${sh`systemctl stop ${service}`}`;
  const disable = sh`systemctl disable ${service}`;
  return line`${service} stays stopped until the next boot. To keep it off, run: ${disable}`;
}

const stopTimeoutMs = ({ timeout }: DownOptions): number =>
  timeout === undefined ? LIMITS.work_timeout_ms : timeout * 1000;

/** `stopped elsewhere` if the daemon's home has been renamed, and is no longer at this path. */
type StopOutcome = 'not running' | 'stopped' | 'stopped elsewhere';

/** @param known what the caller has found out about the daemon's home */
export async function stop(
  home: Home,
  options: DownOptions,
  known?: HomeReport,
): Promise<StopOutcome> {
  const timeoutMs = stopTimeoutMs(options);
  const answer = await requestShutdown(home, timeoutMs);
  if (answer === undefined) return 'not running';
  const report = known?.pid === answer.pid ? known : answer;
  const wasHomeless = isHomeless(home, report);
  if (!(await waitForExit(report.pid, timeoutMs))) {
    const limit = `${timeoutMs / 1_000} s (use --timeout to wait longer)`;
    const message = `process ${report.pid} did not exit within ${limit}`;
    throw new KeyspanError('KeyspanDeadlineExceeded', message);
  }
  if (!wasHomeless) return 'stopped';
  note(describeStop(report));
  // in a copy of the folder, a stale log of 0.14.0 could no longer be recognized
  const setAside = setAsideStaleWal(home);
  if (setAside) note(setAside);
  return report.homeChange === 'renamed' ? 'stopped elsewhere' : 'stopped';
}

/**
 * Ends a daemon that no longer serves the folder at this path, so that a new one can.
 * @throws KeyspanError KeyspanRefused if the new one would outlive the old one's owner
 */
export async function stopBeforeStart(
  home: Home,
  options: DownOptions,
  status: InstallationStatus,
): Promise<void> {
  const settings = status.ephemeral ? await callOperator(home, 'StartSettings') : undefined;
  if (settings?.hasOwner) {
    const message =
      line`${home.root} was ${status.homeChange ?? ''}, but belongs to a command or a test that ` +
      'is still running. Choose another home with --home.';
    throw new KeyspanError('KeyspanRefused', message);
  }
  await stop(home, options, status);
}

/** @returns the process that was told to stop */
async function requestShutdown(home: Home, timeoutMs: number): Promise<HomeReport | undefined> {
  try {
    if (existsSync(home.operatorSocket)) {
      const answerMs = Math.min(timeoutMs, LIMITS.operator_timeout_ms);
      const { leniencies, ...report } = await callOperator(home, 'Shutdown', {}, answerMs);
      const closingLine = formatClosingLine(leniencies);
      if (closingLine !== undefined) note(closingLine);
      return report;
    }
  } catch (error) {
    // a daemon that another command is stopping removes its socket before it exits
    if (!isDaemonGone(error) && existsSync(home.operatorSocket)) throw error;
  }
  // the daemon is starting or already stopping, or its socket was deleted
  // the signal is read first, because the daemon removes its record shortly before it exits
  const signal = findStopSignal(home);
  const running = findDaemon(home);
  if (running) {
    signalUnlessGone(running.pid, signal);
    return { pid: running.pid };
  }
  const reason = whyUnreachable(home);
  if (reason === undefined) return undefined;
  throw new KeyspanError('KeyspanConnection', reason);
}

/**
 * Refuses to delete anything but a Keyspan home. The folder must contain Keyspan's files and must
 * not be a parent of the user's home directory.
 * @throws KeyspanError (KeyspanRefused)
 */
export function checkDeletable(home: Home): void {
  const { root } = home;
  if (!existsSync(root)) return;
  const user = homeDirectory();
  const broad = root === parse(root).root || `${user ?? ''}/`.startsWith(`${root}/`);
  if (!broad && (isHome(home) || listUnrelatedEntries(home).length === 0)) return;
  throw new KeyspanError('KeyspanRefused', `${root} does not look like a Keyspan home`);
}
