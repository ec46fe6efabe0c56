// Compares what a script asks for with the settings of the installation around it.
import { isDeepStrictEqual } from 'node:util';
import type { Credentials } from '../../client/client.js';
import type { InstallationStatus, StartSettings } from '../../protocol/keyspan/operator.js';
import { PORT_FLAGS, type DaemonOptions } from '../../settings/flags.js';
import { findPorts } from '../../settings/last-start.js';
import { ALL_SETTINGS, type SettingName } from '../../settings/settings.js';
import { readSettingVariables, type SettingValues } from '../../settings/variables.js';
import type { RunningInstallation } from '../joining.js';
import { callOperator } from '../operator-client.js';
import { listGivenFlags } from '../project-settings.js';

export interface Outer extends RunningInstallation {
  readonly started: StartSettings;
  readonly rootKey: Credentials;
}

export async function examineOuter(installation: RunningInstallation): Promise<Outer> {
  const [started, { rootAccessKey: rootKey }] = await Promise.all([
    callOperator(installation.home, 'StartSettings'),
    callOperator(installation.home, 'Credentials'),
  ]);
  return { ...installation, started, rootKey };
}

export const findAwsPort = (status: InstallationStatus): number => findPorts(status)['port'] ?? 0;

export interface WantedSetting {
  readonly name: SettingName;
  readonly value: unknown;
  /** its flag, its variable, or its name in a file */
  readonly label: string;
}

/** Lists what a daemon would take from these options, this process's variables, and a file. */
export function listWanted(options: DaemonOptions, file: SettingValues): WantedSetting[] {
  const given = listGivenFlags(options);
  const flags = Object.fromEntries(given.map(({ name, option }) => [name, options[option]]));
  const { values: variables } = readSettingVariables(flags, file);
  return ALL_SETTINGS.flatMap(({ name, flag = '', variable = '' }) => {
    const sources = [
      { name, value: flags[name], label: flag.replace(/ .*/, '') },
      { name, value: variables[name], label: variable },
      { name, value: file[name], label: name },
    ];
    return sources.find(({ value }) => value !== undefined) ?? [];
  });
}

export const formatLabels = (settings: readonly WantedSetting[]): string =>
  settings.map(({ label }) => label).join(', ');

export function isMet({ name, value }: WantedSetting, outer: Outer): boolean {
  // a running installation can take a seed
  if (name === 'seed') return true;
  // no daemon reveals this secret, so it cannot be compared
  if (name === 'pkcs11Secret') return true;
  const running = listRunningValues(outer)[name];
  const isAnyPort = value === 0 && PORT_FLAGS.some((flag) => flag.name === name);
  if (isAnyPort) return running !== undefined;
  // the daemon's values have passed through JSON, which drops undefined fields
  return isDeepStrictEqual(JSON.parse(JSON.stringify(value)), running);
}

function listRunningValues({ status: { settings, cluster }, rootKey }: Outer): SettingValues {
  return { ...settings, fips: cluster?.fips ?? false, hsms: cluster?.hsms.length, ...rootKey };
}

/** The outer command's flags, adapted for a second installation that runs at the same time. */
export function inheritFlags(own: DaemonOptions, { status, started }: Outer): SettingValues {
  const values: Record<string, unknown> = { ...started.flags };
  // origin.ts applies the outer seed
  delete values['seed'];
  for (const { name } of PORT_FLAGS) {
    if (status.settings?.[name] !== undefined) values[name] = 0;
  }
  if (status.tokens) values['pkcs11Profile'] = 'softhsm';
  // a process watches only one library
  if (own.softhsm !== undefined || own.module !== undefined) {
    delete values['softhsm'];
    delete values['module'];
  }
  return values;
}
