// The settings that environment variables give.
import { spawnSync } from 'node:child_process';
import { statSync, type Stats } from 'node:fs';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { isRegion } from '../core/arn.js';
import { isKeyspanError, KeyspanError, rewordError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { readVariable } from '../core/processes/environment.js';
import { expandTilde } from '../core/home-paths.js';
import { isOwnModule } from '../core/pkcs11-libraries/watched-library.js';
import { line } from '../core/text/printable-text.js';
import { findSimilarName } from '../core/text/similar-name.js';
import { SchemaError } from '../protocol/schema.js';
import { port } from './setting-types.js';
import { ALL_SETTINGS, type SettingName } from './settings.js';
import type { Setting } from './setting.js';

export type SettingValues = Partial<Record<SettingName, unknown>>;

type Objection = (value: string, flags: SettingValues) => string | false;
const findFile = (path: string): Stats | undefined => tryOr(() => statSync(path), undefined);
const needsFile: Objection = (path) => (findFile(path)?.isDirectory() ?? true) && 'names no file';
const needsPersistence: Objection = (_, { ephemeral }) =>
  ephemeral === true && 'does not apply to a temporary installation';
/** getent's exit code for a name that it does not know */
const NO_SUCH_KEY = 2;

/** Why a value of the right type cannot be used even so. */
const OBJECTIONS: Partial<Record<SettingName, Objection>> = {
  seed: needsFile,
  xksCertificate: needsFile,
  xksPrivateKey: needsFile,
  keyStoreCa: needsFile,
  keyStoreCertificate: needsFile,
  keyStorePrivateKey: needsFile,
  reports: (path) => findFile(path)?.isDirectory() === false && 'names no folder',
  module: (path) => isOwnModule(path) && "names Keyspan's own module, which needs no watching",
  bind: (host) => isIP(host) === 0 && !/^[\w.-]+$/.test(host) && 'must be a name or an address',
  pkcs11Group: (name) =>
    !/^\d+$/.test(name) &&
    spawnSync('getent', ['group', name]).status === NO_SUCH_KEY &&
    'names no group',
  store: needsPersistence,
  advertise: needsPersistence,
  shared: needsPersistence,
  zone: needsPersistence,
  machine: needsPersistence,
};

/**
 * Reads the variables that no flag overrides.
 * @throws KeyspanError KeyspanConfig with a message that names the variable
 */
export function readSettingVariables(flags: SettingValues): SettingValues {
  const values: SettingValues = {};
  const open = ALL_SETTINGS.filter(({ name }) => flags[name] === undefined);
  for (const setting of open) {
    const value = readSettingVariable(setting);
    if (value !== undefined) values[setting.name] = value;
  }
  for (const { name, variable } of open.filter((setting) => setting.name in values)) {
    const problem = OBJECTIONS[name]?.(String(values[name]), flags);
    if (problem) throw new KeyspanError('KeyspanConfig', `The variable ${variable} ${problem}.`);
  }
  const region = 'zone' in values && !flags.region && findRegion(readVariable(ZONE));
  return { ...(region && { region }), ...values };
}

const ZONE = ALL_SETTINGS.find(({ name }) => name === 'zone')?.variable ?? '';
/** As with `--zone`, a zone's full name also gives the region. */
const findRegion = (zone = ''): string | false => isRegion(zone.slice(0, -1)) && zone.slice(0, -1);

/**
 * A list is separated by commas, a map is JSON, and a path is relative to the current folder.
 * @returns undefined if the setting's variable is not set
 * @throws KeyspanError KeyspanConfig with a message that names the variable
 */
export function readSettingVariable({ variable = '', type }: Setting): unknown {
  const text = readVariable(variable);
  // Kubernetes and `docker run --link` set NAME_PORT for each service, such as one named keyspan
  if (text === undefined || (type === port && text.startsWith('tcp://'))) return undefined;
  if (type.kind === 'path') return resolve(expandTilde(text));
  try {
    if (variable === ZONE && findRegion(text)) return type.schema(text.at(-1));
    if (type.kind === 'list') return type.schema(text.split(',').map((item) => item.trim()));
    if (type.kind === 'switch') return type.schema(SWITCHES[text.toLowerCase()] ?? text);
    const isMap = type.kind === 'map';
    return type.schema(isMap ? tryOr(() => JSON.parse(text) as unknown, text) : text);
  } catch (error) {
    if (isKeyspanError(error))
      rewordError(error, (message) => `The variable ${variable} is invalid. ${message}`);
    if (!(error instanceof SchemaError)) throw error;
    const problem = error.within(variable).message.replace(/(?<!\?)$/, '.');
    throw new KeyspanError('KeyspanConfig', `The variable ${problem}`);
  }
}

const SWITCHES: Readonly<Record<string, boolean>> = { 1: true, true: true, 0: false, false: false };

/** The variables that name files, for a daemon, which runs in another folder. */
export const resolvePathVariables = (): Record<string, string> =>
  Object.fromEntries(
    ALL_SETTINGS.flatMap((setting) => {
      const path = setting.type.kind === 'path' && readSettingVariable(setting);
      return typeof path === 'string' ? [[setting.variable ?? '', path]] : [];
    }),
  );

/** These are read elsewhere, and resemble the variable of a setting. */
const LOOKALIKES = ['KEYSPAN_PKCS11_SOCKET'];

/** A typo in the variable of `enforce`, for example, would let tests pass without a word. */
export function warnOfMisspelledVariables(): string[] {
  const known = ALL_SETTINGS.flatMap(({ variable }) => variable ?? []);
  return Object.keys(process.env)
    .filter((name) => /^KEYSPAN_.{5}/.test(name) && ![...known, ...LOOKALIKES].includes(name))
    .flatMap((name) => {
      const meant = findSimilarName(name, known);
      return meant ? line`Warning: ${name} is not read. Did you mean ${meant}?` : [];
    });
}
