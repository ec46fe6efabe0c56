import { statSync } from 'node:fs';
import { environmentWith } from '../cli/child.js';
import { EphemeralInstallation, type EphemeralOptions } from '../cli/run/ephemeral-installation.js';
import { createTokens } from '../cli/softhsm/create-tokens.js';
import { parseTokens } from '../cli/softhsm/token-option.js';
import { LIMITS } from '../core/limits.js';
import { findHome } from '../core/system/home.js';
import { readInputBytes } from '../core/text/input-file.js';
import { decodeText } from '../core/text/input-text.js';
import { Keyspan } from './keyspan.js';

export type { AwsAccess, Keyspan, TestAccount, TestFault } from './keyspan.js';
export type { SimulatedClock, SimulatedClock as CivilClock } from './simulated-clock.js';
export type { InstallationSnapshot } from './installation-snapshot.js';
export type { TestHsm } from './test-hsm.js';

/**
 * The options of `keyspan run` that describe the installation (docs/configuration.md), in camel
 * case. Here `faults` is on by default. The options for several machines are refused.
 */
export interface KeyspanOptions extends Omit<EphemeralOptions, 'seed' | 'ephemeral'> {
  /** the path of a seed file, or its content */
  readonly seed?: string | object;
  /** the simulated time at the start: a date, or an offset such as `30d` */
  readonly clock?: Date | string;
}

/**
 * Starts an installation that runs until `stop` is called or this process exits, for whatever
 * reason.
 * @throws KeyspanError if it cannot start; nothing is left behind then
 */
export async function startKeyspan(options: KeyspanOptions = {}): Promise<Keyspan> {
  const { seed, clock, ...start } = options;
  const installation = await EphemeralInstallation.prepare();
  try {
    // the seed is applied later, so the daemon cannot select the profile for its tokens
    const profile = (await hasTokens(seed)) && { pkcs11Profile: 'softhsm' };
    await installation.start({ faults: true, ...profile, ...start });
    const added = await installation.installClient(process.env);
    const connect = (): Promise<Keyspan> =>
      Keyspan.at(installation.home, () => installation.stop(), added);
    const keyspan = await connect();
    if (clock instanceof Date) await keyspan.clock.set(clock);
    else if (clock !== undefined) await keyspan.clock.advance(clock);
    if (seed !== undefined) await keyspan.seed(seed);
    if (!profile) return keyspan;
    // the variables name the first token of `token`, or else of the seed
    await createTokens(parseTokens(start), installation.home);
    return await connect();
  } catch (error) {
    await installation.stop();
    throw error;
  }
}

async function hasTokens(seed: KeyspanOptions['seed']): Promise<boolean> {
  // the daemon reports what is wrong with a file
  const content = typeof seed === 'string' ? await readSeed(seed).catch(() => undefined) : seed;
  const { tokens } = (content ?? {}) as { tokens?: unknown };
  return Array.isArray(tokens) && tokens.length > 0;
}

/** Reads only a file that may have tokens. A pipe could not be read again. */
async function readSeed(path: string): Promise<unknown> {
  if (!statSync(path).isFile()) return undefined;
  const text = decodeText(readInputBytes(path, LIMITS.seed_file_max_bytes));
  if (!text.includes('tokens')) return undefined;
  return await (await import('../core/text/input-yaml.js')).parseInputYaml(text);
}

/**
 * Connects to the installation named by the environment, which `keyspan run`, `shareKeyspan` or
 * `keyspan up` started. Its `stop` only closes the clients.
 * @throws KeyspanError KeyspanNotRunning
 */
export async function connectKeyspan(): Promise<Keyspan> {
  return await Keyspan.at(findHome());
}

interface Shared {
  readonly starting: Promise<Keyspan>;
  users: number;
  /** restores the previous environment variables */
  restore?: () => void;
}
let shared: Shared | undefined;

/**
 * For the global setup of a test runner: starts one installation for all workers, and adds its
 * variables to the environment that they inherit. Repeated calls share the installation.
 * @returns a function that releases it; the last release stops it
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
