// The one procedure that replaces a cluster with a new one from a backup, and the reasons for it.
import { sh, type Word } from '../../core/text/shell-words.js';
import { listCopies, type Backup } from '../case.js';
import { isQuorumUnknown, needsQuorumValue, SERVICES } from './admins.js';
import { copyNewCluster, fetchBackup, rescueBackup, takeBackup } from './backups.js';
import {
  disconnect,
  KMS_USER,
  moveStore,
  needsPassword,
  renewKmsUser,
  requireWayBack,
} from './connection.js';
import {
  addClusterToCli,
  copyLaterKeys,
  copyLaterMaterial,
  prepareKmsUser,
} from './earlier-backup.js';
import { lacksAny, needsLookup } from './lookups.js';
import { liftEnforcement } from './mtls.js';
import { addNewHsms, checkQuotaForBoth, createCluster, NEW_CLUSTER } from './new-cluster.js';
import type { DeadEnd, Plan, PlannedStore } from './plan.js';
import { variable } from './shell.js';
import { IF_NONE_MISSING, noteStoreKeys, testStoreKeys } from './store-keys.js';

/** Where a new cluster gets its keys, and what a key store needs before it can follow. */
interface Source {
  /** adds the steps that create the cluster */
  readonly create: (plan: Plan, store: PlannedStore | undefined) => void;
  /** adds the steps that move the store, once the cluster has its HSMs */
  readonly complete: (plan: Plan, store: PlannedStore | undefined) => void;
}

const hasActiveHsm = ({ state }: Plan): boolean => state.hsmsByZone.size > 0;

/** @throws Obstacle if a key store could be left behind */
function requireKnownStore(plan: Plan): void {
  const { users, store } = plan.state;
  const mayHaveStore = users?.some(({ name }) => name === KMS_USER) ?? true;
  if (!store && mayHaveStore && lacksAny(plan, 'keyStores')) {
    throw needsLookup('whether KMS uses this cluster');
  }
  if (store?.state === 'CONNECTED') requireWayBack(plan);
}

function replaceCluster(plan: Plan, source: Source): void {
  const { store } = plan.state;
  const [copy] = listCopies(plan.given);
  plan.requireSettled();
  // the repairs that wait for it may be needed to copy the keys
  if (SERVICES.some((service) => isQuorumUnknown(plan, service))) throw needsQuorumValue();
  requireKnownStore(plan);
  // a backup on demand takes one more HSM
  checkQuotaForBoth(plan, copy ? 1 : 0);
  if (hasActiveHsm(plan)) {
    const kmsKeys = store ? ` That includes KMS keys in the key store ${store.id}.` : '';
    plan.add(
      `Create, change and delete no key or user in ${plan.clusterId} from now on, because the ` +
        `new cluster would miss that.${kmsKeys}`,
    );
  }
  source.create(plan, store);
  addNewHsms(plan);
  source.complete(plan, store);
  if (store) testStoreKeys(plan);
  if (copy) copyNewCluster(plan, copy);
  plan.add("Give your clients the new cluster's id and security group, and review that cluster.");
  const withStore = store ? ', the key store has moved to it, and all its KMS keys work' : '';
  plan.add(
    `Keep ${plan.clusterId} and its backups. It may go only when the new cluster lists every key ` +
      `of every crypto-user${withStore}.`,
  );
}

/** Only a connection shows that KMS has the right password. */
const mayLackPassword = (plan: Plan, store: PlannedStore): boolean =>
  needsPassword(plan, store) || (store.state !== 'CONNECTED' && plan.state.users !== undefined);

/** A backup with all that the cluster has now. */
function fromFreshBackup(): Source {
  let hasNewPassword = false;
  return {
    create(plan, store) {
      // the backup must have these repairs, which makes the outage longer
      if (store) liftEnforcement(plan);
      hasNewPassword = store !== undefined && mayLackPassword(plan, store);
      if (store && hasNewPassword) {
        disconnect(plan, store);
        renewKmsUser(plan);
      }
      if (!hasActiveHsm(plan)) return createCluster(plan, rescueBackup(plan));
      // deleting the temporary HSM makes a newer backup, so the cluster must exist by then
      takeBackup(plan, (backup) => createCluster(plan, backup));
    },
    complete(plan, store) {
      if (!store) return;
      noteStoreKeys(plan, store);
      moveStore(plan, store, { cluster: NEW_CLUSTER, hasNewPassword });
    },
  };
}

/** A backup that lacks the cluster's latest keys and users. */
const fromEarlierBackup = (provide: (plan: Plan) => Word): Source => ({
  create: (plan) => createCluster(plan, provide(plan)),
  complete(plan, store) {
    if (store || hasActiveHsm(plan)) addClusterToCli(plan);
    if (hasActiveHsm(plan)) copyLaterKeys(plan);
    if (!store) return;
    prepareKmsUser(plan);
    copyLaterMaterial(plan, store);
    const condition = IF_NONE_MISSING;
    moveStore(plan, store, { cluster: NEW_CLUSTER, hasNewPassword: true, condition });
  },
});

export function moveToOtherSubnets(plan: Plan): void {
  plan.add("A cluster's subnets cannot be changed, so its keys must move to a new one.");
  replaceCluster(plan, fromFreshBackup());
}

export function restoreNewerBackup(plan: Plan, newest: Backup): void {
  plan.add(
    'If you restored an older backup on purpose, as after a lockout, accept stale-restore with ' +
      `--baseline. Otherwise a new cluster from ${newest.BackupId} takes this one's place.`,
  );
  replaceCluster(
    plan,
    fromEarlierBackup(() => fetchBackup(plan, newest)),
  );
}

function recoverFromLockout(plan: Plan, reason: string): void {
  plan.add(`${reason} AWS cannot repair that. Keep this cluster, whose keys still work.`);
  const list = sh`cloudhsmv2 describe-backups --filters clusterIds=${plan.clusterId},states=READY`;
  plan.add(
    'Look up the newest backup from before this happened, and set EARLIER_BACKUP to its id. It ' +
      "lacks all later keys and users. If the new cluster's review reports stale-restore, accept " +
      'that with --baseline, because the newer backups have the lockout. Version 1 of the AWS ' +
      'CLI prints seconds, which date -d @SECONDS converts.',
    [plan.query(list, 'Backups[].[BackupId,CreateTimestamp]')],
  );
  replaceCluster(
    plan,
    fromEarlierBackup(() => variable('EARLIER_BACKUP')),
  );
}

function searchForBackup(plan: Plan): void {
  const [copy] = listCopies(plan.given);
  plan.add('Delete nothing. No HSM is active, and no usable backup was listed in this region.');
  if (copy) {
    return replaceCluster(
      plan,
      fromEarlierBackup(() => fetchBackup(plan, copy)),
    );
  }
  plan.add(
    "Look for a backup in each region, including this one. If there is none, ask AWS's support.",
    [plan.aws('cloudhsmv2 describe-backups', variable('OTHER_REGION'))],
  );
}

export function leaveDeadEnd(plan: Plan, { kind, message }: DeadEnd): void {
  if (kind === 'lockout') recoverFromLockout(plan, message);
  else searchForBackup(plan);
}
