// The installation of a test runner's global setup. Inside `keyspan run` the suite still gets its
// own, because it may rely on three HSMs, but the run's verdict must not suffer from that.
import { isDeepStrictEqual } from 'node:util';
import { KeyspanError } from '../core/errors.js';
import { readVariable } from '../core/processes/environment.js';
import type { RunningInstallation } from '../installation/joining.js';
import { callOperator } from '../installation/operator-client.js';
import { findProjectFile, readProjectFile } from '../installation/project-settings.js';
import { saveInnerRefusals } from '../installation/nested-runs/inner-refusals.js';
import { findEphemeral } from '../installation/nested-runs/nesting.js';
import { readOuterCommands } from '../installation/nested-runs/outer-commands.js';
import { FLAGS, nameFlag, PORT_FLAGS } from '../settings/flags.js';
import { note } from '../terminal/output.js';
import type { Keyspan } from './keyspan.js';
import { startKeyspan, type KeyspanOptions } from './start.js';
import { findOriginalHome } from '../home/find-home.js';

export interface SuiteInstallation {
  readonly env: Keyspan['env'];
  readonly stop: () => Promise<void>;
}

/** Without these options, Keyspan refuses no less than with them. */
const HARMLESS = new Set(['--hsms', ...PORT_FLAGS.map(({ long }) => `--${long}`)]);

export async function startForSuite(given: KeyspanOptions): Promise<SuiteInstallation> {
  const { home: outerRoot, recording } = readOuterCommands();
  const outer = await findEphemeral(outerRoot);
  const keyspan = await startKeyspan(outer ? inheritStrictness(given, outer) : given);
  if (!outer || outer.home.root === keyspan.home) {
    return { env: keyspan.env, stop: () => keyspan.stop() };
  }
  // a verdict has options that nobody gave it, and its own rules for what a script inherits
  if (recording.length === 0) {
    await checkDroppedOptions(outer, keyspan, given).catch(async (error: unknown) => {
      await keyspan.stop();
      throw error;
    });
  }
  return reportToOuter(keyspan, outer);
}

/** These two options decide which tests pass, so they hold as the surrounding command has them. */
function inheritStrictness(given: KeyspanOptions, { status }: RunningInstallation): KeyspanOptions {
  const inherits = (name: 'fips' | 'enforce', value: boolean): boolean =>
    given[name] === undefined && status.settings?.[name] === value;
  return {
    ...given,
    ...(inherits('fips', true) && { fips: true }),
    ...(inherits('enforce', true) && { enforce: true }),
    ...(inherits('enforce', false) && { enforce: false }),
  };
}

/** @throws KeyspanError KeyspanUsage if the tests would run without an option that can matter */
async function checkDroppedOptions(
  outer: RunningInstallation,
  keyspan: Keyspan,
  given: KeyspanOptions,
): Promise<void> {
  const [{ flags }, { settings = {} }] = await Promise.all([
    callOperator(outer.home, 'StartSettings'),
    callOperator(findOriginalHome(keyspan.home), 'Status'),
  ]);
  const givenOptions = Object.entries(given).filter(([, value]) => value !== undefined);
  const overridden = new Set(givenOptions.map(([option]) => option));
  const dropped: string[] = [];
  for (const flag of FLAGS) {
    const { name, option } = flag;
    if (!(name in flags) || overridden.has(option)) continue;
    const isAnyPort = flags[name] === 0 && name === 'port';
    if (isAnyPort || isDeepStrictEqual(flags[name], settings[name])) continue;
    if (name === 'seed' && (await hasProjectSeed())) continue;
    dropped.push(nameFlag(flag, flags[name]));
  }
  if (outer.status.tokens?.length && !given.token && !('seed' in flags)) dropped.push('--token');
  if (dropped.length === 0) return;
  const message =
    'tests get an installation of their own, without these options of the surrounding command: ' +
    `${dropped.join(', ')}. Give them to shareKeyspan instead.`;
  if (dropped.every((option) => HARMLESS.has(option))) note(`Warning: the ${message}`);
  else throw new KeyspanError('KeyspanUsage', `The ${message}`);
}

/** Both installations get such a seed, but the suite's has no setting that shows it. */
async function hasProjectSeed(): Promise<boolean> {
  if (readVariable('KEYSPAN_SEED') !== undefined) return true;
  const path = findProjectFile();
  return path !== undefined && 'seed' in (await readProjectFile(path));
}

function reportToOuter(keyspan: Keyspan, outer: RunningInstallation): SuiteInstallation {
  const homes = { inner: findOriginalHome(keyspan.home), outer: outer.home };
  let saving: Promise<void> | undefined;
  const save = (): Promise<void> => (saving ??= saveInnerRefusals(homes));
  const saveAtExit = (): void => void save();
  // Jest never calls the function that its global setup returns
  process.once('beforeExit', saveAtExit);
  const stop = async (): Promise<void> => {
    process.off('beforeExit', saveAtExit);
    await save();
    await keyspan.stop();
  };
  return { env: keyspan.env, stop };
}
