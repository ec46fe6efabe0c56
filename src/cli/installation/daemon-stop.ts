// Stops a home's daemon and waits for its exit, for `down`, `restart` and `up`.
import { existsSync } from 'node:fs';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import { signalUnlessGone } from '../../core/processes/process-identity.js';
import { line } from '../../core/text/printable-text.js';
import { callAnyVersion, isDaemonGone } from '../../installation/operator-client.js';
import { whyUnreachable } from '../../installation/operator-transport.js';
import { waitForExit } from '../../installation/daemon-process.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { note } from '../../terminal/output.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { formatClosingLine } from '../../protocol/keyspan/request-check.js';
import { findDaemon, STOP_SIGNAL } from '../../home/home-processes.js';
import { describeStop, isHomeless, type HomeReport } from './homeless-daemon.js';

export interface StopOptions extends SharedOptions {
  /** seconds */
  readonly timeout?: number;
}

export const stopTimeoutMs = ({ timeout }: StopOptions): number =>
  timeout === undefined ? LIMITS.work_timeout_ms : timeout * 1000;

/** `stopped elsewhere` if the daemon's home has been renamed, and is no longer at this path. */
type StopOutcome = 'not running' | 'stopped' | 'stopped elsewhere';

/** @param known what the caller has found out about the daemon's home */
export async function stop(
  home: Home,
  options: StopOptions,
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
  return report.homeChange === 'renamed' ? 'stopped elsewhere' : 'stopped';
}

/**
 * Ends a daemon that no longer serves the folder at this path, so that a new one can.
 * @throws KeyspanError KeyspanRefused if the new one would outlive the old one's owner
 */
export async function stopBeforeStart(
  home: Home,
  options: StopOptions,
  status: InstallationStatus,
): Promise<void> {
  const settings = status.ephemeral ? await callAnyVersion(home, 'StartSettings') : undefined;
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
      const { leniencies, ...report } = await callAnyVersion(home, 'Shutdown', answerMs);
      const closingLine = formatClosingLine(leniencies);
      if (closingLine !== undefined) note(closingLine);
      return report;
    }
  } catch (error) {
    // a daemon that another command is stopping removes its socket before it exits
    if (!isDaemonGone(error) && existsSync(home.operatorSocket)) throw error;
  }
  // the daemon is starting or already stopping, or its socket was deleted
  const running = findDaemon(home);
  if (running) {
    signalUnlessGone(running.pid, STOP_SIGNAL);
    return { pid: running.pid };
  }
  const reason = whyUnreachable(home);
  if (reason === undefined) return undefined;
  throw new KeyspanError('KeyspanConnection', reason);
}
