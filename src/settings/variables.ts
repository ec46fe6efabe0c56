// The settings that environment variables give.
import { resolve } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { tryOr } from '../core/fallback.js';
import { readVariable } from '../core/system/environment.js';
import { expandTilde } from '../core/system/home.js';
import { line } from '../core/text/printable-text.js';
import { findSimilarName } from '../core/text/similar-name.js';
import { SchemaError } from '../protocol/schema.js';
import { port } from './setting-types.js';
import { ALL_SETTINGS, type Setting } from './settings.js';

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
    if (type.kind === 'list') return type.schema(text.split(',').map((item) => item.trim()));
    if (type.kind === 'switch') return type.schema(SWITCHES[text.toLowerCase()] ?? text);
    const isMap = type.kind === 'map';
    return type.schema(isMap ? tryOr(() => JSON.parse(text) as unknown, text) : text);
  } catch (error) {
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
