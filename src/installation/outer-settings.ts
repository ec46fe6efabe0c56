// Compares what a script asks for with the settings of the installation around it.
import { isDeepStrictEqual } from 'node:util';
import type { Credentials } from '../client/client.js';
import type { StartSettings } from '../protocol/keyspan/operator.js';
import { PORT_FLAGS, type DaemonOptions } from '../settings/flags.js';
import { ALL_SETTINGS, type SettingName } from '../settings/settings.js';
import { readSettingVariables, type SettingValues } from '../settings/variables.js';
import type { RunningInstallation } from './joining.js';
import { callOperator } from './operator-client.js';
import { listGivenFlags } from './project-settings.js';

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

/** A running installation takes a seed too, and no daemon reveals the secret of its port. */
export function isMet({ name, value }: WantedSetting, { status, rootKey }: Outer): boolean {
  const { settings = {}, cluster } = status;
  const actual = { fips: cluster?.fips ?? false, hsms: cluster?.hsms.length, ...rootKey };
  const running: SettingValues = { ...settings, ...actual };
  if (name === 'seed' || name === 'pkcs11Secret') return true;
  if (value === 0 && PORT_FLAGS.some((one) => one.name === name))
    return running[name] !== undefined;
  return isDeepStrictEqual(JSON.parse(JSON.stringify(value)), running[name]);
}

/** The outer command's flags, as an installation beside its own can have them. */
export function inheritFlags(own: DaemonOptions, { status, started }: Outer): SettingValues {
  const hasOwnLibrary = own.softhsm !== undefined || own.module !== undefined;
  const values: Record<string, unknown> = { ...started.flags };
  for (const { name } of PORT_FLAGS) if (status.settings?.[name] !== undefined) values[name] = 0;
  if (status.tokens) values['pkcs11Profile'] = 'softhsm';
  for (const name of ['seed', ...(hasOwnLibrary ? ['softhsm', 'module'] : [])]) delete values[name];
  return values;
}
