// Finds out what a seed will do to its keys, and what it cannot do, without changing anything.
import { isDeepStrictEqual } from 'node:util';
import { aliasArn } from '../../../core/arn.js';
import type { Call } from '../../../core/call.js';
import { LIMITS } from '../../../core/limits.js';
import {
  followSeed,
  listReplacedLabels,
  rememberFollowed,
  replacesPolicy,
  type SeedChange,
  type SeedReport,
} from '../../../protocol/seed-rule.js';
import type { StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import { findSeeded, requireFreeAliases, type KeySeed } from './key-seed.js';
import { buildKeyChange, tooMany } from './seed-changes.js';
import { checkNewKey } from './seed-creation.js';
import { isLeftAlone, listNewAliases, requestCreation, type AliasMove } from './seed-requests.js';
import { compareWithSeed, nameAlias } from './seed-values.js';

export interface KeyPlan {
  readonly seed: KeySeed;
  /** whether the key needs no commit */
  readonly isSettled: boolean;
  /** whether it, or the primary key of a new replica, is pending deletion */
  readonly isLeftAlone?: true;
  readonly report?: SeedReport;
  readonly newAliases: readonly string[];
  readonly withdrawnAliases: readonly string[];
}

/** The fields from which a seed never takes anything away. */
const LASTING = new Set(['material', 'materials', 'replicas']);

/**
 * Plans one key in one region. Whether its new aliases are free depends on the other keys' plans.
 * @throws KeyspanConfig; the errors of CreateKey, PutKeyPolicy and CreateGrant
 */
export function planKey(kms: KmsContext, seed: KeySeed, call: Call): KeyPlan {
  const key = findSeeded(kms, seed);
  if (key) return planChanges(kms, { seed, key }, call);
  if (isLeftAlone(kms, seed, key)) {
    const report = { entry: `key/${seed.id}`, postponed: [`replicas.${seed.region}`] };
    return {
      seed,
      isSettled: true,
      isLeftAlone: true,
      report,
      newAliases: [],
      withdrawnAliases: [],
    };
  }
  checkNewKey(seed);
  return { seed, isSettled: false, newAliases: seed.aliases, withdrawnAliases: [] };
}

function planChanges(
  kms: KmsContext,
  { seed, key }: { readonly seed: KeySeed; readonly key: StoredKey },
  call: Call,
): KeyPlan {
  const comparison = compareWithSeed(kms, key, seed);
  const following = followSeed(comparison);
  const { changes, undecided } = following;
  const entry = nameEntry(seed);
  const withdrawn = changes.filter(({ step }) => step === 'withdraw');
  const withdrawnAliases = withdrawn.flatMap(({ field, element }) =>
    field === 'aliases' ? element : [],
  );
  if (isLeftAlone(kms, seed, key)) {
    // its state hides whether it was disabled, so `undecided` is not reliable
    const state = seed.isOverride && seed.isEnabled ? ['enabled'] : [];
    const report = { entry, postponed: [...listNames(changes), ...state] };
    return { seed, isSettled: true, isLeftAlone: true, report, newAliases: [], withdrawnAliases };
  }
  const newAliases = listNewAliases(changes);
  const memory = rememberFollowed(comparison, following);
  if (changes.length === 0 && isDeepStrictEqual(memory, key.seeded)) {
    return { seed, isSettled: true, report: { entry, undecided }, newAliases, withdrawnAliases };
  }
  const max = LIMITS.kms_aliases_per_key_max;
  const aliases = kms.records.findAliases(key).length + newAliases.length - withdrawnAliases.length;
  if (aliases > max) throw tooMany(key, 'aliases', max);
  const request = requestCreation(seed, call);
  const { names } = buildKeyChange({ kms, request, seed, key, comparison }, changes, memory);
  const kept = listNames(withdrawn.filter(({ field }) => LASTING.has(field)));
  const replacedPolicies = replacesPolicy(comparison, following)
    ? [namePolicy(kms, key, seed)]
    : [];
  const report = {
    entry,
    primaryEntry: `key/${seed.id}`,
    changed: names,
    undecided,
    kept,
    replacedPolicies,
    replacedLabels: listReplacedLabels(comparison, following),
  };
  return { seed, isSettled: false, report, newAliases, withdrawnAliases };
}

/** The key, as a seed's report names it. */
export const nameEntry = ({ id, region, primaryRegion }: KeySeed): string =>
  primaryRegion ? `key/${id} in ${region}` : `key/${id}`;

/** A baseline has this name, so it prefers an alias, which is the same in each run. */
function namePolicy({ records }: KmsContext, key: StoredKey, seed: KeySeed): string {
  const name = seed.aliases[0] ?? records.findAliases(key)[0]?.name ?? `key/${key.id}`;
  return `the key policy of ${name}${seed.primaryRegion ? ` in ${seed.region}` : ''}`;
}

const listNames = (changes: readonly SeedChange[]): string[] => changes.map(({ name }) => name);

/** The aliases that a seed withdraws, which its other keys may take. An override takes any. */
export class FreedAliases {
  readonly #kms: KmsContext;
  readonly #givers = new Map<string, KeySeed>();

  constructor(kms: KmsContext, plans: readonly KeyPlan[]) {
    this.#kms = kms;
    for (const { seed, withdrawnAliases } of plans) {
      for (const name of withdrawnAliases) this.#givers.set(toArn(seed, name), seed);
    }
  }

  /** @throws KeyspanConfig if another key keeps one of the plan's new aliases */
  findMoves(plan: KeyPlan): AliasMove[] {
    const { seed: to, newAliases } = plan;
    if (plan.isLeftAlone) return [];
    return to.aliases.flatMap((name) => {
      const from = this.#givers.get(toArn(to, name));
      // even if it is not new: after an override has taken an alias, both keys remember it
      if (from) return { name, from, to };
      return newAliases.includes(name) ? this.#planTaking(name, to) : [];
    });
  }

  #planTaking(name: string, to: KeySeed): AliasMove[] {
    const { records } = this.#kms;
    const alias = records.alias(to.account, to.region, name);
    if (!alias || !to.isOverride) {
      requireFreeAliases(this.#kms, to, [name]);
      return [];
    }
    const given = new Map(records.key(to.account, to.region, alias.target)?.seeded?.given);
    const replacedLabels = given.has(nameAlias(name)) ? [nameAlias(name)] : [];
    return [
      { name, to, report: { entry: nameEntry({ ...to, id: alias.target }), replacedLabels } },
    ];
  }
}

const toArn = ({ region, account }: KeySeed, name: string): string =>
  aliasArn(region, account, name);

/** The seed to apply before the moves, in which the aliases are still where they were. */
export function leaveMovedAliases(seed: KeySeed, moves: readonly AliasMove[]): KeySeed {
  const given = moves.filter(({ from }) => from === seed).map(({ name }) => name);
  const taken = moves.filter(({ to }) => to === seed).map(({ name }) => name);
  return { ...seed, aliases: [...seed.aliases.filter((name) => !taken.includes(name)), ...given] };
}
