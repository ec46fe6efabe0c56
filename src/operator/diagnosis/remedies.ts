// The reason and the way out for each cause, in the words that every command and page shows.
import type { AffectedKey } from '../../aws/kms/keys/key-inventory.js';
import { isReplica } from '../../aws/kms/records/records.js';
import type { BackupRecord } from '../../cluster/backups/backup-record.js';
import type { BackupSearch, SearchResult } from '../../cluster/backups/backup-search.js';
import { observeCluster, summarizeSearches } from '../../cluster/recovery/evidence.js';
import type { LossSearch } from '../../cluster/recovery/loss-search.js';
import { ZONES_MIN } from '../../cluster/key-stores/key-store-vault.js';
import {
  diagnoseMaterial,
  isInService,
  type ClusterCause,
} from '../../cluster/keys/key-diagnosis.js';
import type { Member } from '../../cluster/records/member.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { AdviceStep } from '../../core/advice.js';
import { rootArn } from '../../core/arn.js';
import { adviseOnHsms, type HsmAdvice } from '../../core/recovery/hsm-advice.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { sh } from '../../core/text/shell-words.js';
import { nameKmsKey, type KeyTrouble, type Remedy } from '../../protocol/keyspan/key-actions.js';
import { listRestoreCommands } from '../../protocol/keyspan/key-stores.js';
import { adviseOnPlan, describeUnreadable } from '../../core/recovery/recovery-advice.js';
import { planRecovery, type RecoveryPlan } from '../../core/recovery/recovery-rule.js';
import { formatEndOfEnforcement } from '../../core/recovery/mtls-advice.js';
import { adviseRestore, formatUndelete, preferRegion } from './backup-advice.js';
import { areOldVersions } from '../../aws/kms/keys/lost-versions.js';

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
  readonly losses?: LossSearch | undefined;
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
        ...adviseOnNoHsm(cluster),
      };
    case 'mtls-enforced':
      return {
        reason: `${unusable}: ${cluster.id} enforces mutual TLS.`,
        advice:
          'KMS has no client certificate. From a client that has one, turn the enforcement off.',
        commands: [formatEndOfEnforcement(cluster.id)],
      };
    case 'login-refused':
      return {
        reason: `${unusable}: ${cluster.id} refuses KMS's login as kmsuser.`,
        ...adviseOnLogin(backing),
      };
    case 'holder-down':
      return {
        reason: `${unusable}: no active HSM of ${cluster.id} has the material.`,
        ...adviseOnHolders(backing, keys),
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

/** @returns undefined unless all HSMs of the cluster keep failing to start */
export function adviseOnOutage(cluster: ServedCluster): AdviceStep | undefined {
  const plan = planRecovery(observeCluster(cluster));
  const needsRecovery = plan.step === 'examine-tokens' || plan.step === 'leave-etcd';
  return needsRecovery ? adviseOnPlan(plan, { cluster: cluster.id }) : undefined;
}

const adviseOnAbsent = (cluster: ServedCluster): HsmAdvice | undefined =>
  adviseOnHsms(
    cluster.id,
    listAbsent(cluster).map(({ id, supervisor: { state, lacksProgram } }) => ({
      id,
      state,
      lacksProgram,
    })),
  );

function adviseOnNoHsm(cluster: ServedCluster): Remedy {
  const advice = adviseOnOutage(cluster)?.text ?? adviseOnAbsent(cluster)?.advice;
  return { ...(advice && { advice }), commands: listRevivals(cluster, 1) };
}

export function toRemedy(plan: RecoveryPlan, { id }: ServedCluster): Required<Remedy> {
  const { text, commands } = adviseOnPlan(plan, { cluster: id });
  return { advice: text, commands };
}

/** The commands that bring all HSMs of a cluster into service, in at least this many zones. */
export function listRevivals(cluster: ServedCluster, zones: number): string[] {
  const usedZones = new Set(cluster.members.map(({ record }) => record.az));
  const length = Math.max(0, zones - usedZones.size);
  const additions = Array.from({ length }, () => sh`keyspan hsm add --cluster ${cluster.id}`);
  const revivals = (adviseOnOutage(cluster) ?? adviseOnAbsent(cluster))?.commands ?? [];
  return [...revivals, ...additions];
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

function planForKeys({ cluster, losses }: Backing, keys: readonly AffectedKey[]): RecoveryPlan {
  const wanted = listHsmKeys(keys);
  const isConfirmed = wanted.every((key) => diagnoseMaterial(cluster, key) !== undefined);
  // what kmsuser has deleted does not return in place, wherever a copy of it is
  const live = wanted.filter((key) => cluster.ledger.get(key)?.state === 'live');
  const loss = { ...summarizeSearches(live, losses?.recall(cluster) ?? {}), isConfirmed };
  return planRecovery({ ...observeCluster(cluster), loss });
}

/** A backup that is being deleted may be gone before the HSMs are known to be lost. */
function adviseOnHolders(backing: Backing, keys: readonly AffectedKey[]): Remedy {
  const { cluster, losses } = backing;
  const { advice, commands } = toRemedy(planForKeys(backing, keys), cluster);
  const holders = losses?.recall(cluster).backups?.holders ?? [];
  const best = listHsmKeys(keys).flatMap((key) => holders.find((one) => one.keys.has(key)) ?? []);
  const undeletions = [...new Set(best)]
    .filter(({ deleteAt }) => deleteAt !== undefined)
    .map((backup) => `To keep ${backup.id}, run \`${formatUndelete(backup)}\`.`);
  return { advice: [advice, ...undeletions].join(' '), commands };
}

function adviseOnLoss(backing: Backing, keys: readonly AffectedKey[]): Remedy {
  const { cluster, store } = backing;
  const [first] = keys;
  const plan = planForKeys(backing, keys);
  const remedy = toRemedy(plan, cluster);
  if (plan.step === 'adopt-store' || !first) return remedy;
  if (plan.step === 'confirm-loss') {
    return { ...remedy, commands: [...remedy.commands, sh`keyspan key show ${first.key.arn}`] };
  }
  if (store) return adviseOnStore({ ...backing, store }, keys, plan);
  const canImport = keys.every(({ key }) => key.origin === 'EXTERNAL');
  const isUpToKey = plan.step === 'give-up' || (canImport && plan.step === 'put-backups-back');
  if (plan.step === 'put-backups-back' && keys.length === 1 && needsRotation(first)) {
    const rotate = `To encrypt again, run \`${formatRotation(first)}\`.`;
    return { ...remedy, advice: `${remedy.advice} ${rotate}` };
  }
  if (!isUpToKey) return remedy;
  if (keys.length === 1) return adviseOnOrdinaryKey(first, cluster);
  return { advice: 'The way out depends on the key.', commands: ['keyspan key show KEY'] };
}

const needsRotation = (affected: AffectedKey): boolean =>
  affected.hasOthers && affected.key.origin === 'AWS_KMS' && !areOldVersions(affected);

/** AWS's procedure comes first, and it can also use the backups of related clusters. */
function adviseOnStore(
  { cluster, store, search }: Backing & { readonly store: NamedStore },
  keys: readonly AffectedKey[],
  plan: RecoveryPlan,
): Remedy {
  const isCandidate = ({ account }: BackupRecord): boolean => account === cluster.record.account;
  const wanted = listHsmKeys(keys);
  const backups = search?.recall({ wanted, isCandidate });
  const { sources, hasAll } = summarizeSearches(wanted, { backups });
  const commands = [sh`keyspan key-store show ${store.id}`];
  if (sources.length > 0) {
    const subject = hasAll ? 'Lost material' : 'Only some of the lost material';
    return { advice: `${subject} is in ${sources.join(' and ')}. Look up the steps.`, commands };
  }
  if (backups && plan.step === 'copy-keys') return toRemedy(plan, cluster);
  return { advice: 'Look for a backup or a related cluster that has it.', commands };
}

const listHsmKeys = (keys: readonly AffectedKey[]): HsmKeyId[] =>
  keys.flatMap(({ materials }) => materials.map(({ hsmKey }) => hsmKey));

/** For material that is in no backup and on no old token. */
function adviseOnOrdinaryKey(affected: AffectedKey, cluster: ServedCluster): Remedy {
  const { key, materials, hasOthers } = affected;
  if (key.origin === 'EXTERNAL') return adviseReimport(affected);
  const restore = toRemedy({ step: 'give-up' }, cluster).advice;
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
  return {
    advice: `${restore} To encrypt again, rotate the key.`,
    commands: [formatRotation(affected)],
  };
}

const formatRotation = ({ key }: AffectedKey): string =>
  isReplica(key)
    ? sh`keyspan key rotate ${key.id} --region ${key.primaryRegion ?? key.region}`
    : sh`keyspan key rotate ${key.arn}`;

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
