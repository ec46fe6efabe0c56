import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { LIMITS } from '../core/limits.js';
import { readInputBytes } from '../core/text/input-file.js';
import { decodeText } from '../core/text/input-text.js';
import { installTemporaryClient } from '../cloudhsm-client/temporary-client.js';
import {
  EphemeralInstallation,
  type EphemeralOptions,
} from '../installation/ephemeral-installation.js';
import { addProjectSettings } from '../installation/project-settings.js';
import { createTokens } from '../installation/softhsm/create-tokens.js';
import { parseTokens } from '../installation/softhsm/token-option.js';
import { printClosingLine } from '../reports/closing-line.js';
import { Keyspan } from './keyspan.js';

/**
 * The options of `keyspan run` that describe the installation (docs/configuration.md), in camel
 * case. Here `faults` is on by default. The options for several machines are refused.
 */
export interface KeyspanOptions extends Omit<
  EphemeralOptions,
  'seed' | 'ephemeral' | 'projectSettings'
> {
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
  const { seed: ownSeed, clock, ...given } = options;
  const { seed: projectSeed, ...start } = await addProjectSettings<EphemeralOptions>(given);
  const seed = ownSeed ?? projectSeed;
  const installation = await EphemeralInstallation.prepare();
  try {
    // the seed is applied later, so the daemon cannot select the profile for its tokens
    const profile = (await hasTokens(seed)) && { pkcs11Profile: 'softhsm' };
    // the daemon runs in another folder
    const library = start.module !== undefined && { module: resolve(start.module) };
    await installation.start({ faults: true, ...profile, ...start, ...library });
    const added = await installTemporaryClient(installation, process.env);
    const stop = (): Promise<void> =>
      printClosingLine(installation.home).then(() => installation.stop());
    const connect = (): Promise<Keyspan> => Keyspan.at(installation.home, stop, added);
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
