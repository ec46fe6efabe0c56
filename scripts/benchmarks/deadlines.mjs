// Every wait of a benchmark has a deadline. Benchmarks start programs and poll through this module.
import * as processes from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';

const WAIT_MS = 5 * 60_000;

const limited = (options) => ({ timeout: WAIT_MS, killSignal: 'SIGKILL', ...options });

export const execFileSync = (file, args, options) =>
  processes.execFileSync(file, args, limited(options));

export function spawnSync(file, args, options) {
  const result = processes.spawnSync(file, args, limited(options));
  if (result.error) throw result.error;
  return result;
}

const children = new Set();
process.once('exit', () => {
  for (const child of children) child.kill();
});

function endWithThisProcess(child) {
  children.add(child);
  return child.once('exit', () => children.delete(child));
}

/** Like the promisified `execFile`. */
export function run(file, args, options) {
  const running = promisify(processes.execFile)(file, args, limited(options));
  endWithThisProcess(running.child);
  return running;
}

/** For servers, which run as long as their benchmark: its own deadline ends them. */
export const spawn = (file, args, options) =>
  endWithThisProcess(processes.spawn(file, args, options));

/** Calls `check` until it returns something truthy, and returns that. */
export async function waitFor(what, check, { everyMs = 50, timeoutMs = WAIT_MS } = {}) {
  const end = performance.now() + timeoutMs;
  for (;;) {
    const found = await check();
    if (found) return found;
    if (performance.now() > end) throw new Error(`Waited ${timeoutMs / 1000} s for ${what}.`);
    await pause(everyMs);
  }
}

/** Rejects if `work` takes too long. This covers all waits that have no deadline of their own. */
export async function withDeadline(what, timeoutMs, work) {
  let timer;
  const late = new Promise((_, reject) => {
    const fail = () => reject(new Error(`${what} did not finish within ${timeoutMs / 1000} s.`));
    timer = setTimeout(fail, timeoutMs);
  });
  try {
    return await Promise.race([work(), late]);
  } finally {
    clearTimeout(timer);
  }
}
