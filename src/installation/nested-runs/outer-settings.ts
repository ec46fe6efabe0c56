// The settings of the installation around a script.
import type { InstallationStatus, StartSettings } from '../../protocol/keyspan/operator.js';
import { PORT_FLAGS, type DaemonOptions } from '../../settings/flags.js';
import { findPorts } from '../../settings/last-start.js';
import type { SettingValues } from '../../settings/variables.js';
import type { RunningInstallation } from '../joining.js';
import { callOperator } from '../operator-client.js';

export interface Outer extends RunningInstallation {
  readonly started: StartSettings;
}

export async function examineOuter(installation: RunningInstallation): Promise<Outer> {
  return { ...installation, started: await callOperator(installation.home, 'StartSettings') };
}

export const findAwsPort = (status: InstallationStatus): number => findPorts(status)['port'] ?? 0;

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
