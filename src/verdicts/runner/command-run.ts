import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { monotonic } from '../../core/clock.js';
import { pause } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import { stopGroupAfterExit } from '../../core/processes/janitor.js';
import {
  drainFilters,
  endProcesses,
  killProcesses,
} from '../../core/processes/marked-processes.js';
import { signalUnlessGone } from '../../core/processes/process-identity.js';
import { waitForExit, type ExitStatus } from '../../installation/child.js';
import type { Launch } from './launch.js';
import { OutputLog } from './output-log.js';

export interface CommandRun extends ExitStatus {
  /** whether it was stopped at its time limit */
  readonly isHung: boolean;
  readonly ms: number;
  /** in milliseconds since 1970 */
  readonly endedAtMs: number;
  /** the end of its standard output and standard error */
  readonly output: string;
  /** more of both, with the time at which each part arrived */
  readonly log: OutputLog;
}

/** Tells a script that it is being repeated. */
const RUN_VARIABLE = 'KEYSPAN_DRILL_RUN';
/** A process that could not be found may hold the pipes open. */
const LAST_OUTPUT_MS = 200;
const BUSY_POLL_MS = 1_000;

export interface CaptureOptions {
  readonly limitMs?: number | undefined;
  /** also copies the output to standard error */
  readonly echoes?: boolean;
  /** stops the command */
  readonly signal: AbortSignal;
  /** see `killProcesses` */
  readonly mark: string;
  /** lets the command go on beyond its time limit */
  readonly isBusy: (() => Promise<boolean>) | undefined;
  /** uses a command that is a server, which is stopped afterwards. It replaces the time limit */
  readonly drive?: ((ended: AbortSignal) => Promise<void>) | undefined;
  readonly beforeKill: () => Promise<void>;
}

/** Runs the command once, and then ends all its processes, which would disturb the next run. */
export async function runCommand(launch: Launch, options: CaptureOptions): Promise<CommandRun> {
  const { signal, echoes, mark, drive, beforeKill } = options;
  signal.throwIfAborted();
  const beganMs = monotonic();
  // output that waits in a buffer could not be matched with the moment of the failure
  const variables = { [RUN_VARIABLE]: randomUUID(), PYTHONUNBUFFERED: '1' };
  const child = launch({ detached: true, stdio: ['ignore', 'pipe', 'pipe'] }, variables);
  // the command has its own process group, which a CI runner misses when it kills the job
  using _janitor = child.pid === undefined ? undefined : stopGroupAfterExit(child.pid);
  const log = new OutputLog();
  const streams = [child.stdout, child.stderr];
  const take = (chunk: Buffer): void => {
    log.add(chunk);
    if (echoes) process.stderr.write(chunk);
  };
  for (const stream of streams) stream?.on('data', take);
  const closed = abortWhenSettled(once(child, 'close'));
  const exit = waitForExit(child);
  const exited = abortWhenSettled(exit);
  try {
    const stop = AbortSignal.any([signal, exited]);
    await drive?.(stop);
    const isStopped = drive !== undefined && !exited.aborted;
    const isHung = !drive && (await reachesLimit(stop, options));
    const ms = Math.round(monotonic() - beganMs);
    const endedAtMs = Date.now();
    if (!signal.aborted) await beforeKill();
    // a script's leftover processes get no SIGTERM, because their last calls would be recorded
    if (isStopped) await stopServer(child.pid, mark, exited);
    else if (!signal.aborted && !isHung) await drainFilters(mark, child.pid);
    await killProcesses(mark, child.pid);
    const ended = await exit;
    await pause(LAST_OUTPUT_MS, closed);
    signal.throwIfAborted();
    return { ...(isStopped ? { code: 0 } : ended), isHung, ms, endedAtMs, output: log.end, log };
  } finally {
    for (const stream of streams) stream?.destroy();
  }
}

/** Lets a server remove its socket or lock, which would keep the next run from starting. */
async function stopServer(
  pid: number | undefined,
  mark: string,
  exited: AbortSignal,
): Promise<void> {
  if (pid === undefined) return;
  if (process.platform === 'linux') return await endProcesses(mark, pid);
  // without /proc, only the server's process group can be found
  signalUnlessGone(-pid, 'SIGTERM');
  await pause(LIMITS.leftover_stop_ms, exited);
}

export function abortWhenSettled(work: Promise<unknown>): AbortSignal {
  const settled = new AbortController();
  const abort = (): void => settled.abort();
  work.then(abort, abort);
  return settled.signal;
}

/** Waits until the command has ended, or has reached its time limit. */
async function reachesLimit(
  ended: AbortSignal,
  { limitMs, isBusy = async () => false }: CaptureOptions,
): Promise<boolean> {
  if (limitMs !== undefined) await pause(limitMs, ended);
  else if (!ended.aborted) await once(ended, 'abort');
  while (!ended.aborted && (await isBusy())) await pause(BUSY_POLL_MS, ended);
  return !ended.aborted;
}
