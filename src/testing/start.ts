import { resolve } from 'node:path';
import {
  addSeedAndTokens,
  JoinedInstallation,
  type RunningInstallation,
} from '../installation/joining.js';
import type { InnerKind } from '../installation/nested-runs/nesting-rule.js';
import { planNesting } from '../installation/nested-runs/nesting.js';
import {
  readOuterCommands,
  type OuterCommands,
} from '../installation/nested-runs/outer-commands.js';
import { callOperator } from '../installation/operator-client.js';
import { findProjectFile, readProjectFile } from '../installation/project-settings.js';
import {
  collectValues,
  formatLabels,
  isOverridden,
  listUnmet,
  listWanted,
  type WantedSetting,
} from '../installation/wanted-settings.js';
import { installTemporaryClient } from '../cloudhsm-client/temporary-client.js';
import {
  EphemeralInstallation,
  type EphemeralOptions,
} from '../installation/ephemeral-installation.js';
import { createTokens } from '../installation/softhsm/create-tokens.js';
import { parseTokens } from '../installation/softhsm/token-option.js';
import { printClosingLine } from '../installation/closing-line.js';
import { requireCurrentNode } from './current-node.js';
import { Keyspan } from './keyspan.js';
import { refuseUnknownOptions } from './option-names.js';
import { hasTokens } from './seed-content.js';
import { sendSeed } from './seed-request.js';
import { findHome } from '../home/find-home.js';
import { KeyspanError } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';

/**
 * The installation's settings, named like their flags but in camel case
 * (docs/reference/configuration.md). The option `faults` is on by default, whereas the flag
 * `--faults` is off by default. Options for running on several machines, such as `store` and
 * `join`, cause an error. So does an unknown option.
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
 * Starts an installation that runs until `stop` is called or this process ends. If you run this
 * process with `keyspan check`, `drill` or `permissions`, the command's verdict includes the calls
 * to this installation (docs/reference/verdicts.md).
 * @throws KeyspanError if the installation cannot start. A failed start leaves nothing behind
 */
export async function startKeyspan(options: KeyspanOptions = {}): Promise<Keyspan> {
  requireCurrentNode();
  checkOptionNames(options);
  return await startNested(options, 'separate', readOuterCommands());
}

/** @internal */
export function checkOptionNames(options: KeyspanOptions): void {
  refuseUnknownOptions(options, ['clock']);
}

/** @internal */
export async function startNested(
  options: KeyspanOptions,
  kind: InnerKind,
  outerCommands: OuterCommands,
): Promise<Keyspan> {
  const { seed: ownSeed, clock, ...given } = options;
  const nesting = await planNesting(given, outerCommands, { kind });
  if (nesting.joins) {
    const joined = new JoinedInstallation(nesting.joins);
    await joined.start(nesting.options);
    return await prepare(
      await Keyspan.at(joined.home, () => joined[Symbol.asyncDispose]()),
      options,
    );
  }
  const { seed: projectSeed, ...start } = nesting.options;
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
    throw unwrapError(error);
  }
}

async function prepare(
  keyspan: Keyspan,
  { clock, seed }: { clock?: KeyspanOptions['clock']; seed?: KeyspanOptions['seed'] },
): Promise<Keyspan> {
  if (clock instanceof Date) await keyspan.clock.set(clock);
  else if (clock !== undefined) await keyspan.clock.advance(clock);
  // unlike a test's seed, this one leaves the changes of tests that are already running
  if (seed !== undefined) keyspan.warnOfSeed(await sendSeed(findHome(keyspan.home), seed, 'layer'));
  return keyspan;
}

/**
 * Joins a plain `keyspan run` or an `up --ephemeral`.
 * @throws KeyspanError KeyspanUsage if that lacks a setting of the kit
 */
export async function joinKeyspan(
  outer: RunningInstallation,
  options: EphemeralOptions,
): Promise<Keyspan> {
  const wanted = await listKitSettings(outer, options);
  const unmet = formatLabels(await listUnmet(wanted, outer));
  if (unmet !== '') {
    const message =
      'The tests use the installation of the surrounding keyspan command, ' +
      `which differs in ${unmet}. ` +
      'Give that command the same settings, or add --separate to the options of the kit.';
    throw new KeyspanError('KeyspanUsage', message);
  }
  const { seed } = collectValues(wanted) as { seed?: string };
  const isApplied = options.seed === undefined && seed === outer.status.settings?.['seed'];
  return await connectWithSeed(outer, { ...options, seed: isApplied ? undefined : seed });
}

/**
 * Adds a kit's seed and tokens to the installation of a surrounding command.
 * @internal
 */
export async function connectWithSeed(
  outer: RunningInstallation,
  options: Parameters<typeof addSeedAndTokens>[1],
): Promise<Keyspan> {
  const result = await addSeedAndTokens(outer, options);
  const keyspan = await Keyspan.at(outer.home);
  keyspan.warnOfSeed(result);
  return keyspan;
}

/** The options of the surrounding command override the variables and the project's file. */
async function listKitSettings(
  { home }: RunningInstallation,
  options: EphemeralOptions,
): Promise<WantedSetting[]> {
  const path = findProjectFile();
  const started = await callOperator(home, 'StartSettings');
  const { project = path } = readOuterCommands();
  // a run has turned the settings of its own project into flags
  const isKept = (setting: WantedSetting): boolean =>
    (setting.source === 'file' && project !== path) || !isOverridden(setting, started);
  const wanted = listWanted(options, path === undefined ? {} : await readProjectFile(path));
  return wanted.filter((setting) => setting.name !== 'hsms' && isKept(setting));
}
