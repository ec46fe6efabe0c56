// Finds the places in a parsed seed that name a policy file.
import { resolve } from 'node:path';
import { expandTilde } from '../core/home-paths.js';
import { SchemaError } from './schema.js';

/** The fields that hold policies. `*` stands for each entry of a list or a map. */
const PLACES = [
  'accounts.*.policies.*.policy',
  'accounts.*.groups.*.policies.*',
  'accounts.*.users.*.policies.*',
  'accounts.*.roles.*.policies.*',
  'accounts.*.roles.*.trust',
  'keys.*.policy',
  'buckets.*.policy',
];

type Replace = (path: string) => unknown;

/**
 * @param folder where relative paths start
 * @param replace gets each absolute path; its SchemaError is given the field's location
 */
export function replacePolicyPaths(seed: unknown, folder: string, replace: Replace): void {
  const replaceGiven: Replace = (given) =>
    replace(resolve(folder, expandTilde(given.replace(/^file:\/\//, ''))));
  for (const place of PLACES) replaceAt(seed, place.split('.'), replaceGiven);
}

function replaceAt(parent: unknown, [wanted, ...rest]: readonly string[], replace: Replace): void {
  if (typeof parent !== 'object' || parent === null) return;
  for (const [name, value] of Object.entries(parent)) {
    if (wanted !== '*' && wanted !== name) continue;
    try {
      if (rest.length > 0) replaceAt(value, rest, replace);
      else if (isPath(value)) Reflect.set(parent, name, replace(value));
    } catch (error) {
      throw error instanceof SchemaError ? error.within(name) : error;
    }
  }
}

const isPath = (value: unknown): value is string =>
  typeof value === 'string' && /^[^{"\n]+$/.test(value);
