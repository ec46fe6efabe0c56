import { assert } from '../../core/assert.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { changeKeyPart } from '../facts/due-keys.js';
import type { Facts } from '../facts/facts.js';
import type { KeyFact, KeyRecord, SharedMembers } from '../facts/records.js';

type KeyReader = Pick<Facts, 'key' | 'storedKey'>;

/** The primary key of a multi-Region key, which may be the key itself. */
export function primaryOf<K extends KeyRecord>(facts: KeyReader, key: K): K | KeyFact {
  const { primaryRegion = key.region } = key;
  const primary =
    primaryRegion === key.region ? key : facts.storedKey(key.account, primaryRegion, key.id);
  assert(primary, 'a primary key is deleted after its replicas');
  return primary;
}

/**
 * The same multi-Region key in other regions, the primary key first. Includes keys that are past
 * their deletion date and not yet removed.
 */
export function relatedKeys(facts: KeyReader, key: KeyRecord): KeyFact[] {
  const { region: primaryRegion, replicaRegions = [] } = primaryOf(facts, key);
  const others = [primaryRegion, ...replicaRegions].filter((region) => region !== key.region);
  return others.map((region) => {
    const related = facts.storedKey(key.account, region, key.id);
    assert(related, 'a replica and its entry in the primary key were committed together');
    return related;
  });
}

/** The regions where a multi-Region key has replicas at the current simulated time, sorted. */
export const replicaRegionsOf = (facts: KeyReader, key: KeyFact): string[] =>
  (primaryOf(facts, key).replicaRegions ?? []).filter((region) =>
    facts.key(key.account, region, key.id),
  );

/**
 * The part of a commit that changes shared fields in a key and all its replicas. Each must be
 * unchanged since it was read.
 * @param key must not be a replica
 */
export function changeWithReplicas(
  facts: KeyReader,
  key: KeyFact,
  changes: Partial<SharedMembers>,
): CommitPart {
  const all = [key, ...relatedKeys(facts, key)];
  return joinParts(...all.map((one) => changeKeyPart(one, { ...one, ...changes })));
}

/** The other vaults in which replicas keep copies of a key's shared materials, sorted. */
export const otherVaults = (facts: KeyReader, key: KeyRecord): string[] =>
  [...new Set(relatedKeys(facts, key).flatMap(({ sharedVault }) => sharedVault ?? []))]
    .filter((vault) => vault !== key.sharedVault)
    .sort();

/**
 * Builds the record of a new replica. Material that was imported into the primary key must be
 * imported into each replica as well.
 * @param own the record that an ordinary new key would have in the replica's region
 */
export const replicaOf = (
  primary: KeyRecord,
  own: Omit<KeyRecord, 'currentMaterial'>,
): KeyRecord => ({
  ...own,
  primaryRegion: primary.region,
  replicaRegions: undefined,
  currentMaterial: primary.currentMaterial,
  rotation: primary.rotation,
  onDemandRotations: primary.onDemandRotations,
  ...(primary.origin === 'EXTERNAL' && { imported: { isComplete: false } }),
});
