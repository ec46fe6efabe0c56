import { KeyspanError } from '../../core/errors.js';
import { findBaseFolder } from '../../core/text/copied-file.js';
import { FileError, readInputBytes } from '../../core/text/input-file.js';
import { decodeText, InputError } from '../../core/text/input-text.js';
import { LIMITS } from '../../core/limits.js';
import { strictObject } from '../../protocol/file-schemas.js';
import { tokenSpecs, type TokenSpec } from '../../protocol/keyspan/token-specs.js';
import { SchemaError, object, oneOf, optional, orElse } from '../../protocol/schema.js';
import {
  UNRECORDED_CHOICES,
  type SeedMode,
  type UnrecordedChoice,
} from '../../protocol/seed-rule.js';
import { findNoBreakSpace, parseInputYaml } from '../../core/text/input-yaml.js';
import { isLocalKmsSeed, readLocalKmsSeed, type SeededAlias, type Skip } from './local-kms-seed.js';
import { readAccounts, type SeededAccounts } from './account-schema.js';
import type { SeededBucket } from './bucket-schema.js';
import { readKeys, type SeededKey } from './key-schema.js';
import { loadPolicyFiles } from './policy-files.js';

/**
 * The contents of a seed file; docs/reference/seeds.md has the format. Errors name fields but
 * never quote values, which may be secret.
 */
export interface Seed {
  readonly accounts: SeededAccounts;
  readonly keys: readonly SeededKey[];
  readonly tokens?: readonly TokenSpec[];
  readonly buckets?: readonly SeededBucket[];
  /** decides the differences that a home cannot trace to a seed or to its user */
  readonly unrecorded?: UnrecordedChoice;
  readonly isOfLocalKms?: true;
  /** it comes from whoever applies the file, and is absent for the home's own seed */
  readonly mode?: SeedMode | undefined;
  /** those that do not come with their keys */
  readonly aliases?: readonly SeededAlias[];
  /** what was left out, if it was read leniently. It is then applied in the same way */
  readonly skipped?: readonly string[];
}

/** It is also allowed in a seed of local-kms. */
const OPTIONS = { unrecorded: optional(oneOf(...UNRECORDED_CHOICES)) };

const SECTIONS = {
  ...OPTIONS,
  accounts: orElse(readAccounts, readAccounts({})),
  keys: orElse(readKeys, []),
  tokens: optional(tokenSpecs),
};

/** S3's code is loaded only for a seed that has buckets. */
async function readSections(value: unknown): Promise<Seed> {
  const hasBuckets = Object.hasOwn(Object(value) as object, 'buckets');
  const buckets = hasBuckets ? (await import('./bucket-schema.js')).readBuckets : () => [];
  return strictObject({ ...SECTIONS, buckets: optional(buckets) })(value);
}

/**
 * Reads a seed file. The caller wipes the key material.
 * @throws KeyspanConfig with the location of the error
 */
export async function readSeed(path: string, skip?: Skip): Promise<Seed> {
  try {
    const content = decodeText(readInputBytes(path, LIMITS.seed_file_max_bytes));
    return await parseSeed(content, findBaseFolder(path), skip);
  } catch (cause) {
    const message = cause instanceof FileError ? cause.reason : (cause as Error).message;
    throw new KeyspanError('KeyspanConfig', `The seed ${path} cannot be used: ${message}`, {
      cause,
    });
  }
}

/** Gives the ARNs of a local-kms seed's keys an account that does not have twelve digits. */
export function withArnAccount(seed: Seed, arnAccount: string | undefined): Seed {
  if (arnAccount === undefined || !seed.isOfLocalKms) return seed;
  return { ...seed, keys: seed.keys.map((key) => ({ ...key, arnAccount })) };
}

/** Like local-kms, it leaves out what it cannot use, up to the whole file. */
export async function readSeedLeniently(path: string): Promise<Seed> {
  const skipped: string[] = [];
  const skip: Skip = ({ path: place, what }) => skipped.push(`${formatPath(place)}: ${what}`);
  const seed = await readSeed(path, skip).catch(({ cause }: Error): Seed => {
    skipped.push(`all of ${path}: ${(cause as Error).message}`);
    return { accounts: readAccounts({}), keys: [], isOfLocalKms: true };
  });
  return seed.isOfLocalKms ? { ...seed, skipped } : seed;
}

/**
 * @param folder where the relative paths of policy files start
 * @throws KeyspanConfig with the location of the error
 */
export async function parseSeed(content: string, folder = '.', skip?: Skip): Promise<Seed> {
  try {
    const value = (await parseInputYaml(content, { allowsDuplicates: !!skip })) ?? {};
    if (isLocalKmsSeed(value)) return await parseLocalKmsSeed(content, skip);
    loadPolicyFiles(value, folder);
    return await readSections(dropIgnoredSections(value));
  } catch (error) {
    if (error instanceof InputError) throw refused(error.message);
    if (!(error instanceof SchemaError)) throw error;
    const { path, what, kind } = error;
    const hint = kind === 'not-a-string' ? ': numbers, true and false need quotes' : '';
    const message = path.length === 0 ? `it ${what}` : `${formatPath(path)}: ${what}${hint}`;
    const space = findNoBreakSpace(content);
    throw refused(space ? `${message} (${space})` : message);
  }
}

async function parseLocalKmsSeed(content: string, skip?: Skip): Promise<Seed> {
  // the file is known to be valid if duplicates are allowed
  const noteDuplicates = (): void =>
    skip?.(new SchemaError('of fields with the same name, only the last counts', ['duplicates']));
  if (skip) await parseInputYaml(content).catch(noteDuplicates);
  const value = dropIgnoredSections(
    await parseInputYaml(content, { schema: 'failsafe', allowsDuplicates: !!skip }),
  );
  const { unrecorded, ...sections } = value as Record<string, unknown>;
  return {
    accounts: readAccounts({}),
    ...readLocalKmsSeed(sections, skip),
    ...object(OPTIONS)({ unrecorded }),
    isOfLocalKms: true,
  };
}

/** Removes empty sections, and fields that start with `x-`, which hold YAML anchors. */
function dropIgnoredSections(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  const fields = Object.entries(value);
  return Object.fromEntries(fields.filter(([name, one]) => one !== null && !name.startsWith('x-')));
}

const refused = (message: string): KeyspanError => new KeyspanError('KeyspanConfig', message);

const INDEX = /^\d{1,5}$/;
const NAME_MAX_CHARS = 64;

/** Formats a path, for example as `keys[2].material`. */
function formatPath(path: readonly string[]): string {
  return path
    .map((field, at) => {
      if (at > 0 && INDEX.test(field)) return `[${field}]`;
      const name = field.replaceAll(/[^\w:/@+=.-]/g, '?').slice(0, NAME_MAX_CHARS);
      return at === 0 ? name : `.${name}`;
    })
    .join('');
}
