// How a home follows its seed (src/operator/seeds/DESIGN.md). Everything here is pure.
import { createHash } from 'node:crypto';
import { KeyspanError } from '../core/errors.js';
import { parseInputJson } from '../core/text/input-json.js';
import { list, object, text, tuple, type Infer } from './schema.js';

/**
 * The values of one entry, by name. A name is a field of the seed, such as `policy`, or one element
 * of a field, such as `tags.team`. A field that the file omits is absent, and so has its default.
 */
export type SeedValues = ReadonlyMap<string, string>;

const NAMES_MAX = 4_096;
const word = text({ min: 0, max: 4_096 });

/** It is stored in the entry's own record, so names and digests must never change. */
export const seedMemorySchema = object({
  /** what a seed last gave, sorted by name */
  given: list(tuple(word, word), { max: NAMES_MAX }),
  /** the names that have differed from the file ever since the first record was made, sorted */
  undecided: list(word, { max: NAMES_MAX }),
});
export type SeedMemory = Infer<typeof seedMemorySchema>;

/** The memory of an entry to which no seed has given anything. */
export const NEVER_SEEDED: SeedMemory = { given: [], undecided: [] };

/** What a seed's field `unrecorded` can decide about the undecided values. */
export const UNRECORDED_CHOICES = ['overwrite', 'keep'] as const;
export type UnrecordedChoice = (typeof UNRECORDED_CHOICES)[number];

export interface SeedChange {
  readonly name: string;
  readonly field: string;
  /** empty unless the field is a collection */
  readonly element: string;
  readonly step: 'set' | 'withdraw';
}

/** What a seed has to tell about one existing entry. Each list has names of values. */
export interface SeedReport {
  /** for example `user/alice` */
  readonly entry: string;
  readonly changed?: readonly string[];
  readonly undecided?: readonly string[];
  /** gone from the file, but a seed cannot withdraw them */
  readonly kept?: readonly string[];
  /** access keys that an override does not list, but that running programs may have */
  readonly spared?: readonly string[];
  /** changed in the file, but the key is pending deletion */
  readonly postponed?: readonly string[];
  /** the policies that it has replaced or removed, such as `the trust policy of role/app` */
  readonly replacedPolicies?: readonly string[];
  /** the tags and aliases that it has replaced or removed, which a policy's condition may test */
  readonly replacedLabels?: readonly string[];
  /** for a key in any region: the entry without the region */
  readonly primaryEntry?: string;
}

/**
 * What a seed is to its installation, if it is not the home's own.
 * - `layer`: it comes on top of other seeds, and leaves alone what it omits
 * - `override`: a test's layer, which sets all its values, whatever has happened to them since
 * - `outer`: that of a surrounding command, which the installation may have already
 */
export const SEED_MODES = ['layer', 'override', 'outer'] as const;
export type SeedMode = (typeof SEED_MODES)[number];

export const isLayerMode = (mode: SeedMode | undefined): boolean =>
  mode === 'layer' || mode === 'override';

/** A default that the file writes out. A home agrees with it as it does with an absent value. */
export const DEFAULT = '\0';

const agree = (a: string | undefined, b: string | undefined): boolean =>
  (a ?? DEFAULT) === (b ?? DEFAULT);

type Versions<T> = Readonly<Record<'last' | 'wanted' | 'current', T>>;

/** The rule for one value: what a seed last gave, what the file has, and what the home has. */
export function chooseStep({
  last,
  wanted,
  current,
}: Versions<string | undefined>): SeedChange['step'] | undefined {
  if (wanted === last || agree(wanted, current)) return undefined;
  if (wanted !== undefined) return 'set';
  return current === last ? 'withdraw' : undefined;
}

export interface Comparison {
  readonly memory: SeedMemory;
  readonly wanted: SeedValues;
  readonly current: SeedValues;
  readonly unrecorded: UnrecordedChoice | undefined;
  /** present for a layer: the collections that it writes out. It withdraws only from these */
  readonly layerLists?: readonly string[] | undefined;
  /** whether a value that was changed through the API follows the file too */
  readonly isOverride?: boolean | undefined;
}

/** Whether a layer is silent about a value, which then stays as it is, in the memory too. */
const isOmitted = ({ wanted, layerLists }: Comparison, name: string): boolean =>
  layerLists !== undefined && !wanted.has(name) && !layerLists.includes(splitName(name).field);

export interface Following {
  /** the withdrawals come first */
  readonly changes: readonly SeedChange[];
  readonly undecided: readonly string[];
}

/** Applies the rule to each value of an entry. */
export function followSeed(comparison: Comparison): Following {
  const { memory, wanted, current, unrecorded, isOverride } = comparison;
  const given = new Map(memory.given);
  const changes: SeedChange[] = [];
  const undecided: string[] = [];
  for (const name of new Set([...wanted.keys(), ...given.keys(), ...memory.undecided])) {
    if (isOmitted(comparison, name)) continue;
    const values = { last: given.get(name), wanted: wanted.get(name), current: current.get(name) };
    const isOpen = memory.undecided.includes(name) && !agree(values.wanted, values.current);
    const isOfSeeds = wanted.has(name) || given.has(name);
    const isOverwritten = (isOverride && isOfSeeds) || (isOpen && unrecorded === 'overwrite');
    const step = chooseStep(isOverwritten ? { ...values, last: values.current } : values);
    if (step) changes.push({ name, ...splitName(name), step });
    else if (isOpen && unrecorded === undefined) undecided.push(name);
  }
  const { withdraw = [], set = [] } = Object.groupBy(changes, ({ step }) => step);
  return { changes: [...withdraw, ...set], undecided };
}

/** The changes that take away a value which a seed gave, and which the home still has. */
function listReplaced({ memory, current }: Comparison, { changes }: Following): SeedChange[] {
  const given = new Map(memory.given);
  return changes.filter(({ name }) => given.has(name) && agree(given.get(name), current.get(name)));
}

export const replacesPolicy = (comparison: Comparison, following: Following): boolean =>
  listReplaced(comparison, following).some(({ name }) => name === 'policy');

export const listReplacedLabels = (comparison: Comparison, following: Following): string[] =>
  listReplaced(comparison, following)
    .filter(({ field }) => field === 'tags' || field === 'aliases')
    .map(({ name }) => name);

export function splitName(name: string): Pick<SeedChange, 'field' | 'element'> {
  const [field = '', ...rest] = name.split('.');
  return { field, element: rest.join('.') };
}

/**
 * The memory to commit together with the changes.
 * @param deferred the changes that are left for a later commit
 */
export function rememberFollowed(
  comparison: Comparison,
  { undecided }: Pick<Following, 'undecided'>,
  deferred: readonly SeedChange[] = [],
): SeedMemory {
  const { memory, wanted } = comparison;
  const stays = (name: string): boolean =>
    isOmitted(comparison, name) || deferred.some((change) => change.name === name);
  const given = [
    ...[...wanted].filter(([name]) => !stays(name)),
    ...memory.given.filter(([name]) => stays(name)),
  ];
  return toMemory(given, [...undecided, ...memory.undecided.filter(stays)]);
}

/** The first memory of an entry that exists already. Nobody can tell who caused a difference. */
export function rememberUnrecorded(wanted: SeedValues, current: SeedValues): SeedMemory {
  const names = [...new Set([...wanted.keys(), ...current.keys()])];
  return toMemory(
    wanted,
    names.filter((name) => !agree(wanted.get(name), current.get(name))),
  );
}

/** Replaces what a seed is known to have given for one name. */
export function rememberValue(
  { given, undecided }: SeedMemory,
  name: string,
  value: string | undefined,
): SeedMemory {
  return toMemory(
    toValues([...given.filter(([other]) => other !== name), [name, value]]),
    undecided.filter((other) => other !== name),
  );
}

export const toMemory = (
  given: Iterable<[string, string]>,
  undecided: readonly string[] = [],
): SeedMemory => ({ given: [...given].sort(byName), undecided: undecided.toSorted() });

const byName = ([a]: [string, unknown], [b]: [string, unknown]): number => (a < b ? -1 : 1);

export type NamedValue = readonly [name: string, value: string | undefined];

export const toValues = (pairs: readonly NamedValue[]): SeedValues =>
  new Map(pairs.filter((pair): pair is [string, string] => pair[1] !== undefined));

/** The value of a flag that is set, or of an element that has nothing but its name. */
export const PRESENT = '';
export const presentIf = (isPresent: boolean): string | undefined =>
  isPresent ? PRESENT : undefined;

type Tags = readonly { readonly key: string; readonly value: string }[];

export const listTagValues = (tags: Tags): NamedValue[] =>
  tags.map(({ key, value }) => [`tags.${key}`, value]);

/** Gives one tag the value that the file has, or removes it. */
export const changeTag = (tags: Tags, key: string, wanted: Tags): Tags => [
  ...tags.filter((tag) => tag.key !== key),
  ...wanted.filter((tag) => tag.key === key),
];

/** For a long value. It does not protect a secret, which could be guessed. */
export const digestValue = (value: string): string =>
  createHash('sha256').update(value).digest('hex');

/** The layout of the JSON and the order of its fields make no difference. */
export const digestPolicy = (policy: string): string =>
  digestValue(JSON.stringify(parseInputJson(policy), sortFields));

function sortFields(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).toSorted(byName));
}

/** The error for a field whose change cannot take effect. */
export const cannotFollow = (field: string, reason: string): KeyspanError =>
  new KeyspanError('KeyspanConfig', `${reason} The field ${field} cannot follow the seed.`);
