// @ts-check
// Measures what a daemon with three HSMs costs while nobody uses it, and the memory that an HSM
// keeps after ten new users. BENCH_MINISTACK and BENCH_MOTO each name a Python that has that
// emulator, and add it as a reference. Linux only.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectKeyspan } from '../../dist/library/testing.cjs';
import { MINISTACK, runIsolated, withPythonEmulator } from './cold.mjs';
import { execFileSync } from './deadlines.mjs';
import { listProcesses, readUsage } from './process-usage.mjs';

/** @typedef {{ root: string, program: string }} Context */

const MINUTE_MS = 60_000;
const USERS = 10;
const MOTO = {
  name: 'moto',
  python: process.env.BENCH_MOTO,
  module: 'moto.server',
  /** @param {number} port */
  toVariables: (port) => ({ MOTO_PORT: String(port) }),
};
const REFERENCES = [MINISTACK, MOTO].filter(({ python }) => python);

/** @param {Context} context */
export const idle = (context) =>
  REFERENCES.length === 0 ? measureAll(context) : runIsolated(import.meta.url, context);

/**
 * Measures the second minute, because the first one has the work that a start leaves for later.
 * @param {string} name
 * @param {number[]} pids
 */
async function measureIdleMinute(name, pids) {
  await sleep(MINUTE_MS);
  const before = readUsage(pids);
  await sleep(MINUTE_MS);
  const after = readUsage(pids);
  const wakeUps = after.wakeUps - before.wakeUps;
  const cpuSeconds = (after.cpuMs - before.cpuMs) / 1_000;
  const { memoryMib } = after;
  const usage = `${wakeUps} wake-ups, ${cpuSeconds.toFixed(3)} s of CPU`;
  const lines = [`idle ${name}: ${usage}, ${memoryMib.toFixed(0)} MiB`];
  return { name: `idle ${name}`, wakeUps, cpuSeconds, memoryMib, lines };
}

/** @param {string} home */
async function measureNewUsers(home) {
  // the library has no option for the home
  process.env.KEYSPAN_HOME = home;
  const keyspan = await connectKeyspan();
  delete process.env.KEYSPAN_HOME;
  const { pid } = await keyspan.hsm('a').status();
  if (pid === null) throw new Error('the HSM is not running');
  const before = readUsage([pid]).memoryMib;
  for (let count = 0; count < USERS; count += 1) {
    const test = await keyspan.beginTest(`test ${count}`);
    // creates a user, which the end of the test deletes
    await test.token();
    await test.stop();
  }
  const value = readUsage([pid]).memoryMib - before;
  await keyspan.stop();
  const lines = [`new users: an HSM has ${value.toFixed(1)} MiB more`];
  return { name: 'new users', unit: 'MiB', value, lines };
}

/** @param {Context} context */
async function measureKeyspan({ root, program }) {
  const home = join(root, 'idle');
  /** @param {string[]} words */
  const cli = (...words) => execFileSync(process.execPath, [program, ...words, '--home', home]);
  cli('up', '--detach', '--port', '0');
  try {
    return [await measureIdleMinute('keyspan', listProcesses(home)), await measureNewUsers(home)];
  } finally {
    cli('down', '--delete');
  }
}

/**
 * @param {Context} context
 * @param {(typeof REFERENCES)[number]} emulator
 */
function measureReference(context, emulator) {
  /** @type {(client: unknown, begin: unknown, pid: number) => Promise<object>} */
  const measure = (_client, _begin, pid) => measureIdleMinute(emulator.name, [pid]);
  return withPythonEmulator(context, emulator, measure);
}

/**
 * Measures all servers side by side, since idle ones do not disturb each other.
 * @param {Context} context
 */
export async function measureAll(context) {
  const references = REFERENCES.map((emulator) => measureReference(context, emulator));
  return (await Promise.all([measureKeyspan(context), ...references])).flat();
}
