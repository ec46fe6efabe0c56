// Finds the policy and the grants of a seeded key that must be bound to other principals.
import type { CommitPart } from '../../../core/commit.js';
import { digestPolicy } from '../../../protocol/seed-rule.js';
import { listPrincipals } from '../../../auth/policies/principal-ids.js';
import {
  nameRebinding,
  rebindPrincipals,
  type ListedPrincipals,
} from '../../../auth/policies/seed-binding.js';
import { changeKeyPart } from '../records/due-keys.js';
import { bindGrant } from '../records/grant-records.js';
import { isPendingDeletion, type StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import type { KeySeed } from './key-seed.js';
import { describeGrant, describePolicy, type SeedCall } from './seed-changes.js';
import { listGrantPrincipals, listSeededGrants, nameGrant } from './seed-grants.js';

export interface Rebinding {
  /** for the seed's report */
  readonly name: string;
  readonly part: CommitPart;
  readonly call: SeedCall;
}

export interface BoundSeed {
  readonly seed: KeySeed;
  readonly listed: ListedPrincipals;
}

/** Call this once the seed's users and roles exist. */
export function listRebindings(kms: KmsContext, bound: BoundSeed): Rebinding[] {
  const { account, region, id } = bound.seed;
  const key = kms.records.key(account, region, id);
  if (!key || isPendingDeletion(key)) return [];
  return [...rebindPolicy(kms, key, bound), ...rebindGrants(kms, key, bound)];
}

function rebindPolicy(kms: KmsContext, key: StoredKey, { seed, listed }: BoundSeed): Rebinding[] {
  const { Policy } = seed.params;
  if (Policy === undefined) return [];
  const binding = { names: listPrincipals(key.document), principalIds: key.principalIds };
  const principalIds = rebindPrincipals(kms.identities, listed, binding);
  if (!principalIds || digestPolicy(key.policy) !== digestPolicy(Policy)) return [];
  const part = changeKeyPart(key, { ...key, principalIds });
  return [{ name: nameRebinding('policy'), part, call: describePolicy(key, key.policy) }];
}

function rebindGrants(kms: KmsContext, key: StoredKey, { seed, listed }: BoundSeed): Rebinding[] {
  if (seed.grants.length === 0) return [];
  return listSeededGrants(kms, key).flatMap((grant) => {
    const binding = { names: listGrantPrincipals(grant), principalIds: grant.principalIds };
    const principalIds = rebindPrincipals(kms.identities, listed, binding);
    if (!principalIds) return [];
    const element = nameGrant(grant);
    if (!seed.grants.some((terms) => nameGrant(terms) === element)) return [];
    const name = nameRebinding(`grants.${element}`);
    return { name, part: bindGrant(grant, principalIds), call: describeGrant(key, grant) };
  });
}
