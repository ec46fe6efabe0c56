// Refuses the settings that a running installation lacks, and says how to get them.
import { isAccount } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { line } from '../../core/text/printable-text.js';
import { quoteWord, sh } from '../../core/text/shell-words.js';
import type { RunningInstallation } from '../../installation/joining.js';
import { callOperator } from '../../installation/operator-client.js';
import {
  collectValues,
  formatLabels,
  isOverridden,
  listUnmet,
  type WantedSetting,
} from '../../installation/wanted-settings.js';
import type { InstallationStatus, StartSettings } from '../../protocol/keyspan/operator.js';
import { requireMode } from '../../settings/cluster-mode.js';
import { requireFixedValues } from '../../settings/fixed-settings.js';
import { FLAGS_WITHOUT_RECOVERY, formatFlag } from '../../settings/flags.js';
import type { SettingName } from '../../settings/settings.js';

/** @throws KeyspanError KeyspanConfig if no restart can apply a setting */
export function requireChangeable(
  wanted: readonly WantedSetting[],
  { cluster, settings }: InstallationStatus,
): void {
  const values = collectValues(wanted);
  requireMode(values.fips as boolean | undefined, cluster);
  requireFixedValues(values, { cluster, eniMode: settings?.['eniMode'] as string | undefined });
}

/** @throws KeyspanError KeyspanConfig */
export async function requireSettings(
  wanted: readonly WantedSetting[],
  installation: RunningInstallation,
): Promise<void> {
  const { home, status } = installation;
  const counted = wanted.filter((setting) => appliesToRunning(setting, status));
  const unmet = await listUnmet(counted, installation);
  if (unmet.length === 0) return;
  // an ephemeral home is new at every start
  if (!status.ephemeral) requireChangeable(unmet, status);
  const started = await callOperator(home, 'StartSettings');
  const what = unmet.map(({ source, label }) =>
    source === 'file' ? `${label} in the settings file` : label,
  );
  const problem = `The installation is already running, and differs in ${what.join(', ')}.`;
  throw new KeyspanError('KeyspanConfig', `${problem} ${advise(unmet, installation, started)}`);
}

function appliesToRunning({ name }: WantedSetting, { machine }: InstallationStatus): boolean {
  // a member needs no invitation
  if (name === 'join') return machine === undefined;
  return name !== 'hsms' && name !== 'recover';
}

const MACHINE_SETTINGS: readonly SettingName[] = ['store', 'advertise', 'shared'];
const FIRST_START_SETTINGS: readonly SettingName[] = ['ephemeral', 'join', 'zone', 'machine'];

function advise(
  unmet: readonly WantedSetting[],
  { home, status }: RunningInstallation,
  started: StartSettings,
): string {
  const repeat = 'and then repeat this command.';
  if (started.hasOwner) {
    return 'Change that in the command that started it, or choose another home with --home.';
  }
  if (status.ephemeral) return `Run \`keyspan down\`, which deletes its keys, ${repeat}`;
  const fixed = unmet.filter(
    ({ name }) =>
      FIRST_START_SETTINGS.includes(name) || (!status.machine && MACHINE_SETTINGS.includes(name)),
  );
  if (fixed.length > 0) return `Use a new home, or leave out ${formatLabels(fixed)}.`;
  if (started.service !== undefined) {
    const command = sh`systemctl restart ${started.service}`;
    return line`Change the settings in ${home.config} or in its service, and run: ` + command;
  }
  if (!started.isDetached) {
    return 'It runs in the foreground of a terminal or a container. Change its settings there.';
  }
  const flags = listRestartFlags(unmet, status, started);
  if (!flags) return `Run \`keyspan down\`, ${repeat}`;
  const restart = ['keyspan restart', ...flags.map(quoteWord)].join(' ');
  return `Run \`${restart}\` or \`keyspan down\`, ${repeat}`;
}

/**
 * A restart reads the home's file again, but it keeps the flags and variables of the last start.
 * @returns undefined if no flags can make it apply all of these settings
 */
function listRestartFlags(
  unmet: readonly WantedSetting[],
  { settings }: InstallationStatus,
  started: StartSettings,
): string[] | undefined {
  const flags: string[] = [];
  for (const setting of unmet) {
    const { name, value, source } = setting;
    if (name === 'softhsm' && settings?.['module'] !== undefined) return undefined;
    // such an account needs its seed
    if (name === 'account' && !isAccount(String(value))) return undefined;
    if (source === 'file' && !isOverridden(setting, started)) continue;
    const flag = FLAGS_WITHOUT_RECOVERY.find((row) => row.name === name);
    const words = flag ? formatFlag(flag, value) : [];
    if (words.length === 0) return undefined;
    flags.push(...words);
  }
  return flags;
}
