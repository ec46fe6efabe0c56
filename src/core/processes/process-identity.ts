import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { tryOr } from '../fallback.js';
import { readVariable } from './environment.js';

/** Identifies a process even if its pid is reused later. */
export interface ProcessIdentity {
  readonly pid: number;
  /** on Linux: clock ticks since boot. Empty if it is unknown */
  readonly startedAt: string;
  /** outside Linux: what `ps` printed in UTC and the C locale. Only this one is compared there */
  readonly startedUtc?: string;
}

/** the states of a process that has exited */
const ENDED = new Set(['Z', 'X']);
const UTC = { TZ: 'UTC0', LC_ALL: 'C' };

const hasProc = (): boolean => process.platform === 'linux';

/**
 * The start time of a process, to detect a reused pid; `undefined` once it has ended, even if its
 * parent has not collected its exit status; empty if it exists but `ps` fails.
 */
export const startTime = (pid: number): string | undefined =>
  hasProc() ? startTimeFromProc(pid) : startTimeFromPs(pid);

/** Whether a signal such as Ctrl-Z's has stopped the process. Known only on Linux. */
export function isSuspended(pid: number): boolean {
  try {
    return /\) T [^)]*$/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

/** The id of a process's parent. Known only on Linux. */
export function findParent(pid: number): number | undefined {
  try {
    return Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  } catch {
    return undefined;
  }
}

/** The processes that one thread of a process has started. Known only on Linux. */
export function listChildren(pid: number, threadId: number): number[] {
  const read = (): string => readFileSync(`/proc/${pid}/task/${threadId}/children`, 'utf8');
  return tryOr(read, '').split(' ').filter(Boolean).map(Number);
}

function startTimeFromProc(pid: number): string | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    // the command in parentheses may contain spaces; field 3 is the state, 22 the start time
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return ENDED.has(fields[0] ?? '') ? undefined : fields[19];
  } catch {
    return undefined;
  }
}

function startTimeFromPs(pid: number): string | undefined {
  const fields = ['-o', 'stat=', '-o', 'lstart=', '-p', String(pid)];
  const PATH = [readVariable('PATH'), '/bin', '/usr/bin'].filter(Boolean).join(':');
  const env = { ...process.env, ...UTC, PATH };
  const { status, stdout } = spawnSync('ps', fields, { encoding: 'utf8', env });
  if (status !== 0) return exists(pid) ? '' : undefined;
  const [state = '', ...began] = stdout.trim().split(/\s+/);
  return ENDED.has(state.slice(0, 1)) ? undefined : began.join(' ');
}

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

export function identify(pid: number): ProcessIdentity {
  const started = startTime(pid) ?? '';
  if (hasProc()) return { pid, startedAt: started };
  return { pid, startedAt: started, startedUtc: started };
}

export const ownIdentity = (): ProcessIdentity => identify(process.pid);

/** Whether the process is known to be running, so that it is safe to send it a signal. */
export const isRunning = (identity: ProcessIdentity): boolean => check(identity) === 'running';

/** Whether the process is known to have ended, so that it is safe to delete its files. */
export const hasEnded = (identity: ProcessIdentity): boolean => check(identity) === 'ended';

function check(identity: ProcessIdentity): 'running' | 'ended' | 'unknown' {
  const started = startTime(identity.pid);
  if (started === undefined) return 'ended';
  const recorded = hasProc() ? identity.startedAt : identity.startedUtc;
  if (started === '' || !recorded) return 'unknown';
  return started === recorded ? 'running' : 'ended';
}

/** Reads the identity of a process from a file. */
export function readIdentity(path: string): ProcessIdentity | undefined {
  try {
    const said = JSON.parse(readFileSync(path, 'utf8')) as Partial<ProcessIdentity> | null;
    const { pid, startedAt, startedUtc } = said ?? {};
    if (!Number.isSafeInteger(pid) || typeof startedAt !== 'string') return undefined;
    const identity = { pid: pid as number, startedAt };
    return typeof startedUtc === 'string' ? { ...identity, startedUtc } : identity;
  } catch {
    return undefined;
  }
}

/** The process that a file identifies, if it is still running. */
export function findRunning(path: string): ProcessIdentity | undefined {
  const found = readIdentity(path);
  return found && isRunning(found) ? found : undefined;
}

/** Sends a signal to a process that was running a moment ago, and may have exited since. */
export function signalUnlessGone(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
