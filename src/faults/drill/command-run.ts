import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { monotonic } from '../../core/clock.js';
import { pause } from '../../core/deadline.js';
import { tryOr } from '../../core/fallback.js';
import { waitForExit, type ExitStatus } from '../../installation/child.js';
import { OutputLog } from './output-log.js';

/** Starts the command with the installation's variables, and with these options and variables. */
export type Launch = (options: SpawnOptions, variables: NodeJS.ProcessEnv) => ChildProcess;

export interface CommandRun extends ExitStatus {
  /** whether it was stopped at its time limit */
  readonly isHung: boolean;
  readonly ms: number;
  /** the end of its standard output and standard error */
  readonly output: string;
  /** more of both, with the time at which each part arrived */
  readonly log: OutputLog;
}

/** A variable by which the processes of a run are found after they have left its process group. */
const MARK = 'KEYSPAN_DRILL_RUN';
/** A process that could not be found may hold the pipes open. */
const LAST_OUTPUT_MS = 200;

/**
 * Runs the command once, and then ends all its processes, which would disturb the next run.
 * @param signal stops the command
 */
export async function runCommand(
  launch: Launch,
  { limitMs, signal }: { readonly limitMs: number | undefined; readonly signal: AbortSignal },
): Promise<CommandRun> {
  signal.throwIfAborted();
  const id = randomUUID();
  const beganMs = monotonic();
  // output that waits in a buffer could not be matched with the moment of the failure
  const variables = { [MARK]: id, PYTHONUNBUFFERED: '1' };
  const child = launch({ detached: true, stdio: ['ignore', 'pipe', 'pipe'] }, variables);
  const log = new OutputLog();
  const streams = [child.stdout, child.stderr];
  for (const stream of streams) stream?.on('data', (chunk: Buffer) => log.add(chunk));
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
    clearTimeout(timer);
    kill();
    await pause(LAST_OUTPUT_MS, closed.signal);
    signal.throwIfAborted();
    return { ...ended, isHung, ms, output: log.end, log };
  } finally {
    clearTimeout(timer);
    signal.removeEventListener('abort', kill);
    for (const stream of streams) stream?.destroy();
  }
}

/** Kills the command's process group and, where there is a /proc, whatever has left it. */
function killProcesses({ pid: leader }: ChildProcess, mark: string): void {
  if (leader === undefined) return;
  for (const pid of [-leader, ...findProcesses(leader, mark)]) {
    tryOr(() => process.kill(pid, 'SIGKILL'), false);
  }
}

/** Finds the processes in the command's session or with its mark, and their descendants. */
function findProcesses(leader: number, mark: string): Set<number> {
  const read = (pid: string, name: string): string =>
    tryOr(() => readFileSync(`/proc/${pid}/${name}`, 'latin1'), '');
  const pids = tryOr(() => readdirSync('/proc'), []).filter((name) => /^\d+$/.test(name));
  const all = pids.map((pid) => {
    const stat = read(pid, 'stat');
    // after the name: state, parent, group and session
    const [, parent, , session] = stat.slice(stat.lastIndexOf(')') + 2).split(' ', 4);
    const isOurs = Number(session) === leader || read(pid, 'environ').split('\0').includes(mark);
    return { pid: Number(pid), parent: Number(parent), isOurs };
  });
  const found = new Set(all.filter(({ isOurs }) => isOurs).map(({ pid }) => pid));
  // the loop also visits what it adds
  for (const ancestor of found) {
    for (const { pid, parent } of all) if (parent === ancestor) found.add(pid);
  }
  return found;
}
