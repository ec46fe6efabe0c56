// Finds the key that an entry of a layer means. The entry need not repeat what identifies the key.
import { isMultiRegionKeyId } from '../../../core/ids.js';
import { splitName } from '../../../protocol/seed-rule.js';
import { isReplica, type StoredKey } from '../records/records.js';
import type { KmsContext } from '../requests/request.js';
import type { KeySeed } from './key-seed.js';

type Place = Pick<KeySeed, 'account' | 'region'>;
/** A key as a file describes it. Its account and region default to the installation's. */
export interface KeyEntry extends Omit<KeySeed, keyof Place>, Partial<Place> {
  /** the collections that the file writes out, unless the aliases are what names the key */
  readonly lists?: readonly string[];
}

/**
 * Gives an entry the id, the place, the kind and the seeded replicas of its key, if that exists.
 * @param usual where a key is if its entry does not say
 */
export function locateKey<E extends KeyEntry>(kms: KmsContext, entry: E, usual: Place): E {
  const key = findById(kms, entry, usual) ?? findByAlias(kms, entry, usual);
  if (!key) return entry;
  const { id, account, region, spec, usage } = key;
  // material has been read as that of the entry's own spec
  const kind = entry.materials.length === 0 && { KeySpec: spec };
  const params = { ...kind, KeyUsage: usage, ...entry.params };
  const hasReplicas = entry.lists?.includes('replicas');
  const replicaRegions = hasReplicas ? entry.replicaRegions : listSeededReplicas(kms, key);
  return { ...entry, id, account, region, params, replicaRegions };
}

/** A deleted replica is left out, because it would return with only the layer's fields. */
function listSeededReplicas({ records }: KmsContext, key: StoredKey): string[] {
  return (key.seeded?.given ?? [])
    .map(([name]) => splitName(name))
    .flatMap(({ field, element }) => (field === 'replicas' ? element : []))
    .filter((region) => records.key(key.account, region, key.id));
}

function findById({ records }: KmsContext, entry: KeyEntry, usual: Place): StoredKey | undefined {
  const { id, account = records.findKeyAccount(id) } = entry;
  if (account === undefined) return undefined;
  if (entry.region !== undefined) return records.key(account, entry.region, id);
  const keys = records
    .listRegions(account)
    .flatMap((region) => records.key(account, region, id) ?? []);
  const usualKey = keys.find(({ region }) => region === usual.region);
  return usualKey ?? keys.find((key) => !isReplica(key));
}

function findByAlias(kms: KmsContext, entry: KeyEntry, usual: Place): StoredKey | undefined {
  if (!entry.hasDerivedId) return undefined;
  const { account = usual.account, region = usual.region, aliases, replicaRegions } = entry;
  const [alias] = aliases.flatMap((name) => kms.records.alias(account, region, name) ?? []);
  // only a multi-Region key can get replicas
  if (!alias || (replicaRegions && !isMultiRegionKeyId(alias.target))) return undefined;
  return kms.records.key(account, region, alias.target);
}
