// What the images that replace another emulator have in common. Their messages all go to standard
// output, because a container's log keeps the order of only one stream.
import { accessSync, constants, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { resolve } from 'node:path';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { readVersion } from '../../core/package-file.js';
import { readVariable } from '../../core/processes/environment.js';
import { findHome } from '../../home/find-home.js';
import { line } from '../../core/text/printable-text.js';
import type { InstallationStatus } from '../../protocol/keyspan/operator.js';
import { nameVariable, SETTINGS, type SettingName } from '../../settings/settings.js';
import { readSettingVariable } from '../../settings/variables.js';
import { print } from '../../terminal/output.js';
import type { UpOptions } from '../installation/up.js';

type Defaults = Partial<Record<SettingName, string | undefined>>;

const FIXED_HOME = '/tmp/keyspan-home';
/** where local-kms and Keyspan's ordinary image look for a seed */
const USUAL_SEEDS = ['/init/seed.yaml', '/init/seed.yml', '/seed.yaml'];
const OPEN: Defaults = { auth: 'any', hsms: '1', bind: '0.0.0.0', eniMode: 'ports' };

function refuse(message: string): never {
  throw new KeyspanError('KeyspanConfig', message);
}

export function permits(path: string, mode: number): boolean {
  try {
    accessSync(path, mode);
    return true;
  } catch {
    return false;
  }
}

/**
 * Reads one of the emulator's variables. Compose keeps the quotes of `- NAME='value'`, so they are
 * removed, also for the hooks.
 */
export function readUnquoted(name: string): string | undefined {
  const [, , unquoted] = /^(['"])(.*)\1$/s.exec(readVariable(name) ?? '') ?? [];
  if (unquoted !== undefined) {
    print(`Warning: the value of ${name} is in quotes, which Keyspan removes.`);
    process.env[name] = unquoted;
  }
  return readVariable(name);
}

/** Sets the emulator's defaults, which Keyspan's own variables and flags override. */
export function standIn(emulator: string, { auth }: UpOptions, defaults: Defaults): void {
  for (const [key, value] of Object.entries({ ...OPEN, standIn: emulator, ...defaults })) {
    const [name, variable] = [key as SettingName, nameVariable(key as SettingName)];
    const isSet = readSettingVariable({ ...SETTINGS[name], variable }) !== undefined;
    if (isSet || value === undefined) continue;
    process.env[variable] = value;
    // otherwise the error would name a variable that the user has never set
    if (tryOr(() => readSettingVariable({ ...SETTINGS[name], variable }), null) === null)
      refuse(line`Keyspan cannot use ${value} as ${emulator}'s ${name}.`);
  }
  if (!permits('/tmp', constants.W_OK))
    refuse('The container needs a writable /tmp: add --tmpfs /tmp.');
  const isOpen = (auth ?? readVariable('KEYSPAN_AUTH')) === 'any';
  const access = isOpen ? 'It accepts any credentials' : 'It verifies credentials';
  print(`Keyspan ${readVersion()} in place of ${emulator}. ${access}, and is only for tests.`);
}

/** @param named the seed that a variable of the emulator names */
export function warnOfUnusedSeeds(options: UpOptions, named: string | undefined): void {
  const used = options.seed ?? readVariable(nameVariable('seed'));
  const unused = new Set(USUAL_SEEDS);
  if (named) unused.add(resolve(named));
  if (used) unused.delete(resolve(used));
  for (const path of unused) {
    if (!permits(path, constants.R_OK)) continue;
    const advice = used ? `Keyspan was given ${used}.` : `To load it, set KEYSPAN_SEED=${path}.`;
    print(line`Warning: the seed ${path} is not used. ${advice}`);
  }
}

/**
 * The image's `KEYSPAN_HOME` is fixed, so that `docker exec … keyspan` finds the installation.
 * @param folder where its data is kept; absent if it starts empty each time
 */
export function placeHome(folder: string | undefined): void {
  const { root } = findHome();
  if (folder === undefined || root !== FIXED_HOME) return;
  tryOr(() => mkdirSync(folder, { recursive: true, mode: 0o700 }), undefined);
  if (!permits(folder, constants.W_OK))
    refuse(line`${folder} cannot be written. Mount a volume above it.`);
  rmSync(root, { force: true });
  symlinkSync(folder, root);
}

/** @throws KeyspanError KeyspanConfig if nobody could reach it */
export function describeStart({ endpoints, region, account }: InstallationStatus): string {
  if (endpoints.awsNotice) throw new KeyspanError('KeyspanConfig', endpoints.awsNotice);
  const { port } = new URL(endpoints.aws);
  return `Keyspan is READY on port ${port}, with the account ${account} and the region ${region}.`;
}
