import type { ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { monotonic } from '../../core/clock.js';
import { pause } from '../../core/deadline.js';
import { tryOr } from '../../core/fallback.js';
import { findProcesses } from '../../core/system/marked-processes.js';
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

/** A variable by which the processes of a run are found after they have left its process group. */
const MARK = 'KEYSPAN_DRILL_RUN';
/** A process that could not be found may hold the pipes open. */
const LAST_OUTPUT_MS = 200;

export interface CaptureOptions {
  readonly limitMs?: number | undefined;
  /** also copies the output to standard error */
  readonly echoes?: boolean;
}

/**
 * Runs the command once, and then ends all its processes, which would disturb the next run.
 * @param signal stops the command
 */
export async function runCommand(
  launch: Launch,
  { limitMs, echoes, signal }: CaptureOptions & { readonly signal: AbortSignal },
): Promise<CommandRun> {
  signal.throwIfAborted();
  const id = randomUUID();
  const beganMs = monotonic();
  // output that waits in a buffer could not be matched with the moment of the failure
  const variables = { [MARK]: id, PYTHONUNBUFFERED: '1' };
  const child = launch({ detached: true, stdio: ['ignore', 'pipe', 'pipe'] }, variables);
  const log = new OutputLog();
  const streams = [child.stdout, child.stderr];
  const take = (chunk: Buffer): void => {
    log.add(chunk);
    if (echoes) process.stderr.write(chunk);
  };
  for (const stream of streams) stream?.on('data', take);
  const closed = new AbortController();
  const close = (): void => closed.abort();
  once(child, 'close').then(close, close);
  let isHung = false;
  const kill = (): void => killProcesses(child, `${MARK}=${id}`);
  const expire = (): void => {
    isHung = true;
    kill();
  };
  const timer = limitMs === undefined ? undefined : setTimeout(expire, limitMs);
  signal.addEventListener('abort', kill);
  try {
    const ended = await waitForExit(child);
    const ms = Math.round(monotonic() - beganMs);
    const endedAtMs = Date.now();
    clearTimeout(timer);
    kill();
    await pause(LAST_OUTPUT_MS, closed.signal);
    signal.throwIfAborted();
    return { ...ended, isHung, ms, endedAtMs, output: log.end, log };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', kill);
    for (const stream of streams) stream?.destroy();
  }
}

/** Kills the command's process group and, where there is a /proc, whatever has left it. */
function killProcesses({ pid: leader }: ChildProcess, mark: string): void {
  if (leader === undefined) return;
  for (const pid of [-leader, ...findProcesses(mark, leader).keys()]) {
    tryOr(() => process.kill(pid, 'SIGKILL'), false);
  }
}
