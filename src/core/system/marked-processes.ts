import { readdirSync, readFileSync } from 'node:fs';
import { deadlineIn, hasPassed, pause } from '../deadline.js';
import { tryOr } from '../fallback.js';
import { startTime } from './process-identity.js';

/** The processes of another user cannot be stopped, and may go on forking. */
const KILL_TIMEOUT_MS = 2_000;
const POLL_MS = 5;

const read = (pid: string, name: string): string =>
  tryOr(() => readFileSync(`/proc/${pid}/${name}`, 'latin1'), '');

/**
 * Finds the processes that have a unique text in their environment or are in a leader's session,
 * and their descendants. Without /proc, it finds none.
 * @returns their names by their ids
 */
function findProcesses(mark: string, leader?: number): Map<number, string> {
  const pids = tryOr(() => readdirSync('/proc'), []).filter((name) => /^\d+$/.test(name));
  const all = pids.map((pid) => {
    const stat = read(pid, 'stat');
    const end = stat.lastIndexOf(')');
    // after the name: state, parent, group and session
    const [, parent, , session] = stat.slice(end + 2).split(' ', 4);
    const isOurs = Number(session) === leader || read(pid, 'environ').includes(mark);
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

/**
 * Kills what `findProcesses` finds, and the leader's process group. It first stops them all, so
 * that none can fork a child that would be missed.
 * @returns their names
 */
export async function killProcesses(mark: string, leader?: number): Promise<string[]> {
  const deadline = deadlineIn(KILL_TIMEOUT_MS);
  const stopped = new Map<number, string>();
  for (let before = -1; stopped.size > before && (before < 0 || !hasPassed(deadline));) {
    before = stopped.size;
    for (const [pid, name] of findProcesses(mark, leader)) {
      stopped.set(pid, name);
      signal(pid, 'SIGSTOP');
    }
  }
  if (leader !== undefined) signal(-leader, 'SIGKILL');
  const killed = [...stopped.keys()].filter((pid) => signal(pid, 'SIGKILL'));
  // the next run may need their ports and locks
  const isLeft = (): boolean => killed.some((pid) => startTime(pid) !== undefined);
  for (const end = deadlineIn(KILL_TIMEOUT_MS); isLeft() && !hasPassed(end);) await pause(POLL_MS);
  return [...stopped.values()];
}
