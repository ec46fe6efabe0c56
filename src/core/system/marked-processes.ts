import { readdirSync, readFileSync } from 'node:fs';
import { tryOr } from '../fallback.js';

const read = (pid: string, name: string): string =>
  tryOr(() => readFileSync(`/proc/${pid}/${name}`, 'latin1'), '');

/**
 * Finds the processes that have a unique text in their environment or are in a leader's session,
 * and their descendants. Without /proc, it finds none.
 * @returns their names by their ids
 */
export function findProcesses(mark: string, leader?: number): Map<number, string> {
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
