// @ts-check
// Reads the CPU time and memory of a daemon and its HSMs from Linux's /proc.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const TICK_MS = 10;

/** @param {number[]} numbers */
const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);

/** @param {string} home */
export function listProcesses(home) {
  const { pid } = JSON.parse(readFileSync(join(home, 'daemon.json'), 'utf8'));
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
  return [pid, ...children.split(' ').filter(Boolean)].map(Number);
}

/** @param {number} pid */
function readTicks(pid) {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fieldsAfterName = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // user and system time, of the process and of its children that have exited
  return sum(fieldsAfterName.slice(11, 15).map(Number));
}

/** @param {number} pid */
const readResidentKib = (pid) =>
  Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);

/**
 * The CPU time since the daemon started.
 * @param {string} home
 */
export const readCpuMs = (home) => sum(listProcesses(home).map(readTicks)) * TICK_MS;

/** @param {string} home */
export const readMemoryMib = (home) => sum(listProcesses(home).map(readResidentKib)) / 1024;

/**
 * @param {string} folder of a process or a thread
 * @param {string} field
 */
const readStatusField = (folder, field) =>
  Number(
    new RegExp(`^${field}:\\s*(\\d+)`, 'm').exec(readFileSync(`${folder}/status`, 'utf8'))?.[1],
  );

/** @param {string} thread its folder */
const readCpuNs = (thread) => Number(readFileSync(`${thread}/schedstat`, 'utf8').split(' ')[0]);

/**
 * The wake-ups and the exact CPU time of all current threads, and the memory without mapped files.
 * @param {number[]} pids
 */
export function readUsage(pids) {
  const folders = pids.map((pid) => `/proc/${pid}`);
  const threads = folders.flatMap((folder) =>
    readdirSync(`${folder}/task`).map((id) => `${folder}/task/${id}`),
  );
  return {
    wakeUps: sum(threads.map((thread) => readStatusField(thread, 'voluntary_ctxt_switches'))),
    cpuMs: sum(threads.map(readCpuNs)) / 1e6,
    memoryMib: sum(folders.map((folder) => readStatusField(folder, 'RssAnon'))) / 1024,
  };
}
