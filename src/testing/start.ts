import { resolve } from 'node:path';
import { findHome, type Home } from '../core/system/home.js';
import type { InstallationStatus } from '../protocol/keyspan/operator.js';
import { addSeedAndTokens, listUnmetFlags } from '../installation/joining.js';
import { callOperator } from '../installation/operator-client.js';
import { findOuterRole } from '../installation/role-variables.js';
import { note } from '../terminal/output.js';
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
import { hasTokens } from './seed-content.js';
import { KeyspanError } from '../core/errors.js';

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
 * reason. Inside `keyspan permissions` or a command with `--as`, it joins that installation.
 * @throws KeyspanError if it cannot start; nothing is left behind then
 */
export async function startKeyspan(options: KeyspanOptions = {}): Promise<Keyspan> {
  const { seed: ownSeed, clock, ...given } = options;
  const role = findOuterRole();
  if (role) {
    const home = findHome(role.home);
    return await prepare(
      await joinKeyspan(home, await callOperator(home, 'Status'), given),
      options,
    );
  }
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
    const keyspan = await prepare(await connect(), { clock, seed });
    if (!profile) return keyspan;
    // the variables name the first token of `token`, or else of the seed
    await createTokens(parseTokens(start), installation.home);
    return await connect();
  } catch (error) {
    await installation.stop();
    throw error;
  }
}

async function prepare(
  keyspan: Keyspan,
  { clock, seed }: { clock?: KeyspanOptions['clock']; seed?: KeyspanOptions['seed'] },
): Promise<Keyspan> {
  if (clock instanceof Date) await keyspan.clock.set(clock);
  else if (clock !== undefined) await keyspan.clock.advance(clock);
  if (seed !== undefined) await keyspan.seed(seed);
  return keyspan;
}

/** Adds the seed and the tokens, and warns of options that it is too late for. */
export async function joinKeyspan(
  home: Home,
  status: InstallationStatus,
  options: EphemeralOptions,
): Promise<Keyspan> {
  const unmet = listUnmetFlags(status, options);
  if (unmet.length > 0) {
    const what = `the tests use the installation of the surrounding keyspan command`;
    const otherwise = findOuterRole() ? '' : ', or add --separate';
    const message = `${what}. Give ${unmet.join(', ')} to that command${otherwise}.`;
    // runners hide the warnings of passing tests, and these would pass what AWS refuses
    if (options.fips && unmet.includes('--fips'))
      throw new KeyspanError('KeyspanUsage', `FIPS mode is off, because ${message}`);
    if (options.enforce && unmet.includes('--enforce'))
      throw new KeyspanError('KeyspanUsage', `AWS's rules are not enforced, because ${message}`);
    note(`Warning: ${message}`);
  }
  await addSeedAndTokens(home, status, options);
  return await Keyspan.at(home);
}
