// The reason and the way out for each cause, in the words that every command and page shows.
import type { AffectedKey } from '../../aws/kms/keys/key-inventory.js';
import { isReplica } from '../../aws/kms/records/records.js';
import type { BackupRecord } from '../../cluster/backups/backup-record.js';
import type { BackupSearch, SearchResult } from '../../cluster/backups/backup-search.js';
import { askForLost } from '../../cluster/control-plane/recovery.js';
import { ZONES_MIN } from '../../cluster/key-stores/key-store-vault.js';
import {
  diagnoseMaterial,
  isInService,
  type ClusterCause,
} from '../../cluster/keys/key-diagnosis.js';
import type { Member } from '../../cluster/records/member.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { findRevival } from '../../core/advice.js';
import { rootArn } from '../../core/arn.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { sh } from '../../core/text/shell-words.js';
import { nameKmsKey, type KeyTrouble, type Remedy } from '../../protocol/keyspan/key-actions.js';
import { listRestoreCommands } from '../../protocol/keyspan/key-stores.js';
import { nameBackup } from '../../protocol/keyspan/repair-actions.js';
import { adviseRestore, describeUnreadable, preferRegion } from './backup-advice.js';

interface NamedStore {
  readonly id: string;
  readonly name: string;
  readonly region: string;
}

/** Where KMS keeps some of its keys. */
export interface Backing {
  readonly cluster: ServedCluster;
  /** absent for KMS's own clusters */
  readonly store?: NamedStore | undefined;
  readonly search?: BackupSearch | undefined;
}

type Explanation = Remedy & Pick<KeyTrouble, 'reason'>;

/** @param keys empty if the cause affects all keys */
export function describeCause(
  cause: ClusterCause,
  backing: Backing,
  keys: readonly AffectedKey[] = [],
): KeyTrouble {
  const listed = keys.slice(0, LIMITS.check_keys_listed_max).map(({ name }) => name);
  return {
    cause,
    cluster: backing.cluster.id,
    keyStore: backing.store?.id,
    ...explain(cause, backing, keys),
    ...(keys.length > 0 && { keys: listed, keyCount: keys.length }),
  };
}

function explain(cause: ClusterCause, backing: Backing, keys: readonly AffectedKey[]): Explanation {
  const { cluster, store } = backing;
  const unusable = `${nameSubject(store, keys)} cannot be used`;
  switch (cause) {
    case 'no-hsm':
      return {
        reason: `${unusable}: ${cluster.id} has no active HSM.`,
        commands: listRevivals(cluster, 1),
      };
    case 'mtls-enforced':
      return {
        reason: `${unusable}: ${cluster.id} enforces mutual TLS.`,
        advice: 'KMS has no client certificate. As the admin, turn the enforcement off.',
        commands: ['cloudhsm-cli cluster mtls set-enforcement --level none'],
      };
    case 'login-refused':
      return {
        reason: `${unusable}: ${cluster.id} refuses KMS's login as kmsuser.`,
        ...adviseOnLogin(backing),
      };
    case 'holder-down':
      return {
        reason: `${unusable}: no active HSM of ${cluster.id} has the material.`,
        advice: `An HSM that is down may have it: ${describeAbsent(cluster)}.`,
        commands: listRevivals(cluster, 1),
      };
    case 'material-lost':
      return {
        reason: `${unusable}: no HSM of ${cluster.id} has a usable copy of the material.`,
        ...adviseOnLoss(backing, keys),
      };
  }
}

function nameSubject(store: NamedStore | undefined, keys: readonly AffectedKey[]): string {
  const ofStore = store ? ` of the key store ${store.name}` : '';
  const [first] = keys;
  if (!first) return store ? `The keys${ofStore}` : 'KMS keys';
  if (keys.length > 1) {
    const inPart = keys.some(({ hasOthers }) => hasOthers) ? ', or versions of them,' : '';
    return `${keys.length} KMS keys${ofStore}${inPart}`;
  }
  const key = `KMS key ${nameKmsKey(first.name)}${ofStore}`;
  if (!first.hasOthers) return `The ${key}`;
  const count = first.materials.length;
  return `${count === 1 ? 'One version' : `${count} versions`} of the ${key}`;
}

const listAbsent = ({ members }: ServedCluster): Member[] =>
  members.filter((member) => !isInService(member));

const describeAbsent = (cluster: ServedCluster): string =>
  listAbsent(cluster)
    .map(({ id, supervisor }) => `${id} is ${supervisor.state}`)
    .join(', ');

/** The commands that bring all HSMs of a cluster into service, in at least this many zones. */
export function listRevivals(cluster: ServedCluster, zones: number): string[] {
  // if the daemon is already trying to start an HSM, the list says what is in the way
  const revive = ({ id, supervisor: { state } }: Member): string =>
    findRevival({ id, state })?.command ?? sh`keyspan hsm list --cluster ${cluster.id}`;
  const usedZones = new Set(cluster.members.map(({ record }) => record.az));
  const length = Math.max(0, zones - usedZones.size);
  const additions = Array.from({ length }, () => sh`keyspan hsm add --cluster ${cluster.id}`);
  return [...new Set(listAbsent(cluster).map(revive)), ...additions];
}

function adviseOnLogin({ cluster, store }: Backing): Remedy {
  const causes = 'This happens after the user was given another password, locked or deleted.';
  if (!store) return { advice: causes, commands: [sh`keyspan user list --cluster ${cluster.id}`] };
  const revivals = listRevivals(cluster, ZONES_MIN);
  const when = revivals.length > 0 ? ', once HSMs in two zones are ACTIVE' : '';
  return {
    advice: `${causes} Set it up again${when}.`,
    commands: [...revivals, sh`keyspan key-store connect ${store.id} --reset-password`],
  };
}

function adviseOnLoss({ cluster, store, search }: Backing, keys: readonly AffectedKey[]): Remedy {
  if (cluster.isStoreBehind) {
    return {
      advice:
        "The daemon's database is an old copy, so nothing is repaired. Put the current one back, " +
        'or else adopt this one.',
      commands: [sh`keyspan store adopt --cluster ${cluster.id}`],
    };
  }
  const unconfirmed = keys.find(({ materials }) =>
    materials.some(({ hsmKey }) => diagnoseMaterial(cluster, hsmKey) === undefined),
  );
  if (unconfirmed) {
    return {
      advice: 'The loss is newer than the last repair, so have the tokens examined first.',
      commands: [
        sh`keyspan cluster check --repair --cluster ${cluster.id}`,
        sh`keyspan key show ${unconfirmed.key.arn}`,
      ],
    };
  }
  if (store) {
    const isCandidate = ({ account }: BackupRecord): boolean => account === cluster.record.account;
    const wanted = listHsmKeys(keys);
    const { names, hasAll } = nameSources(wanted, search?.recall({ wanted, isCandidate }));
    const subject = hasAll ? 'Lost material' : 'Only some of the lost material';
    return {
      advice: names
        ? `${subject} is in ${names}. Look up the steps.`
        : 'Look for a backup or a related cluster that has it.',
      commands: [sh`keyspan key-store show ${store.id}`],
    };
  }
  const inBackup = adviseRecovery(cluster, keys, search?.recall(askForLost(cluster)));
  if (inBackup) return inBackup;
  const [first] = keys;
  if (first && keys.length === 1) return adviseOnOrdinaryKey(first);
  return { advice: 'The way out depends on the key.', commands: ['keyspan key show KEY'] };
}

const listHsmKeys = (keys: readonly AffectedKey[]): HsmKeyId[] =>
  keys.flatMap(({ materials }) => materials.map(({ hsmKey }) => hsmKey));

/** Names the best backup for each key. `names` is empty if no backup has any of them. */
function nameSources(
  wanted: readonly HsmKeyId[],
  found: SearchResult | undefined,
): { names: string; hasAll: boolean } {
  const sources = wanted.map((key) => found?.holders.find(({ keys }) => keys.has(key)));
  const holders = new Set(sources.filter((source) => source !== undefined));
  return {
    names: [...holders].map(nameBackup).join(' and '),
    hasAll: !sources.includes(undefined),
  };
}

/**
 * @param found undefined if the backups have not been searched yet
 * @returns undefined if it is certain that no backup helps
 */
function adviseRecovery(
  cluster: ServedCluster,
  keys: readonly AffectedKey[],
  found: SearchResult | undefined,
): Remedy | undefined {
  const commands = [sh`keyspan cluster recover-lost --cluster ${cluster.id}`];
  if (!found) return { advice: 'A backup may have it.', commands };
  const { names, hasAll } = nameSources(listHsmKeys(keys), found);
  if (names) return { advice: `${hasAll ? 'It' : 'Some of it'} is in ${names}.`, commands };
  const canImport = keys.every(({ key }) => key.origin === 'EXTERNAL');
  if (found.unreadable.length === 0 || canImport) return undefined;
  const putBack = 'Put intact copies of their files back. If you have none, it is lost for good.';
  return { advice: `${describeUnreadable(found.unreadable)} ${putBack}`, commands };
}

/** For material that no backup has. */
function adviseOnOrdinaryKey(affected: AffectedKey): Remedy {
  const { key, materials, hasOthers } = affected;
  if (key.origin === 'EXTERNAL') return adviseReimport(affected);
  const restore = 'Only an earlier copy of the installation can bring it back.';
  if (key.manager === 'AWS' || key.state.endsWith('Deletion')) {
    return { advice: restore, commands: [] };
  }
  if (!hasOthers) {
    return {
      advice: `${restore} If you have none, delete the key.`,
      commands: [sh`keyspan key delete ${key.arn}`],
    };
  }
  if (!materials.some(({ id }) => id === key.currentMaterial)) {
    return { advice: `${restore} The current version is not affected.`, commands: [] };
  }
  const rotate = isReplica(key)
    ? sh`keyspan key rotate ${key.id} --region ${key.primaryRegion ?? key.region}`
    : sh`keyspan key rotate ${key.arn}`;
  return {
    advice: `${restore} To encrypt again, rotate the key.`,
    commands: [rotate],
  };
}

/** An import changes nothing as long as KMS's records list the material as present. */
function adviseReimport({ key, materials, hasOthers }: AffectedKey): Remedy {
  const isOnlyMaterial = !hasOthers && materials.length === 1;
  return {
    advice: 'Delete the imported material in KMS too, and then import it again.',
    commands: materials.map(({ id }) => {
      const params = { KeyId: key.id, ...(!isOnlyMaterial && { KeyMaterialId: id }) };
      return sh`keyspan call DeleteImportedKeyMaterial ${JSON.stringify(params)}
        --region ${key.region} --as ${rootArn(key.account)}`;
    }),
  };
}

/** The search for the material of a key store whose cluster was deleted. */
interface StoreSearch {
  /** all of the store's material */
  readonly wanted: readonly HsmKeyId[];
  /** the part that a backup must have to be of use, if the question is about certain keys */
  readonly needed: readonly HsmKeyId[];
  /** undefined if the backups have not been searched yet */
  readonly found: SearchResult | undefined;
}

export function describeDeletedCluster(
  store: NamedStore,
  cluster: string,
  search: StoreSearch,
): KeyTrouble {
  const reason = `${nameSubject(store, [])} cannot be used: ${cluster} was deleted.`;
  const remedy = adviseNewCluster(store, search);
  return { cause: 'cluster-deleted', cluster, keyStore: store.id, reason, ...remedy };
}

function adviseNewCluster(store: NamedStore, { wanted, needed, found }: StoreSearch): Remedy {
  const [best] = (found ? preferRegion(found, store) : [])
    .filter(({ keys }) => needed.every((key) => keys.has(key)))
    .sort((a, b) => b.keys.size - a.keys.size);
  if (best) {
    const { advice, commands } = adviseRestore(store, best, 'CLUSTER');
    const gap =
      best.keys.size < wanted.length ? ", although it lacks some of the store's keys" : '';
    return { advice: `The best backup is ${best.id}${gap}. ${advice}`, commands };
  }
  if (!found || needed.length === 0) return { commands: listRestoreCommands(store.id) };
  const doubt = found.unreadable.length > 0 ? ` ${describeUnreadable(found.unreadable)}` : '';
  return {
    advice: `This key's material was not found in a backup.${doubt} Look up what can be restored.`,
    commands: [sh`keyspan key-store show ${store.id}`],
  };
}

/** @param cluster absent for an external key store */
export function describeDisconnected(
  store: NamedStore & { connection: string },
  cluster: ServedCluster | undefined,
): KeyTrouble {
  const unusable = `${nameSubject(store, [])} cannot be used`;
  const trouble = { cause: 'not-connected', keyStore: store.id } as const;
  if (store.connection === 'FAILED') {
    return {
      ...trouble,
      reason: `${unusable}: the store has failed to connect.`,
      advice: 'Look up the cause and its repair.',
      commands: [sh`keyspan key-store show ${store.id}`],
    };
  }
  const reason = `${unusable}: the store is not connected.`;
  const connect = sh`keyspan key-store connect ${store.id}`;
  if (!cluster || cluster.members.some(isInService))
    return { ...trouble, reason, commands: [connect] };
  return {
    ...trouble,
    reason,
    advice: `${cluster.id} has no active HSM, so connect the store once it has.`,
    commands: [...listRevivals(cluster, ZONES_MIN), connect],
  };
}
