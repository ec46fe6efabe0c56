// What the images that replace another emulator have in common. Their messages all go to standard
// output, because a container's log keeps the order of only one stream.
import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { readVersion } from '../../core/package-file.js';
import { readVariable } from '../../core/system/environment.js';
import { findHome } from '../../core/system/home.js';
import { withFile } from '../../core/text/input-file.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { nameVariable, SETTINGS, type SettingName } from '../../settings/settings.js';
import { readSettingVariable } from '../../settings/variables.js';
import { print } from '../../terminal/output.js';
import type { UpOptions } from '../installation/up.js';

type Defaults = Partial<Record<SettingName, string | undefined>>;

const OPEN: Defaults = { auth: 'any', hsms: '1', bind: '0.0.0.0', eniMode: 'ports' };

/** Sets the emulator's defaults, which Keyspan's own variables and flags override. */
export function standIn(emulator: string, { auth }: UpOptions, defaults: Defaults): void {
  for (const [key, value] of Object.entries({ ...OPEN, ...defaults })) {
    const [name, variable] = [key as SettingName, nameVariable(key as SettingName)];
    const isSet = readSettingVariable({ ...SETTINGS[name], variable }) !== undefined;
    if (!isSet && value !== undefined) process.env[variable] = value;
  }
  const isOpen = (auth ?? readVariable('KEYSPAN_AUTH')) === 'any';
  const access = isOpen ? 'It accepts any credentials' : 'It verifies credentials';
  print(`Keyspan ${readVersion()} in place of ${emulator}. ${access}, and is only for tests.`);
}

/**
 * The image's `KEYSPAN_HOME` is fixed, so that `docker exec … keyspan` finds the installation.
 * @param folder where its data is kept; absent if it starts empty each time
 */
export function placeHome(folder: string | undefined): void {
  const { root } = findHome();
  if (folder === undefined || root !== FIXED_HOME) return;
  withFile(folder, 'written', () => mkdirSync(folder, { recursive: true, mode: 0o700 }));
  rmSync(root, { force: true });
  symlinkSync(folder, root);
}

const FIXED_HOME = '/tmp/keyspan-home';

export const describeStart = ({ endpoints, region, account }: InstallationStatus): string =>
  `Keyspan is READY on port ${new URL(endpoints.aws).port}, with the account ${account} ` +
  `and the region ${region}.`;
