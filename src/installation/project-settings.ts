// The settings that a project checks in, for `run`, `check`, `drill` and the kits.
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { isKeyspanError, KeyspanError, rewordError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { newHome, type Home } from '../core/home-paths.js';
import { line } from '../core/text/printable-text.js';
import { FLAGS, type DaemonOptions } from '../settings/flags.js';
import { readSettingVariables } from '../settings/variables.js';
import { DaemonFile } from './daemon-file.js';
import { note } from '../terminal/output.js';
import { warnOnce } from '../terminal/warn-once.js';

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
  /**
   * the options that no flag has given, but a variable
   * @internal
   */
  readonly fromVariables?: DaemonOptions;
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
  const { values, warnings } = readSettingVariables(Object.fromEntries(flags) as object);
  warnings.forEach(warnOnce);
  const given = FLAGS.filter(({ name, help }) => help !== undefined && name in values);
  return Object.fromEntries(given.map(({ name, option }) => [option, values[name]]));
}

/** The daemon reads the variables too, but a run must know what they ask for. */
export function addVariables<T extends DaemonOptions>(options: T): T & ProjectOptions {
  const added = readVariableOptions({ ...options, ephemeral: true });
  return { ...options, ...added, fromVariables: added };
}

/**
 * Adds the variables and then the project's settings to the options, which override them.
 * @throws KeyspanError KeyspanConfig with a message that names the file and the setting
 */
export async function addProjectSettings<T extends DaemonOptions>(
  given: T,
  home?: string,
): Promise<T & ProjectOptions> {
  const options = addVariables(given);
  for (const name of listStrayFiles(home)) {
    note(`Warning: ./${name} is not read. A project's settings go in ${PROJECT_FILE}.`);
  }
  const path = findProjectFile();
  if (path === undefined) return options;
  const projectSettings = await readProjectFile(path);
  note(line`Using the settings in ${relative('.', path)}.`);
  const merged = { ...options } as Record<string, unknown>;
  for (const { name, option, help } of FLAGS) {
    if (help === undefined || !(name in projectSettings)) continue;
    merged[option] ??= projectSettings[name];
    delete projectSettings[name];
  }
  return { ...(merged as T), projectSettings };
}

/** Its paths are relative to the file. */
export async function readProjectFile(path: string): Promise<Record<string, unknown>> {
  const { readSettings } = await import('../settings/read-settings.js');
  const { settings, sources } = await readSettings(
    { ...newHome(dirname(path)), config: path },
    { ephemeral: true },
  ).catch((error: unknown) => {
    const isPlaced = ({ message, detail }: KeyspanError): boolean =>
      message.startsWith(path) || detail?.kind === 'invalid-variable';
    if (isKeyspanError(error) && !isPlaced(error)) {
      rewordError(error, (message) => line`${path}: ${message}`);
    }
    throw error;
  });
  const isInFile = ([name]: [string, unknown]): boolean =>
    sources[name as keyof typeof sources] === 'file';
  return Object.fromEntries(Object.entries(settings).filter(isInFile));
}

/** A file for the daemon's `--settings`: those of the home, overridden by the project's. */
export async function writeSettings(home: Home, project: object): Promise<DaemonFile> {
  const { readSettingsFile } = await import('../settings/read-settings.js');
  const settings = { ...(await readSettingsFile(home.config)), ...project };
  const file = new DaemonFile(PROJECT_FILE);
  writeFileSync(file.path, JSON.stringify(settings), { mode: 0o600 });
  return file;
}

/** `up` serves more than one project, so its settings do not depend on the current folder. */
export function warnOfProjectFiles({ root, config }: Home): void {
  const names = [existsSync(PROJECT_FILE) && PROJECT_FILE, ...listStrayFiles(root)];
  for (const name of names) {
    if (name) note(line`Warning: ./${name} is not read. The settings of up are in ${config}.`);
  }
}
