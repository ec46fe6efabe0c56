import { environmentWith } from '../installation/child.js';
import { requireCurrentNode } from './current-node.js';
import { leaveOutJestTests, markJestHooks } from './jest-test.js';
import { Keyspan } from './keyspan.js';
import { createSetUpMarker } from './set-up-marker.js';
import { checkOptionNames, startKeyspan, type KeyspanOptions } from './start.js';
import { startForSuite, type SuiteInstallation } from './suite-installation.js';
import { findHome } from '../home/find-home.js';

export type { AwsAccess, Keyspan, TestAccount, TestFault } from './keyspan.js';
export type { SimulatedClock } from './simulated-clock.js';
export type { InstallationSnapshot } from './installation-snapshot.js';
export type { TestHsm } from './test-hsm.js';
export type { TestRequest } from '../protocol/keyspan/test-actions.js';
export type { TestToken } from './test-token.js';
export { startKeyspan, type KeyspanOptions };

/**
 * Connects to an installation that `keyspan run`, `shareKeyspan` or `keyspan up` has started. It
 * looks for the installation in `KEYSPAN_HOME`, by default `~/.keyspan`. Calling `stop` on the
 * result closes its clients, but leaves the installation running.
 * @throws KeyspanError KeyspanNotRunning
 */
export async function connectKeyspan(): Promise<Keyspan> {
  requireCurrentNode();
  leaveOutJestTests();
  const keyspan = await Keyspan.at(findHome());
  const mark = createSetUpMarker(keyspan.home, { pid: process.pid });
  if (mark) await markJestHooks(mark);
  return keyspan;
}

interface Shared {
  readonly starting: Promise<SuiteInstallation>;
  users: number;
  /** restores the previous environment variables */
  restore?: () => void;
}
let shared: Shared | undefined;

/**
 * Starts one installation for all workers of a test runner, and adds the variables that clients
 * need to `process.env`. Call this function in the runner's global setup. Repeated calls share the
 * installation.
 *
 * If the tests run inside `keyspan run`, the new installation inherits `--fips`, `--enforce` and
 * `--no-enforce` from that command, but no other options. You can override them in `options`.
 * @returns a function that releases the installation. The installation stops when every caller has
 * released it
 * @throws KeyspanError KeyspanUsage if `keyspan run` has another option that the new installation
 * lacks, apart from `--hsms` and ports
 */
export async function shareKeyspan(options: KeyspanOptions = {}): Promise<() => Promise<void>> {
  requireCurrentNode();
  // a repeated call does not reach `startKeyspan`
  checkOptionNames(options);
  const mine = (shared ??= { starting: startForSuite(options), users: 0 });
  mine.users += 1;
  const leave = async (): Promise<void> => {
    mine.users -= 1;
    if (mine.users > 0) return;
    if (shared === mine) shared = undefined;
    mine.restore?.();
    await (await mine.starting).stop();
  };
  try {
    const environment = environmentWith((await mine.starting).env);
    mine.restore ??= setEnvironment(environment);
    return leave;
  } catch (error) {
    if (shared === mine) shared = undefined;
    throw error;
  }
}

/**
 * Replaces the environment variables of this process.
 * @returns a function that restores them
 */
function setEnvironment(wanted: NodeJS.ProcessEnv): () => void {
  const before = { ...process.env };
  for (const name of Object.keys(before)) if (!(name in wanted)) delete process.env[name];
  Object.assign(process.env, wanted);
  return () => {
    for (const name of Object.keys(wanted)) if (!(name in before)) delete process.env[name];
    Object.assign(process.env, before);
  };
}
