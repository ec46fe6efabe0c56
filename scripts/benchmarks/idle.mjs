// Measures what a daemon with three HSMs costs while nobody uses it, and the memory that an HSM
// keeps after ten new users. BENCH_MINISTACK and BENCH_MOTO each name a Python that has that
// emulator, and add it as a reference. Linux only.
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connectKeyspan } from '../../dist/library/testing.cjs';
import { MINISTACK, runIsolated, withPythonEmulator } from './cold.mjs';
import { execFileSync } from './deadlines.mjs';
import { listProcesses, readUsage } from './process-usage.mjs';

const MINUTE_MS = 60_000;
const USERS = 10;
const MOTO = {
  name: 'moto',
  python: process.env.BENCH_MOTO,
  module: 'moto.server',
  toVariables: (port) => ({ MOTO_PORT: String(port) }),
};
const REFERENCES = [MINISTACK, MOTO].filter(({ python }) => python);

export const idle = (context) =>
  REFERENCES.length === 0 ? measureAll(context) : runIsolated(import.meta.url, context);

/** Measures the second minute, because the first one has the work that a start leaves for later. */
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

async function measureNewUsers(home) {
  // the library has no option for the home
  process.env.KEYSPAN_HOME = home;
  const keyspan = await connectKeyspan();
  delete process.env.KEYSPAN_HOME;
  const { pid } = await keyspan.hsm('a').status();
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

async function measureKeyspan({ root, program }) {
  const home = join(root, 'idle');
  const cli = (...words) => execFileSync(process.execPath, [program, ...words, '--home', home]);
  cli('up', '--detach', '--port', '0');
  try {
    return [await measureIdleMinute('keyspan', listProcesses(home)), await measureNewUsers(home)];
  } finally {
    cli('down', '--delete');
  }
}

const measureReference = (context, emulator) =>
  withPythonEmulator(context, emulator, (_client, _begin, pid) =>
    measureIdleMinute(emulator.name, [pid]),
  );

/** All servers are measured side by side, since idle ones do not disturb each other. */
export async function measureAll(context) {
  const references = REFERENCES.map((emulator) => measureReference(context, emulator));
  return (await Promise.all([measureKeyspan(context), ...references])).flat();
}
