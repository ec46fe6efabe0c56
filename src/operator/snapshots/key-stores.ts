import { diagnoseMaterial } from '../../cluster/keys/key-diagnosis.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import type {
  KeyStoreWithoutCredential,
  KeyWithoutMaterial,
} from '../../protocol/keyspan/snapshots.js';
import { decodeRecord, type StoredRecord } from '../../aws/kms/records/records.js';
import { decodeTenant } from '../../aws/xks-proxy/tenants/tenant-record.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Sealer } from '../../store/sealed.js';
import type { ImageEntry, StateImage } from '../../store/state-image.js';
import type { SavedCluster, SavedKey } from './saved-cluster.js';

/** A restore leaves custom key stores unchanged, but it needs to know about them. */
type KeyStore = Extract<StoredRecord, { kind: 'key-store' }>;

const decode = (entry: ImageEntry): StoredRecord =>
  decodeRecord({ ...entry, createRevision: entry.modRevision });

function keyStoresIn(image: StateImage): KeyStore[] {
  const stored = [...image.values()].filter(({ key }) => key.startsWith(KEYSPACE.allKmsKeyStores));
  return stored.flatMap((entry) => {
    const record = decode(entry);
    return record.kind === 'key-store' ? [record] : [];
  });
}

/** The cluster of each CloudHSM key store. */
const locateKeyStores = (image: StateImage): ReadonlyMap<string, string> =>
  new Map(
    keyStoresIn(image).flatMap(({ id, place }) =>
      place.type === 'AWS_CLOUDHSM' ? [[id, place.cluster] as const] : [],
    ),
  );

/** The clusters that back key stores. */
export const clustersOfKeyStores = (image: StateImage): ReadonlySet<string> =>
  new Set(locateKeyStores(image).values());

/** The material of a snapshot's KMS key in a CloudHSM key store. */
interface StoreMaterial {
  readonly keyId: string;
  readonly keyStore: string;
  readonly hsmKey: HsmKeyId;
  /** the key store's cluster in the snapshot */
  readonly earlierCluster: string | undefined;
  readonly presentCluster: string;
}

export function listStoreMaterials(earlier: StateImage, present: StateImage): StoreMaterial[] {
  const [before, now] = [locateKeyStores(earlier), locateKeyStores(present)];
  if (now.size === 0) return [];
  const entries = [...earlier.values()].filter(({ key }) => key.startsWith('kms/material/'));
  return entries.map(decode).flatMap((record) => {
    if (record.kind !== 'material') return [];
    const { key: keyId, vault: keyStore, hsmKey } = record;
    const presentCluster = now.get(keyStore);
    if (!hsmKey || presentCluster === undefined) return [];
    return { keyId, keyStore, hsmKey, earlierCluster: before.get(keyStore), presentCluster };
  });
}

/** The snapshot's copies of the materials whose key store has moved, by its present cluster. */
export function findMovedKeys(
  materials: readonly StoreMaterial[],
  saved: readonly SavedCluster[],
): ReadonlyMap<string, SavedCluster['keys']> {
  const moved = new Map<string, Map<HsmKeyId, SavedKey>>();
  for (const { hsmKey, earlierCluster, presentCluster } of materials) {
    if (earlierCluster === presentCluster) continue;
    const key = saved.find(({ id }) => id === earlierCluster)?.keys.get(hsmKey);
    if (!key?.masked) continue;
    const keys = moved.get(presentCluster) ?? new Map<HsmKeyId, SavedKey>();
    // each cluster counts the revisions of a key's record by itself
    keys.set(hsmKey, { ...key, revision: key.entry.revision });
    moved.set(presentCluster, keys);
  }
  return moved;
}

export function listKeysWithoutMaterial(
  materials: readonly StoreMaterial[],
  clusters: readonly ServedCluster[],
): KeyWithoutMaterial[] {
  const isLost = ({ presentCluster, hsmKey }: StoreMaterial): boolean => {
    const cluster = clusters.find(({ id }) => id === presentCluster);
    return !cluster || diagnoseMaterial(cluster, hsmKey) === 'material-lost';
  };
  return materials.filter(isLost).map(({ keyId, keyStore }) => ({ keyId, keyStore }));
}

/**
 * Lists the external key stores that a restore cuts off from Keyspan's own proxy. It restores the
 * proxy's credentials, but a key store keeps the one that it has now.
 */
export function listStoresWithoutCredential(
  { earlier, present }: Readonly<Record<'earlier' | 'present', StateImage>>,
  sealer: Sealer,
): KeyStoreWithoutCredential[] {
  const restored = listProxyCredentials(earlier, sealer);
  const removed = listProxyCredentials(present, sealer).filter((id) => !restored.includes(id));
  return keyStoresIn(present).flatMap(({ id, name, place }) =>
    place.type === 'EXTERNAL_KEY_STORE' && removed.includes(place.accessKeyId)
      ? { id, name, accessKeyId: place.accessKeyId }
      : [],
  );
}

/** The access key ids that Keyspan's XKS proxy accepts. */
const listProxyCredentials = (image: StateImage, sealer: Sealer): string[] =>
  [...image.values()]
    .filter(({ key }) => key.startsWith(KEYSPACE.xksTenants))
    .flatMap(({ key, value }) => decodeTenant(sealer.open(value, key)).credentials)
    .map(({ id }) => id);

/**
 * @throws KeyspanError KeyspanRefused if a key store that holds keys in the snapshot has been
 * deleted
 */
export function requireKeyStores(earlier: StateImage, present: StateImage): void {
  const known = new Set<string>(keyStoresIn(present).map(({ id }) => id));
  for (const key of earlier.keys()) {
    const [prefix, store = ''] = key.split('/');
    if (prefix !== 'kms-key-store-key' || known.has(store)) continue;
    const message = `The custom key store ${store}, which holds keys in the snapshot, was deleted.`;
    throw new KeyspanError('KeyspanRefused', message);
  }
}
