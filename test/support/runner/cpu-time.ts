import { readFileSync } from 'node:fs';

const TICKS_PER_SECOND = 100;

/**
 * The CPU seconds of this process and of all descendants that have been waited for. That leaves out
 * a daemon that a command has detached, and outside Linux all children.
 */
export function readCpuSeconds(): number {
  if (process.platform !== 'linux') {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1e6;
  }
  const stat = readFileSync('/proc/self/stat', 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // utime, stime, cutime and cstime
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / TICKS_PER_SECOND;
}
