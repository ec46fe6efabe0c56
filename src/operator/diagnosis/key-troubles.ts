// Applies `diagnoseKey` to a failed request, to one KMS key, and to the whole installation.
import type { AffectedKey } from '../../aws/kms/keys/key-inventory.js';
import type { HeldMaterial } from '../../aws/kms/keys/materials.js';
import type { Kms } from '../../aws/kms/kms.js';
import type { StoredKeyStore } from '../../aws/kms/records/key-store-records.js';
import type { StoredKey } from '../../aws/kms/records/records.js';
import type { BackupSearch } from '../../cluster/backups/backup-search.js';
import { diagnoseKey, isInService, type ClusterCause } from '../../cluster/keys/key-diagnosis.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Call } from '../../core/call.js';
import { isKeyStoreId } from '../../core/ids.js';
import { isGivenUp } from '../../core/recovery/given-up.js';
import type { KeyTrouble } from '../../protocol/keyspan/key-actions.js';
import type { LostKey } from '../../protocol/keyspan/repair-actions.js';
import {
  describeCause,
  describeDeletedCluster,
  describeDisconnected,
  type Backing,
} from './remedies.js';
import { areOldVersions } from '../../aws/kms/keys/lost-versions.js';
import type { Recovery } from '../../cluster/recovery/recovery.js';

export type DiagnosedKms = Pick<Kms, 'inventory' | 'listKeyStores'>;

export interface DiagnosisParts {
  readonly kms: DiagnosedKms;
  /** lists the clusters that have not been deleted */
  readonly control: { present(): readonly ServedCluster[] };
  /** absent on a follower */
  readonly search?: BackupSearch | undefined;
  /** absent on a follower */
  readonly recovery?: Recovery | undefined;
}

/** The causes that can affect single keys. Those that are easiest to repair come first. */
const KEY_CAUSES: readonly ClusterCause[] = ['login-refused', 'holder-down', 'material-lost'];

const getClusterId = ({ place }: StoredKeyStore): string | undefined =>
  place.type === 'AWS_CLOUDHSM' ? place.cluster : undefined;

/** @param vault the id of a cluster or of a CloudHSM key store */
export function findBacking(
  { kms, control, search, recovery }: DiagnosisParts,
  vault: string,
): Backing | undefined {
  const store = kms.listKeyStores().find(({ id }) => id === vault);
  const wanted = store ? getClusterId(store) : vault;
  const cluster = control.present().find(({ id }) => id === wanted);
  // a machine that is cut off cannot tell what the HSMs have
  cluster?.requireCurrent();
  return cluster && { cluster, store, search, losses: recovery?.losses };
}

/**
 * Finds what keeps KMS from using any key of a vault.
 * @param keys the KMS keys that the advice has to help, if the question is about certain ones
 */
function diagnoseVault(
  parts: DiagnosisParts,
  vault: string,
  { call, keys = [] }: { readonly call?: Call; readonly keys?: readonly StoredKey[] } = {},
): KeyTrouble | undefined {
  const backing = findBacking(parts, vault);
  if (backing) {
    const cause = diagnoseKey(backing.cluster, undefined, call?.attempts);
    return cause && describeCause(cause, backing);
  }
  const store = parts.kms.listKeyStores().find(({ id }) => id === vault);
  const cluster = store && getClusterId(store);
  if (!store || !cluster) return undefined;
  const wanted = parts.kms.inventory
    .findMaterials((material) => material.vault === vault)
    .map(({ hsmKey }) => hsmKey);
  const found = parts.search?.recall({
    wanted,
    isCandidate: (backup) => backup.account === store.account,
  });
  const needed = keys
    .filter(({ keyStore }) => keyStore === vault)
    .flatMap((key) => parts.kms.inventory.listHeldMaterials(key))
    .map(({ hsmKey }) => hsmKey);
  return describeDeletedCluster(store, cluster, { wanted, needed, found });
}

/** @returns one trouble for each cause that affects any of the materials */
function diagnoseMaterials(
  backing: Backing,
  materials: readonly HeldMaterial[],
  findOwners: (materials: readonly HeldMaterial[]) => AffectedKey[],
  call?: Call,
): KeyTrouble[] {
  const causes = materials.map(({ hsmKey }) =>
    diagnoseKey(backing.cluster, hsmKey, call?.attempts),
  );
  return KEY_CAUSES.flatMap((cause) => {
    const keys = findOwners(materials.filter((_, at) => causes[at] === cause));
    return keys.length > 0 ? [describeCause(cause, backing, keys)] : [];
  });
}

/** @param keys the KMS keys that the request has named */
export function diagnoseRequest(
  parts: DiagnosisParts,
  call: Call,
  keys: readonly StoredKey[],
): KeyTrouble | undefined {
  // after a restart, a key store whose cluster was deleted has no vault that could report this
  if (!call.vaultFailure)
    return call.keyStore && diagnoseVault(parts, call.keyStore.customKeyStoreId, { keys });
  const { inventory } = parts.kms;
  const { vault, hsmKeys } = call.vaultFailure;
  const ofVault = diagnoseVault(parts, vault, { call, keys });
  const backing = findBacking(parts, vault);
  if (ofVault || !backing) return ofVault;
  const used = keys
    .flatMap((key) => inventory.listHeldMaterials(key))
    .filter(({ hsmKey }) => hsmKeys.includes(hsmKey));
  // an HSM does not say which of two keys it lacks
  const evidence = hsmKeys.length === 1 ? call : undefined;
  return diagnoseMaterials(backing, used, (some) => inventory.findOwners(some, keys), evidence)[0];
}

export function diagnoseKmsKey(parts: DiagnosisParts, key: StoredKey): KeyTrouble | undefined {
  const { inventory } = parts.kms;
  const store = parts.kms.listKeyStores().find(({ id }) => id === key.keyStore);
  if (store && store.connection !== 'CONNECTED') {
    const cluster = findBacking(parts, store.id)?.cluster;
    const ofDeleted = cluster ? undefined : diagnoseVault(parts, store.id, { keys: [key] });
    return ofDeleted ?? describeDisconnected(store, cluster);
  }
  const materials = inventory.listHeldMaterials(key);
  const findVault = (material: HeldMaterial): string => {
    if (key.xksKey === undefined) return material.vault;
    // an external key store keeps its HSM keys in one of KMS's own clusters
    const own = parts.control.present().filter(({ holdsKmsKeys }) => holdsKmsKeys);
    return own.find(({ ledger }) => ledger.get(material.hsmKey))?.id ?? material.vault;
  };
  const troubles = [...new Set(materials.map(findVault))].flatMap((vault) => {
    const ofVault = diagnoseVault(parts, vault, { keys: [key] });
    const backing = findBacking(parts, vault);
    if (ofVault || !backing) return ofVault ?? [];
    const inVault = materials.filter((material) => findVault(material) === vault);
    return diagnoseMaterials(backing, inVault, (some) => inventory.findOwners(some, [key]));
  });
  return troubles[0];
}

/** Lists what `keyspan status` shows. Keys that are pending deletion have been given up. */
export function listKeyTroubles(parts: DiagnosisParts): KeyTrouble[] {
  const { kms, control } = parts;
  const own = control.present().filter(({ holdsKmsKeys }) => holdsKmsKeys);
  const stores = kms.listKeyStores().filter(({ connection }) => connection === 'CONNECTED');
  const findWanted = (materials: readonly HeldMaterial[]): AffectedKey[] =>
    kms.inventory.findOwners(materials).filter(({ key }) => !isGivenUp(key.state));
  return [...own, ...stores].flatMap(({ id }) => {
    const ofVault = diagnoseVault(parts, id);
    const backing = findBacking(parts, id);
    if (ofVault || !backing) return ofVault ?? [];
    return diagnoseMaterials(backing, listSuspects(kms, backing), findWanted);
  });
}

/** Finds what is wrong with the clusters of the CloudHSM key stores that are not connected. */
export function listConnectionObstacles(parts: DiagnosisParts): KeyTrouble[] {
  const stores = parts.kms.listKeyStores().filter(({ connection }) => connection !== 'CONNECTED');
  return stores.flatMap((store) => {
    const cluster = findBacking(parts, store.id)?.cluster;
    if (!cluster) return diagnoseVault(parts, store.id) ?? [];
    // an attempt to connect ends with an error code, which says the same
    if (store.connection === 'FAILED' || store.connection === 'CONNECTING') return [];
    return cluster.members.some(isInService) ? [] : describeDisconnected(store, cluster);
  });
}

/**
 * Lists the materials that are worth a diagnosis. KMS's own ledgers change together with its
 * records, so there the repair has already found them. A key store's ledger may lack any key.
 */
function listSuspects({ inventory }: DiagnosedKms, { cluster, store }: Backing): HeldMaterial[] {
  if (store) return inventory.findMaterials(({ vault }) => vault === store.id);
  const missing = cluster.members
    .filter(isInService)
    .flatMap(({ id }) => cluster.missingCopies.keysMissingOn(id));
  const unusable = new Set(missing.filter((key) => diagnoseKey(cluster, key)));
  if (unusable.size === 0) return [];
  // a region's cluster also has the keys that it inherited from its backup, which KMS never uses
  return inventory.findMaterials(
    ({ hsmKey, vault }) => unusable.has(hsmKey) && (vault === cluster.id || isKeyStoreId(vault)),
  );
}

export type NameLost = (lost: readonly LostKey[]) => LostKey[];

/**
 * Adds the KMS keys to lost material. Related multi-Region keys share one.
 * @param kms undefined while the daemon starts
 */
export function nameLostKeys(kms: DiagnosedKms | undefined, lost: readonly LostKey[]): LostKey[] {
  if (!kms) return [...lost];
  const ids = new Set(lost.map(({ key }) => key));
  const owners = kms.inventory.findOwners(
    kms.inventory.findMaterials(({ hsmKey }) => ids.has(hsmKey)),
  );
  return lost.map((entry) => {
    if (entry.kind !== 'kms-material') return entry;
    const own = owners.flatMap((owner) => {
      const materials = owner.materials.filter(({ hsmKey }) => hsmKey === entry.key);
      return materials.length > 0 ? { ...owner, materials } : [];
    });
    const doomed = own.map(({ key }) => key).filter(({ state }) => isGivenUp(state));
    const isOldVersion = own.length > 0 && own.every(areOldVersions);
    return {
      ...entry,
      kmsKeys: own.map(({ name }) => name),
      ...(isOldVersion && { isOldVersion }),
      ...(doomed.length > 0 && { pendingDeletion: doomed.map(({ arn }) => arn) }),
    };
  });
}
