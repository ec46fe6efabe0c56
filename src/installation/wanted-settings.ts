// Compares what a command asks for with the settings of an installation that is already running.
import { isDeepStrictEqual } from 'node:util';
import type { InstallationStatus, StartSettings } from '../protocol/keyspan/operator.js';
import { nameFlag, PORT_FLAGS, type DaemonOptions } from '../settings/flags.js';
import { findPorts } from '../settings/last-start.js';
import { ALL_SETTINGS, nameVariable, type SettingName } from '../settings/settings.js';
import { readSettingVariables, type SettingValues } from '../settings/variables.js';
import type { RunningInstallation } from './joining.js';
import { callOperator } from './operator-client.js';
import { listGivenFlags } from './project-settings.js';

export interface WantedSetting {
  readonly name: SettingName;
  readonly value: unknown;
  readonly source: 'flag' | 'variable' | 'file';
  /** its flag, its variable, or its name in a file */
  readonly label: string;
}

/** Lists what a daemon would take from these options, this process's variables, and a file. */
export function listWanted(options: DaemonOptions, file: SettingValues): WantedSetting[] {
  const given = listGivenFlags(options);
  const flags = Object.fromEntries(given.map(({ name, option }) => [name, options[option]]));
  const variables = readSettingVariables(flags);
  return ALL_SETTINGS.flatMap(({ name, variable = '' }) => {
    const flag = given.find((row) => row.name === name);
    const option = flag ? nameFlag(flag, flags[name]) : '';
    const sources: WantedSetting[] = [
      { name, value: flags[name], source: 'flag', label: option },
      { name, value: variables[name], source: 'variable', label: variable },
      { name, value: file[name], source: 'file', label: name },
    ];
    return sources.find(({ value }) => value !== undefined) ?? [];
  });
}

export const formatLabels = (settings: readonly WantedSetting[]): string =>
  settings.map(({ label }) => label).join(', ');

export const collectValues = (settings: readonly WantedSetting[]): SettingValues =>
  Object.fromEntries(settings.map(({ name, value }) => [name, value]));

/** Whether a start has taken the setting from a source that overrides this one. */
export function isOverridden({ name, source }: WantedSetting, started: StartSettings): boolean {
  if (source === 'flag') return false;
  if (name in started.flags) return true;
  const { variable = nameVariable(name) } = ALL_SETTINGS.find((row) => row.name === name) ?? {};
  return source === 'file' && variable in started.variables;
}

/** Lists the settings that an installation lacks. */
export async function listUnmet(
  wanted: readonly WantedSetting[],
  installation: RunningInstallation,
): Promise<WantedSetting[]> {
  const values = collectValues(wanted);
  const running = {
    ...listRunningValues(installation.status),
    ...(await findRunningSecrets(values, installation)),
  };
  // an installation that watches the library of `module` does not watch SoftHSM2
  if (running.module !== undefined && values.module === undefined) running.softhsm = false;
  return wanted.filter((setting) => !isMet(setting, running[setting.name]));
}

/** The values in use, without secrets. */
export function listRunningValues(status: InstallationStatus): SettingValues {
  const { settings, cluster, ephemeral, region } = status;
  const ports = Object.entries(findPorts(status)).filter(([, port]) => port !== null);
  return {
    ...settings,
    ...Object.fromEntries(ports),
    ephemeral,
    region,
    hsms: cluster?.hsms.length,
    fips: cluster?.fips ?? false,
    ownCluster: cluster !== undefined,
  };
}

async function findRunningSecrets(
  { accessKeyId, secretAccessKey, pkcs11Secret }: SettingValues,
  { home }: RunningInstallation,
): Promise<SettingValues> {
  const secrets: SettingValues = {};
  if (accessKeyId !== undefined || secretAccessKey !== undefined) {
    Object.assign(secrets, (await callOperator(home, 'Credentials')).rootAccessKey);
  }
  if (typeof pkcs11Secret === 'string') {
    const { differs } = await callOperator(home, 'SecretCompare', { secret: pkcs11Secret });
    if (!differs) secrets.pkcs11Secret = pkcs11Secret;
  }
  return secrets;
}

function isMet({ name, value }: WantedSetting, running: unknown): boolean {
  // a running installation can take a seed, and it has no need to start in time
  if (name === 'seed' || name === 'startTimeoutSeconds') return true;
  const isAnyPort = value === 0 && PORT_FLAGS.some((flag) => flag.name === name);
  if (isAnyPort) return running !== undefined;
  if (name === 'names') return [value].flat().every((host) => [running].flat().includes(host));
  // the daemon's values have passed through JSON, which drops undefined fields
  return isDeepStrictEqual(JSON.parse(JSON.stringify(value)), running);
}
