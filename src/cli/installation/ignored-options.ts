import { isDeepStrictEqual } from 'node:util';
import { isKeyspanError } from '../../core/errors.js';
import type { Home } from '../../core/home-paths.js';
import { readVariable } from '../../core/processes/environment.js';
import { line } from '../../core/text/printable-text.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { FLAGS, formatFlag, type DaemonOptions } from '../../settings/flags.js';
import { findPorts, readLastStart } from '../../settings/last-start.js';
import { port } from '../../settings/setting-types.js';
import { ALL_SETTINGS, type NamedSetting } from '../../settings/settings.js';

/** A new start cannot change these in an existing home. */
const FIXED = ['region', 'account', 'eniMode', 'fips'];

/** The value in use for each setting: null if it is unset. */
type Running = Readonly<Record<string, unknown>>;

function findRunningValues(status: InstallationStatus): Running {
  const { cluster, settings, ephemeral, region, account } = status;
  const reported = ALL_SETTINGS.map(({ name }) => [name, settings?.[name] ?? null]);
  return {
    ...(Object.fromEntries(reported) as Running),
    ephemeral,
    region,
    account,
    hsms: cluster?.hsms.length ?? 0,
    fips: cluster?.fips ?? false,
    ownCluster: cluster !== undefined,
    ...findPorts(status),
  };
}

/** One warning for each flag of `up` that differs from what the installation uses. */
export function describeIgnoredFlags(given: DaemonOptions, status: InstallationStatus): string[] {
  const running = findRunningValues(status);
  // a running installation takes a seed and a recovery too, and a member needs no invitation
  const isUsed = (name: string): boolean =>
    name === 'seed' || name === 'recover' || (name === 'join' && !!status.machine);
  return FLAGS.filter(({ name }) => !isUsed(name)).flatMap((flag) => {
    const format = (value: unknown): string => formatFlag(flag, value).join(' ');
    const actual = running[flag.name];
    return [given[flag.option]]
      .flat()
      .filter((wanted) => format(wanted) !== '')
      .filter((wanted) => ![actual].flat().some((value) => isSatisfied(flag, wanted, value)))
      .map((wanted) => warn(format(wanted), explain(flag, actual, format)));
  });
}

/** The same for the variables of a new start. */
export function describeIgnoredVariables(
  given: DaemonOptions,
  status: InstallationStatus,
): string[] {
  const running = findRunningValues(status);
  return FLAGS.filter(({ name }) => [...FIXED, 'hsms'].includes(name))
    .filter(({ name, option }) => given[option] && given[option] !== running[name])
    .map((flag) => warn(flag.variable ?? '', explain(flag, running[flag.name], String)));
}

/** A warning about the flags and variables of the last start that a new one lacks, if any. */
export function describeDroppedSettings(home: Home, given: DaemonOptions): string | undefined {
  const { options = {}, variables = {} } = readLastStart(home) ?? {};
  const changeable = FLAGS.filter(({ name }) => !FIXED.includes(name));
  const flags = changeable
    .filter((flag) => formatFlag(flag, given[flag.option]).length === 0)
    .map((flag) => formatFlag(flag, options[flag.option]).join(' '))
    .filter((words) => words !== '');
  const names = Object.keys(variables).filter((name) => readVariable(name) === undefined);
  const dropped = [...flags, ...names].join(', ');
  if (dropped === '') return undefined;
  return (
    line`Warning: unlike the last start, this one was not given ${dropped}. ` +
    'To keep these settings, stop Keyspan after the recovery, and start it with them again.'
  );
}

/**
 * One warning for each environment variable and each value in `keyspan.yaml` that differs from what
 * a running installation uses, unless a flag overrides it.
 */
export async function describeIgnoredSettings(
  home: Home,
  given: DaemonOptions,
  status: InstallationStatus,
): Promise<string[]> {
  const { readSettings } = await import('../../settings/read-settings.js');
  const { callOperator } = await import('../../installation/operator-client.js');
  const flags = Object.fromEntries(FLAGS.map(({ name, option }) => [name, given[option]]));
  try {
    const { settings, sources, warnings } = await readSettings(home, flags);
    const credentials = settings.accessKeyId ? await callOperator(home, 'Credentials') : undefined;
    const running: Running = { ...findRunningValues(status), ...credentials?.rootAccessKey };
    const differences = ALL_SETTINGS.flatMap((setting) => {
      const { name, variable } = setting;
      if (sources[name] !== 'variable' && sources[name] !== 'file') return [];
      if (isSatisfied(setting, settings[name], running[name])) return [];
      const what = (sources[name] === 'variable' && variable) || `${name} in ${home.config}`;
      const format = (value: unknown): string => `${name}: ${JSON.stringify(value)}`;
      return [warn(what, explain(setting, running[name], format))];
    });
    return [...warnings, ...differences];
  } catch (error) {
    if (!isKeyspanError(error)) throw error;
    return [`Warning: the settings cannot be compared with those in use. ${error.message}`];
  }
}

const warn = (what: string, why: string): string => `Warning: ${what} is ignored: ${why}`;

/** Port 0 asks for any port. */
const isSatisfied = ({ type }: NamedSetting, wanted: unknown, actual: unknown): boolean =>
  type === port && wanted === 0 ? actual !== null : isDeepStrictEqual(wanted, actual);

/** A restart changes most settings, but not those of the cluster or the home. */
function explain(
  setting: NamedSetting,
  actual: unknown,
  format: (value: unknown) => string,
): string {
  const { name, secret } = setting;
  const restart = 'To change that, use `keyspan restart` instead.';
  // a daemon never reveals this one, so it may well be the same
  if (name === 'pkcs11Secret') return `the installation keeps the one it started with. ${restart}`;
  if (secret) return `the installation is running with another value. ${restart}`;
  if (name === 'ephemeral') return 'the installation is persistent.';
  if (name === 'ownCluster') return 'the installation already has a cluster.';
  if (name === 'fips' && actual === false) return 'the installation is not in FIPS mode.';
  if (name === 'hsms') {
    if (actual === 0) return 'the installation has no cluster of its own.';
    return `the cluster has ${Number(actual)}. Use \`keyspan hsm add\` or \`keyspan hsm remove\`.`;
  }
  const shown = actual === null ? '' : format(actual);
  if (FIXED.includes(name)) return `the installation has ${shown}.`;
  return `the installation is running ${shown ? `with ${shown}` : 'without it'}. ${restart}`;
}
