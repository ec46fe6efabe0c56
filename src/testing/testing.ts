import { environmentWith } from '../cli/child.js';
import type { StartOptions } from '../cli/daemon-process.js';
import { EphemeralInstallation } from '../cli/run/ephemeral-installation.js';
import { findHome } from '../core/system/home.js';
import { Keyspan } from './keyspan.js';

export type { AwsAccess, Keyspan, TestAccount, TestFault } from './keyspan.js';
export type { CivilClock } from './civil-clock.js';
export type { InstallationSnapshot } from './installation-snapshot.js';
export type { TestHsm } from './test-hsm.js';

/** As the options of `keyspan run`; with faults, unless they are switched off. */
export interface KeyspanOptions extends Omit<StartOptions, 'seed' | 'ephemeral'> {
  /** the path of a seed file, or its content */
  readonly seed?: string | object;
  /** civil time at the start: a date, or how far it is ahead, such as `30d` */
  readonly clock?: Date | string;
}

/**
 * Starts an installation that ends with `stop`, or with this process, however that ends.
 * @throws KeyspanError with what prevents it; nothing is left behind then
 */
export async function startKeyspan(options: KeyspanOptions = {}): Promise<Keyspan> {
  const { seed, clock, ...start } = options;
  const installation = await EphemeralInstallation.prepare();
  try {
    await installation.start({ faults: true, ...start });
    const keyspan = await Keyspan.at(installation.home, () => installation.stop());
    if (clock instanceof Date) await keyspan.clock.set(clock);
    else if (clock !== undefined) await keyspan.clock.advance(clock);
    if (seed !== undefined) await keyspan.seed(seed);
    return keyspan;
  } catch (error) {
    await installation.stop();
    throw error;
  }
}

/**
 * The installation that the environment names, which `keyspan run`, `shareKeyspan` or `keyspan up`
 * started. Its `stop` only closes the clients.
 * @throws KeyspanError KeyspanNotRunning
 */
export async function connectKeyspan(): Promise<Keyspan> {
  return await Keyspan.at(findHome());
}

interface Shared {
  readonly starting: Promise<Keyspan>;
  users: number;
  /** gives the environment its earlier variables */
  restore?: () => void;
}
let shared: Shared | undefined;

/**
 * For the global setup of a test runner: starts one installation for all workers, and puts its
 * variables into the environment that they get. Repeated calls share it.
 * @returns ends it after the last user
 */
export async function shareKeyspan(options: KeyspanOptions = {}): Promise<() => Promise<void>> {
  const mine = (shared ??= { starting: startKeyspan(options), users: 0 });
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

/** Replaces the variables of this process. @returns undoes it */
function setEnvironment(wanted: NodeJS.ProcessEnv): () => void {
  const before = { ...process.env };
  for (const name of Object.keys(before)) if (!(name in wanted)) delete process.env[name];
  Object.assign(process.env, wanted);
  return () => {
    for (const name of Object.keys(wanted)) if (!(name in before)) delete process.env[name];
    Object.assign(process.env, before);
  };
}
