// The settings that a project checks in, for every temporary installation.
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { KeyspanError, rewordError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { newHome, type Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import { FLAGS, type DaemonOptions } from '../settings/flags.js';
import { readSettingVariables } from '../settings/variables.js';
import { DaemonFile } from './daemon-file.js';
import { note } from '../terminal/output.js';

export const PROJECT_FILE = 'keyspan.config.yaml';
const STRAY_FILES = [
  'keyspan.yaml',
  'keyspan.yml',
  '.keyspan.yaml',
  '.keyspan.yml',
  'keyspan.config.yml',
  'keyspan.config.json',
];

export interface ProjectOptions {
  /**
   * the settings of `keyspan.config.yaml` that have no option
   * @internal
   */
  readonly projectSettings?: Readonly<Record<string, unknown>>;
}

export const findProjectFile = (): string | undefined =>
  listProjectPaths().find((path) => existsSync(path));

/**
 * Where the project's file may be: in the current folder and, inside a repository, in its parents,
 * because `go test` and Maven run each package in its own folder.
 */
export function listProjectPaths(): string[] {
  // the current folder may have been deleted
  const current = tryOr(() => process.cwd(), undefined);
  if (current === undefined) return [];
  const folders = [current];
  for (let at = current; dirname(at) !== at; at = dirname(at)) folders.push(dirname(at));
  const top = folders.findIndex((folder) => existsSync(join(folder, '.git')));
  return folders.slice(0, Math.max(top, 0) + 1).map((folder) => join(folder, PROJECT_FILE));
}

/**
 * Lists the files in the current folder that are named almost like the project's.
 * @param home the folder of `--home`, which has a keyspan.yaml of its own
 */
function listStrayFiles(home: string | undefined): string[] {
  const found = STRAY_FILES.filter((name) => existsSync(name));
  const isHome = found.length > 0 && home !== undefined && newHome(home).root === resolve();
  return found.filter((name) => !isHome || name !== 'keyspan.yaml');
}

/** The flags that the user has given. The command line also fills in the defaults of switches. */
export const listGivenFlags = (options: DaemonOptions): typeof FLAGS =>
  FLAGS.filter(({ option, type, default: standard }) => {
    const value = options[option];
    return value !== undefined && !(type.kind === 'switch' && value === standard);
  });

/** The options that the variables give, unless a flag overrides them. */
export function readVariableOptions(options: DaemonOptions): DaemonOptions {
  const flags = listGivenFlags(options).map(({ name, option }) => [name, options[option]]);
  const values = readSettingVariables(Object.fromEntries(flags) as object);
  const given = FLAGS.filter(({ name, help }) => help !== undefined && name in values);
  return Object.fromEntries(given.map(({ name, option }) => [option, values[name]]));
}

/** The daemon reads the variables too, but a run must know what they ask for. */
export const addVariables = <T extends DaemonOptions>(options: T): T => ({
  ...options,
  ...readVariableOptions({ ...options, ephemeral: true }),
});

/**
 * Adds the variables and then the project's settings to the options, which override them.
 * @throws KeyspanError KeyspanConfig with a message that names the file and the setting
 */
export async function addProjectSettings<T extends DaemonOptions>(
  given: T,
  home?: string,
): Promise<T & ProjectOptions> {
  const options = addVariables(given);
  const projectSettings = await readProjectSettings(home);
  if (projectSettings === undefined) return options;
  const merged = { ...options } as Record<string, unknown>;
  for (const { name, option, help } of FLAGS) {
    if (help === undefined || !(name in projectSettings)) continue;
    merged[option] ??= projectSettings[name];
    // most switches have no flag for `false`, so that value stays in the file
    if (projectSettings[name] !== false) delete projectSettings[name];
  }
  return { ...(merged as T), projectSettings };
}

/**
 * Reads the project's file, if there is one, and says so.
 * @param home the folder of `--home`
 * @throws KeyspanError KeyspanConfig with a message that names the file
 */
export async function readProjectSettings(
  home: string | undefined,
): Promise<Record<string, unknown> | undefined> {
  const path = findProjectFile();
  for (const name of listStrayFiles(home)) {
    const message = `./${name} is not read. A project's settings go in ${PROJECT_FILE}.`;
    // the other names may be those of a home's settings, a workflow or a manifest
    if (name.startsWith('keyspan.config.')) throw new KeyspanError('KeyspanConfig', message);
    note(`Warning: ${message}`);
  }
  if (path === undefined) return undefined;
  const settings = await readProjectFile(path);
  note(line`Using the settings in ${relative('.', path)}.`);
  return settings;
}

/** Its paths are relative to the file. */
export async function readProjectFile(path: string): Promise<Record<string, unknown>> {
  const { readFileSettings } = await import('../settings/read-settings.js');
  try {
    return await readFileSettings({ ...newHome(dirname(path)), config: path });
  } catch (error) {
    throw rewordError(error, (message) =>
      message.startsWith(path) ? message : line`${path}: ${message}`,
    );
  }
}

/** A file for the daemon's `--settings`: those of the home, overridden by the project's. */
export async function writeSettings(home: Home, project: object): Promise<DaemonFile> {
  const { readSettingsFile } = await import('../settings/read-settings.js');
  const settings = { ...(await readSettingsFile(home.config)), ...project };
  const file = new DaemonFile(PROJECT_FILE);
  writeFileSync(file.path, JSON.stringify(settings), { mode: 0o600 });
  return file;
}

/** For a persistent installation, whose settings do not depend on the current folder. */
export function warnOfProjectFiles({ root, config }: Home): void {
  const names = [existsSync(PROJECT_FILE) && PROJECT_FILE, ...listStrayFiles(root)];
  for (const name of names) {
    if (name) note(line`Warning: ./${name} is not read. Without --ephemeral, up reads ${config}.`);
  }
}
