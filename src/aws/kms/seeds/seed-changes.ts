// Turns the changes of a seed into one commit for an existing key.
import { assert } from '../../../core/assert.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { LIMITS } from '../../../core/limits.js';
import type { KmsAction } from '../../../protocol/aws/kms.js';
import {
  cannotFollow,
  changeTag,
  type Comparison,
  type SeedChange,
  type SeedMemory,
} from '../../../protocol/seed-rule.js';
import { putAlias, removeAlias } from '../actions/aliases.js';
import { findNamesakes, rewindOfNewGrant } from '../actions/grants.js';
import { checkPolicy, defaultPolicy } from '../actions/policies.js';
import { requestTags } from '../actions/tags.js';
import { requireGrantable } from '../grants/grant-terms.js';
import { relatedKeys } from '../keys/related-keys.js';
import { changeKeyPart } from '../records/due-keys.js';
import { addGrant, addSuccessor, removeGrant, type GrantRecord } from '../records/grant-records.js';
import { isReplica, simulatedSeconds, type KeyRecord, type StoredKey } from '../records/records.js';
import type { KmsContext, KmsRequest, KmsResponse } from '../requests/request.js';
import { listMaterialIds, otherMaterial, scheduleRotation, type KeySeed } from './key-seed.js';
import {
  buildGrant,
  hasNamesake,
  laterGrantId,
  listSeededGrants,
  nameGrant,
} from './seed-grants.js';

/** The request that would have had the same effect, for the audit log. */
export interface SeedCall {
  readonly action: KmsAction;
  readonly params: object;
  readonly answer?: KmsResponse;
}

interface Effect {
  readonly fields?: Partial<KeyRecord>;
  readonly part?: CommitPart;
  /** absent if no request of KMS has this effect */
  readonly call?: SeedCall;
}

export interface ChangedKey {
  readonly kms: KmsContext;
  readonly request: Pick<KmsRequest, 'action' | 'caller' | 'call'>;
  readonly seed: KeySeed;
  /** with the effects so far */
  readonly key: StoredKey;
  readonly comparison: Comparison;
}

/** @throws if the change cannot take effect */
type Changer = (changed: ChangedKey, change: SeedChange) => Effect[];

const changeDescription: Changer = ({ seed, key }) => {
  const { Description = '' } = seed.params;
  const call = { action: 'UpdateKeyDescription', params: { KeyId: key.arn, Description } } as const;
  return [{ fields: { description: Description }, call }];
};

const changePolicy: Changer = ({ kms, request, seed, key }) => {
  const { Policy = defaultPolicy(key.account) } = seed.params;
  const options = { key, keyArn: key.arn, bypassLockoutCheck: true, isSeeded: true };
  const principalIds = checkPolicy(kms, Policy, request, options);
  return [{ fields: { policy: Policy, principalIds }, call: describePolicy(key, Policy) }];
};

export const describePolicy = ({ arn }: StoredKey, Policy: string): SeedCall => ({
  action: 'PutKeyPolicy',
  params: { KeyId: arn, Policy, BypassPolicyLockoutSafetyCheck: true },
});

const changeState: Changer = ({ seed: { isEnabled = true }, key }) => {
  if (key.state === 'PendingImport') throw cannotFollow('enabled', `${key.arn} is pending import.`);
  const action = isEnabled ? 'EnableKey' : 'DisableKey';
  const state = isEnabled ? 'Enabled' : 'Disabled';
  return [{ fields: { state }, call: { action, params: { KeyId: key.arn } } }];
};

const changeRotation: Changer = ({ kms, seed, key }) => {
  if (key.origin !== 'AWS_KMS') {
    throw cannotFollow('rotation', `${key.arn} has the origin ${key.origin}.`);
  }
  const rotation = scheduleRotation(seed, simulatedSeconds(kms.clock));
  const action = rotation ? 'EnableKeyRotation' : 'DisableKeyRotation';
  const params = { KeyId: key.arn, RotationPeriodInDays: rotation?.periodDays };
  return [{ fields: { rotation }, call: { action, params } }];
};

const changeOneTag: Changer = ({ seed, key }, { element, step }) => {
  const tags = changeTag(key.tags, element, requestTags(seed.params.Tags));
  if (tags.length > LIMITS.kms_tags_max) throw tooMany(key, 'tags', LIMITS.kms_tags_max);
  const Tags = seed.params.Tags?.filter(({ TagKey }) => TagKey === element);
  const call: SeedCall =
    step === 'set'
      ? { action: 'TagResource', params: { KeyId: key.arn, Tags } }
      : { action: 'UntagResource', params: { KeyId: key.arn, TagKeys: [element] } };
  return [{ fields: { tags }, call }];
};

export const tooMany = ({ arn }: StoredKey, field: string, max: number): Error =>
  cannotFollow(field, `${arn} would have more than ${max} ${field}.`);

const changeAlias: Changer = ({ kms, key }, { element: AliasName, step }) => {
  if (step === 'set') {
    const params = { AliasName, TargetKeyId: key.id };
    return [{ part: putAlias(kms, key, AliasName), call: { action: 'CreateAlias', params } }];
  }
  const alias = kms.records.alias(key.account, key.region, AliasName);
  assert(alias, 'only an alias that the key has is withdrawn');
  return [{ part: removeAlias(alias), call: { action: 'DeleteAlias', params: { AliasName } } }];
};

const revokeGrant: Changer = ({ kms, key }, { element }) =>
  listSeededGrants(kms, key)
    .filter((grant) => nameGrant(grant) === element)
    .map((grant) => ({
      part: removeGrant(grant),
      call: { action: 'RevokeGrant', params: { KeyId: key.arn, GrantId: grant.id } },
    }));

const createGrant: Changer = ({ kms, seed, key }, { element }) => {
  const terms = seed.grants.find((given) => nameGrant(given) === element);
  assert(terms, 'only a grant that the seed has is created');
  requireGrantable(key, terms);
  if (hasNamesake(kms, key, terms)) return [];
  const times = { createdAt: simulatedSeconds(kms.clock), ...rewindOfNewGrant(kms) };
  const grant = buildGrant(kms, key, { ...terms, ...times, id: laterGrantId(key) });
  const [orphan] = findNamesakes(kms, key, grant);
  const part = orphan ? addSuccessor(orphan, grant) : addGrant(key, grant);
  return [{ part, call: describeGrant(key, grant) }];
};

export function describeGrant({ arn }: StoredKey, grant: GrantRecord): SeedCall {
  const { equals, subset } = grant.constraints;
  const params = {
    KeyId: arn,
    Name: grant.name,
    GranteePrincipal: grant.grantee,
    RetiringPrincipal: grant.retiring,
    Operations: grant.operations,
    ...(equals && { Constraints: { EncryptionContextEquals: new Map(equals) } }),
    ...(subset && { Constraints: { EncryptionContextSubset: new Map(subset) } }),
  };
  return { action: 'CreateGrant', params, answer: { GrantId: grant.id } };
}

/**
 * The key has the seed's material, which may no longer be the current one. An override undoes the
 * rotations since a seed gave it, and keeps their materials. An edited file cannot go back.
 */
const changeMaterial: Changer = ({ seed, key, comparison: { memory } }, { step }) => {
  const currentMaterial = listMaterialIds(seed).at(-1);
  if (step === 'withdraw' || currentMaterial === key.currentMaterial) return [];
  const last = new Map(memory.given).get('material');
  if (last !== undefined && last !== currentMaterial) throw otherMaterial(seed, 'material');
  if (!seed.isOverride) return [];
  if (key.origin !== 'AWS_KMS') throw otherMaterial(seed, 'material');
  return [{ fields: { currentMaterial } }];
};

const checkRegion: Changer = ({ key }, { step }) => {
  if (step === 'withdraw' || !isReplica(key)) return [];
  throw cannotFollow('region', `The primary key of ${key.id} is in ${key.primaryRegion}.`);
};

const CHANGERS: Readonly<Record<string, Changer>> = {
  description: changeDescription,
  policy: changePolicy,
  enabled: changeState,
  rotation: changeRotation,
  NextKeyRotation: (changed, change) =>
    change.step === 'set' ? changeRotation(changed, change) : [],
  tags: changeOneTag,
  aliases: changeAlias,
  grants: (changed, change) => (change.step === 'set' ? createGrant : revokeGrant)(changed, change),
  material: changeMaterial,
  region: checkRegion,
  // the key has all of the seed's materials, and each replica has its own seed
  materials: () => [],
  replicas: () => [],
};

export interface KeyChange {
  readonly part: CommitPart;
  readonly calls: readonly SeedCall[];
  /** the names of the changes that have an effect */
  readonly names: readonly string[];
}

/**
 * Builds the commit that makes the changes and stores the memory, if the key is as it was read.
 * @throws KeyspanConfig; the errors of PutKeyPolicy and CreateGrant
 */
export function buildKeyChange(
  changed: ChangedKey,
  changes: readonly SeedChange[],
  seeded: SeedMemory,
): KeyChange {
  const { kms, key: before } = changed;
  let key: StoredKey = { ...before, seeded, seedPolicy: undefined };
  const effects: (Effect & { readonly name: string })[] = [];
  for (const change of changes) {
    const changer = CHANGERS[change.field];
    assert(changer, 'each field of a seeded key has a changer');
    for (const effect of changer({ ...changed, key }, change)) {
      key = { ...key, ...effect.fields };
      effects.push({ ...effect, name: change.name });
    }
  }
  const { rotation, currentMaterial } = key;
  const isShared = rotation !== before.rotation || currentMaterial !== before.currentMaterial;
  const related = isShared ? relatedKeys(kms.records, before) : [];
  const part = joinParts(
    changeKeyPart(before, key),
    ...related.map((other) => changeKeyPart(other, { ...other, rotation, currentMaterial })),
    ...effects.flatMap((effect) => effect.part ?? []),
  );
  const calls = effects.flatMap(({ call }) => call ?? []);
  return { part, calls, names: effects.map(({ name }) => name) };
}
