import { resolve } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { readTimeoutFactor, TIMEOUT_FACTOR_RULE } from '../core/limits/timeouts.js';
import { packageFile } from '../core/package-file.js';
import { expandTilde, type Home } from '../core/home-paths.js';
import { FileError, readInputBytes } from '../core/text/input-file.js';
import { decodeText, InputError } from '../core/text/input-text.js';
import { findSimilarName } from '../core/text/similar-name.js';
import { accept, SchemaError } from '../protocol/schema.js';
import { FLAGS } from './flags.js';
import { ALL_SETTINGS, type SettingName, type Settings } from './settings.js';
import type { Setting } from './setting.js';
import { readSettingVariables, type SettingValues } from './variables.js';

/** Where a value came from. */
export type Source = 'flag' | 'variable' | 'file' | 'default';
export type Sources = Partial<Record<SettingName, Source>>;

/**
 * Reads all settings. Flags and environment variables override the home's `keyspan.yaml`, which
 * overrides the defaults. Paths are resolved against the home.
 * @throws KeyspanError KeyspanConfig with a message that names the setting
 */
export async function readSettings(
  home: Home,
  flags: SettingValues,
): Promise<{ settings: Settings; sources: Sources }> {
  if (readTimeoutFactor() === undefined) throw invalid(`${TIMEOUT_FACTOR_RULE}.`);
  const file = await readFileSettings(home);
  const variables = readSettingVariables(flags);
  const settings: SettingValues = {};
  const sources: Sources = {};
  for (const setting of ALL_SETTINGS) {
    const { name } = setting;
    const candidates = [
      ['flag', flags[name]],
      ['variable', variables[name]],
      ['file', file[name]],
      ['default', setting.default],
    ] as const;
    const [source, value] = candidates.find(([, given]) => given !== undefined) ?? [];
    if (source === undefined) continue;
    settings[name] = source === 'file' ? value : parseValue(name, setting, value, home);
    sources[name] = source;
  }
  for (const { name, pairedWith } of ALL_SETTINGS) {
    if (pairedWith === undefined || name in settings === pairedWith in settings) continue;
    throw invalid(`The settings ${name} and ${pairedWith} are only valid together.`);
  }
  if (settings.requireWaits === true && settings.timeScale !== 0) {
    throw invalid(
      'The settings requireWaits and timeScale cannot be combined. ' +
        'To use --require-waits, remove the time scale or give --time-scale 0.',
    );
  }
  return { settings: settings as Settings, sources };
}

/**
 * Reads only the settings of the home's file.
 * @throws KeyspanError KeyspanConfig with a message that names the setting
 */
export async function readFileSettings(home: Home): Promise<SettingValues> {
  const file: SettingValues = await readSettingsFile(home.config);
  const unknown = Object.keys(file).filter(
    (key) => !ALL_SETTINGS.some(({ name, flagOnly }) => name === key && !flagOnly),
  );
  if (unknown.length > 0) throw invalid(unknown.map(describeUnknown).join(' '));
  const settings: SettingValues = {};
  for (const setting of ALL_SETTINGS.filter(({ name }) => name in file)) {
    settings[setting.name] = parseValue(setting.name, setting, file[setting.name], home);
  }
  return settings;
}

const invalid = (message: string, cause?: unknown): KeyspanError =>
  new KeyspanError('KeyspanConfig', message, { cause });

/** People also write a setting as its flag or its variable is spelled. */
function describeUnknown(key: string): string {
  const bySpelling = new Map<string, Setting & { readonly name: string }>([
    ...ALL_SETTINGS.map((setting) => [setting.name, setting] as const),
    ...FLAGS.map((setting) => [setting.long, setting] as const),
  ]);
  const spelled = key.replace(/^(?:KEYSPAN|AWS)_/i, '');
  const similar =
    findSimilarName(spelled, [...bySpelling.keys()]) ??
    findSimilarName(
      spelled,
      ALL_SETTINGS.map(({ name }) => name),
    );
  const meant = bySpelling.get(similar ?? '');
  const unknown = `Unknown setting ${key}.`;
  if (/^tokens?$/.test(key)) return `${unknown} Use --token, or list tokens in a seed.`;
  if (/^(?:keys|accounts|buckets)$/.test(key)) {
    return `${unknown} It belongs in a seed, which is a file of its own: add "seed: FILE".`;
  }
  if (!meant)
    return `${unknown} ${packageFile('docs/reference/configuration.md')} lists the settings.`;
  if (!meant.flagOnly) return `${unknown} Did you mean ${meant.name}?`;
  return `${unknown} ${meant.flag} applies to one start, so give it on the command line.`;
}

function parseValue(name: string, setting: Setting, value: unknown, home: Home): unknown {
  const { type } = setting;
  try {
    const parsed = type.schema(value);
    return type.kind === 'path' ? resolve(home.root, expandTilde(parsed as string)) : parsed;
  } catch (error) {
    if (!(error instanceof SchemaError)) throw error;
    const problem = `The setting ${error.within(name).message.replace(/(?<!\?)$/, '.')}`;
    throw invalid(needsQuotes(setting, value) ? `${problem} ${ADD_QUOTES}` : problem);
  }
}

const ADD_QUOTES = 'YAML does not read this value as text, so add quotes around it.';

/** YAML reads `0123` as a number, and `true` as a Boolean. */
function needsQuotes({ type: { schema }, secret }: Setting, value: unknown): boolean {
  // a secret may begin with any sign, and YAML gives many of those a meaning
  if (secret && (typeof value !== 'string' || value === '')) return true;
  const quote = (item: unknown): unknown =>
    typeof item === 'number' || typeof item === 'boolean' ? String(item) : item;
  return accept(schema, Array.isArray(value) ? value.map(quote) : quote(value)) !== undefined;
}

/** @returns the names of the secret settings that a settings file has */
export async function listSecretsInFile(path: string): Promise<string[]> {
  const file = await readSettingsFile(path);
  return ALL_SETTINGS.filter(({ name, secret }) => secret && name in file).map(({ name }) => name);
}

/** The YAML parser is only loaded if the file exists. */
export async function readSettingsFile(path: string): Promise<object> {
  let value: unknown;
  try {
    const text = decodeText(readInputBytes(path, LIMITS.settings_file_max_bytes));
    const { findNoBreakSpace, parseInputYaml } = await import('../core/text/input-yaml.js');
    value = await parseInputYaml(text);
    // no setting is free text, so such a space is always a mistake
    const space = findNoBreakSpace(text);
    if (space) throw new InputError(space);
  } catch (cause) {
    if (cause instanceof FileError && cause.code === 'ENOENT') return {};
    const why = cause instanceof FileError ? cause.reason : (cause as Error).message;
    throw invalid(`${path} cannot be read: ${why}`, cause);
  }
  if (value === null || value === undefined) return {};
  if (typeof value === 'object' && !Array.isArray(value)) return value;
  throw invalid(`${path} must contain settings as NAME: VALUE.`);
}
