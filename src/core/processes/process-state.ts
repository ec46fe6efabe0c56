// Reads the state of a process from /proc (proc(5)). On other systems it is unknown.
import { existsSync, readFileSync, readdirSync } from 'node:fs';
import { tryOr } from '../fallback.js';

/**
 * The state of a process's threads.
 * `stopped`: stopped by a signal.
 * `running`: it used CPU time since the last sample.
 * `waiting`: it is waiting for a CPU or a disk; a single sample also reports a running process this
 * way.
 * `idle`: none of these.
 * undefined: not available on this system.
 */
export type ProcessState = 'stopped' | 'running' | 'waiting' | 'idle' | undefined;

/** Processor time is in units of USER_HZ, 10 ms on all supported systems. */
const TICK_MS = 10;
/** indices of the fields after the command */
const STATE = 0;
const USER_TIME = 11;
const SYSTEM_TIME = 12;

/** Whether this system exposes process states. */
export const HAS_PROCESS_STATES = existsSync('/proc/self/task');

/**
 * Reads the fields that follow the command name, which is in parentheses and may contain spaces.
 */
function readStatFields(path: string): string[] {
  const text = readFileSync(path, 'utf8');
  return text.slice(text.lastIndexOf(')') + 2).split(' ');
}

/** @param threads the stat fields of each thread */
function stateIn(threads: readonly string[][]): ProcessState {
  const has = (letters: string): boolean =>
    threads.some((fields) => letters.includes(fields[STATE] ?? '?'));
  if (has('Tt')) return 'stopped';
  // D: for example, reading a page from disk
  return has('RD') ? 'waiting' : 'idle';
}

const cpuMsIn = (fields: readonly string[]): number =>
  (Number(fields[USER_TIME]) + Number(fields[SYSTEM_TIME])) * TICK_MS;

/** The current state of a process's threads. */
export function readProcessState(pid: number): ProcessState {
  const folder = `/proc/${pid}/task`;
  try {
    return stateIn(readdirSync(folder).map((id) => readStatFields(`${folder}/${id}/stat`)));
  } catch {
    // also happens when a thread has just exited; the next check gets the real state
    return undefined;
  }
}

/**
 * Samples the main thread of one process repeatedly, which lets it distinguish running from
 * waiting. Each sample reads one small file and takes 20 µs.
 */
export class ProcessObserver {
  #cpuMs = 0;

  sample(pid: number): ProcessState {
    if (!HAS_PROCESS_STATES) return undefined;
    try {
      const fields = readStatFields(`/proc/${pid}/stat`);
      const cpuMs = cpuMsIn(fields);
      const hasRun = cpuMs > this.#cpuMs;
      this.#cpuMs = cpuMs;
      const state = stateIn([fields]);
      return state === 'waiting' && hasRun ? 'running' : state;
    } catch {
      return undefined;
    }
  }
}

/**
 * The total time that this thread has waited for a processor, in milliseconds (the second value of
 * schedstat). 0 if unknown.
 */
export function waitedMs(): number {
  return tryOr(
    () => Number(readFileSync('/proc/thread-self/schedstat', 'utf8').split(' ')[1]) / 1e6,
    0,
  );
}

/** The processor time of a process, in milliseconds. */
export function readCpuMs(pid: number): number | undefined {
  return tryOr(() => cpuMsIn(readStatFields(`/proc/${pid}/stat`)), undefined);
}

/** How many read calls the main thread of a process has made. */
export function countReads(pid: number): number | undefined {
  const text = tryOr(() => readFileSync(`/proc/${pid}/task/${pid}/io`, 'utf8'), '');
  // some sandboxes always report 0
  return Number(/^syscr: (\d+)$/m.exec(text)?.[1]) || undefined;
}
