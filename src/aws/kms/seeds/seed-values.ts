// Describes a seed's key and a stored key in the terms of src/protocol/seed-rule.ts.
import type { MaterialId } from '../../../core/ids.js';
import {
  DEFAULT,
  digestPolicy,
  digestValue,
  listTagValues,
  PRESENT,
  presentIf,
  rememberUnrecorded,
  rememberValue,
  splitName,
  toValues,
  type Comparison,
  type NamedValue,
  type SeedMemory,
  type SeedValues,
} from '../../../protocol/seed-rule.js';
import { defaultPolicy } from '../actions/policies.js';
import { requestTags } from '../actions/tags.js';
import type { GrantTerms } from '../records/grant-records.js';
import type { StoredKey, Tag } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { listMaterialIds, otherMaterial, type KeySeed } from './key-seed.js';
import { hasNamesake, listSeededGrants, nameGrant } from './seed-grants.js';

/** What a seed and a stored key have in common. */
interface Settings {
  readonly description: string | undefined;
  readonly policy: string | undefined;
  readonly isEnabled: boolean | undefined;
  readonly rotationDays: number | undefined;
  readonly tags: readonly Tag[];
  readonly aliases: readonly string[];
  readonly grants: readonly GrantTerms[];
}

export const nameAlias = (alias: string): string => `aliases.${alias}`;

const toPolicyValue = (account: string, digest: string): string =>
  digest === digestPolicy(defaultPolicy(account)) ? DEFAULT : digest;

function listSettings({ account, primaryRegion }: KeySeed, settings: Settings): NamedValue[] {
  const { description, policy, isEnabled, rotationDays, tags, aliases, grants } = settings;
  return [
    ['description', description === '' ? DEFAULT : description && digestValue(description)],
    ['policy', policy && toPolicyValue(account, digestPolicy(policy))],
    ['enabled', isEnabled ? DEFAULT : presentIf(isEnabled === false)],
    // all regions share the rotation, so only the primary key's seed has it
    ['rotation', primaryRegion === undefined ? rotationDays?.toString() : undefined],
    ...listTagValues(tags),
    ...aliases.map((alias): NamedValue => [nameAlias(alias), PRESENT]),
    ...grants.map((terms): NamedValue => [`grants.${nameGrant(terms)}`, PRESENT]),
  ];
}

/**
 * The fields that a key's record cannot be compared with, because rotations and changes of the
 * primary region move on from them. The key counts as having what a seed last gave. Only an
 * override looks at its current material.
 */
const HISTORY = new Set(['NextKeyRotation', 'region', 'replicas', 'material', 'materials']);

function listHistory(seed: KeySeed, materials: readonly MaterialId[]): NamedValue[] {
  if (seed.primaryRegion !== undefined) return [];
  return [
    ['NextKeyRotation', seed.nextRotation?.toString()],
    ['region', presentIf(seed.params.MultiRegion === true)],
    ...(seed.replicaRegions ?? []).map((region): NamedValue => [`replicas.${region}`, PRESENT]),
    ['material', materials.at(-1)],
    ...materials.slice(0, -1).map((id): NamedValue => [`materials.${id}`, PRESENT]),
  ];
}

export function listWanted(seed: KeySeed, materials: readonly MaterialId[]): SeedValues {
  const { Description: description, Policy: policy, Tags } = seed.params;
  const { isEnabled, rotationDays, aliases, grants } = seed;
  const tags = requestTags(Tags);
  const settings = { description, policy, isEnabled, rotationDays, tags, aliases, grants };
  return toValues([...listSettings(seed, settings), ...listHistory(seed, materials)]);
}

function listCurrent(
  kms: KmsContext,
  seed: KeySeed,
  { key, last }: { readonly key: StoredKey; readonly last: Iterable<NamedValue> },
): SeedValues {
  // without these, an override would try to create them again in each commit
  const namesakes = seed.isOverride
    ? seed.grants.filter((terms) => hasNamesake(kms, key, terms))
    : [];
  const settings = listSettings(seed, {
    description: key.description,
    // most keys have this one, which then needs no digest
    policy: key.policy === defaultPolicy(key.account) ? undefined : key.policy,
    isEnabled: key.state !== 'Disabled',
    rotationDays: key.rotation?.periodDays,
    tags: key.tags,
    aliases: seed.hasSeparateAliases ? [] : kms.records.findAliases(key).map(({ name }) => name),
    grants: [...listSeededGrants(kms, key), ...namesakes],
  });
  if (seed.primaryRegion !== undefined) return toValues(settings);
  const history = [...last].filter(([name]) => isHistory(name));
  const material: NamedValue[] = seed.isOverride ? [['material', key.currentMaterial]] : [];
  return toValues([...settings, ...history, ...material]);
}

const isHistory = (name: string): boolean => HISTORY.has(splitName(name).field);

/** @throws KeyspanConfig if the key lacks one of the seed's materials */
export function compareWithSeed(kms: KmsContext, key: StoredKey, seed: KeySeed): Comparison {
  const materials = listMaterialIds(seed);
  const lacking = materials.findLast((id) => !kms.records.material(key, id));
  if (lacking) throw otherMaterial(seed, lacking === materials.at(-1) ? 'material' : 'materials');
  const wanted = listWanted(seed, materials);
  const current = listCurrent(kms, seed, { key, last: key.seeded?.given ?? wanted });
  const memory = key.seeded ?? migrateMemory(key, wanted, current);
  const { unrecorded, layerLists, isOverride } = seed;
  return { memory, wanted, current, unrecorded, layerLists, isOverride };
}

/** Versions 6 and 7 of a key's record remember the seed's policy, and nothing else. */
function migrateMemory(
  { account, seedPolicy }: StoredKey,
  wanted: SeedValues,
  current: SeedValues,
): SeedMemory {
  const memory = rememberUnrecorded(wanted, current);
  if (seedPolicy === 'none') return rememberValue(memory, 'policy', undefined);
  // they kept a policy that had left the file, so its absence need not be a change
  if (seedPolicy === undefined || !wanted.has('policy')) return memory;
  return rememberValue(memory, 'policy', toPolicyValue(account, seedPolicy));
}
