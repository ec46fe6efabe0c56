import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { deadlineIn, hasPassed, waitUntil } from '../deadline.js';
import { tryOr } from '../fallback.js';
import { LIMITS } from '../limits.js';
import { startTime } from './process-identity.js';

/** The processes of another user cannot be stopped, and may go on forking. */
const KILL_TIMEOUT_MS = 2_000;
const POLL_MS = 5;
/** Each search reads all of /proc. */
const SEARCH_POLL_MS = 25;

const read = (pid: string, name: string): string =>
  tryOr(() => readFileSync(`/proc/${pid}/${name}`, 'latin1'), '');

/**
 * Finds the processes that have a unique text in their environment or are in a leader's session,
 * and their descendants. Without /proc, it finds none.
 * @param known what the last search has found. During an exec, a process has no environment.
 * @returns their names by their ids
 */
function findProcesses(
  mark: string,
  leader?: number,
  known?: ReadonlyMap<number, string>,
): Map<number, string> {
  const hasMark = (pid: string): boolean => {
    const environment = read(pid, 'environ');
    return environment === '' ? known?.has(Number(pid)) === true : environment.includes(mark);
  };
  const pids = tryOr(() => readdirSync('/proc'), []).filter((name) => /^\d+$/.test(name));
  const all = pids.map((pid) => {
    const stat = read(pid, 'stat');
    const end = stat.lastIndexOf(')');
    // after the name: state, parent, group and session
    const [state, parent, , session] = stat.slice(end + 2).split(' ', 4);
    const isOurs = stat !== '' && state !== 'Z' && (Number(session) === leader || hasMark(pid));
    const name = stat.slice(stat.indexOf('(') + 1, end);
    return { pid: Number(pid), parent: Number(parent), name, isOurs };
  });
  const found = new Map(all.filter(({ isOurs }) => isOurs).map(({ pid, name }) => [pid, name]));
  // the loop also visits what it adds
  for (const ancestor of found.keys()) {
    for (const { pid, parent, name } of all) if (parent === ancestor) found.set(pid, name);
  }
  return found;
}

const signal = (pid: number, name: NodeJS.Signals): boolean =>
  tryOr(() => process.kill(pid, name), false);

const readInput = (pid: number): string => tryOr(() => readlinkSync(`/proc/${pid}/fd/0`), '');

/** A filter, such as the `tee` of a script's log, ends by itself after those that write to it. */
const isFilter = (pid: number): boolean =>
  readInput(pid).startsWith('pipe:') && readInput(pid) !== readInput(process.pid);

/**
 * Gives what `findProcesses` finds some time to end by itself.
 * @returns the names of those that are left
 */
export async function waitForProcesses(
  mark: string,
  ms: number,
  leader?: number,
): Promise<string[]> {
  let found: Map<number, string> | undefined;
  const haveEnded = (): boolean => {
    found = findProcesses(mark, leader, found);
    return found.size === 0;
  };
  await waitUntil(haveEnded, { deadline: deadlineIn(ms), pollMs: SEARCH_POLL_MS });
  return [...(found?.values() ?? [])];
}

/** Waits longer for as long as a filter reads on, because a slow one may have a full pipe. */
async function waitForStop(mark: string, leader?: number): Promise<boolean> {
  const measure = (): string =>
    [...findProcesses(mark, leader).keys()]
      .filter(isFilter)
      .map((pid) => /rchar.*/.exec(read(String(pid), 'io')))
      .join();
  for (const deadline = deadlineIn(LIMITS.leftover_filter_ms); ;) {
    const before = measure();
    if ((await waitForProcesses(mark, LIMITS.leftover_stop_ms, leader)).length === 0) return true;
    const after = measure();
    if (after === '' || after === before || hasPassed(deadline)) return false;
  }
}

/** Asks the processes to end, the filters last, and kills those that do not. */
export async function endProcesses(mark: string, leader?: number): Promise<void> {
  const asked = new Set<number>();
  for (const isSpared of [isFilter, () => false]) {
    const pids = [...findProcesses(mark, leader).keys()].filter(
      (pid) => !asked.has(pid) && !isSpared(pid),
    );
    for (const pid of pids) {
      asked.add(pid);
      // a paused process would not take the signal
      if (signal(pid, 'SIGTERM')) signal(pid, 'SIGCONT');
    }
    const isNeeded = isSpared === isFilter || pids.length > 0;
    if (isNeeded && (await waitForStop(mark, leader))) return;
  }
  await killProcesses(mark, leader);
}

/** Kills all but the filters at once, and lets these pass on what is in their pipes. */
export async function drainFilters(mark: string, leader?: number): Promise<void> {
  const pids = [...findProcesses(mark, leader).keys()];
  if (!pids.some(isFilter)) return;
  for (const pid of pids) if (!isFilter(pid)) signal(pid, 'SIGKILL');
  await waitForStop(mark, leader);
}

/**
 * Kills what `findProcesses` finds, and the leader's process group. It first stops them all, so
 * that none can fork a child that would be missed.
 */
export async function killProcesses(mark: string, leader?: number): Promise<void> {
  const deadline = deadlineIn(KILL_TIMEOUT_MS);
  const stopped = new Set<number>();
  for (let before = -1; stopped.size > before && (before < 0 || !hasPassed(deadline));) {
    before = stopped.size;
    for (const pid of findProcesses(mark, leader).keys()) {
      stopped.add(pid);
      signal(pid, 'SIGSTOP');
    }
  }
  if (leader !== undefined) signal(-leader, 'SIGKILL');
  const killed = [...stopped].filter((pid) => signal(pid, 'SIGKILL'));
  // the next run may need their ports and locks
  const areGone = (): boolean => killed.every((pid) => startTime(pid) === undefined);
  await waitUntil(areGone, { deadline: deadlineIn(KILL_TIMEOUT_MS), pollMs: POLL_MS });
}
