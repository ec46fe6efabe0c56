// The one procedure that replaces a cluster with a new one from a backup, and the reasons for it.
import { sh, type Word } from '../../../core/text/shell-words.js';
import { FINDINGS_SHOWN_MAX } from '../../../protocol/review-terms.js';
import { isElsewhere, listDated, listUsable, nameBackup, takenAt, type Backup } from '../case.js';
import { listLacking, nameKeys, readStoreKeys, type Coverage } from '../key-coverage.js';
import { isQuorumUnknown, needsQuorumValue, SERVICES } from './admins.js';
import { fetchBackup, findBetterBackup, rescueBackup, takeBackup } from './backups.js';
import { compareClusters, fetchScript, guardMove, tryStoreKeys } from './comparison.js';
import {
  disconnect,
  KMS_USER,
  moveStore,
  needsPassword,
  renewKmsUser,
  requireWayBack,
} from './connection.js';
import {
  copyLaterKeys,
  nameNewPassword,
  repeatLaterChanges,
  resetKmsUser,
} from './earlier-backup.js';
import { findProvenZone, makeRoom } from './hsms.js';
import { lacksAny, needsLookup } from './lookups.js';
import { liftEnforcement } from './mtls.js';
import {
  addClusterToCli,
  addNewHsms,
  checkQuotasForBoth,
  createCluster,
  NEW_CLUSTER,
} from './new-cluster.js';
import type { DeadEnd, Plan, PlannedStore } from './plan.js';
import { variable } from './shell.js';
import { runGate, runMove, runRestore } from './stages.js';

/** Provides a backup that lacks the cluster's latest keys and users. */
type EarlierBackup = () => Word;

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

/** Only a connection shows that KMS has the right password. */
const mayLackPassword = (plan: Plan, store: PlannedStore): boolean =>
  needsPassword(plan, store) || (store.state !== 'CONNECTED' && plan.state.users !== undefined);

function stopChanges(plan: Plan): void {
  const { store } = plan.state;
  const kmsKeys = store ? ` That includes KMS keys in the key store ${store.id}.` : '';
  plan.add(`Create, change and delete no key or user in ${plan.clusterId} from now on.${kmsKeys}`);
}

function restoreBackup(plan: Plan, backup: Word): void {
  plan.only('runbook', () => runRestore(plan, backup));
  plan.only('by hand', () => createCluster(plan, backup));
}

/** Creates the new cluster from a backup with all that the old one has now. */
function restoreFreshBackup(plan: Plan): void {
  const { store } = plan.state;
  // the backup must have these repairs, which makes the outage longer
  if (store) liftEnforcement(plan);
  if (store && mayLackPassword(plan, store)) {
    disconnect(plan, store);
    renewKmsUser(plan);
  }
  if (!hasActiveHsm(plan)) return restoreBackup(plan, rescueBackup(plan));
  // both ways need room for a temporary HSM
  makeRoom(plan, findProvenZone(plan));
  plan.only('runbook', () => runRestore(plan, undefined));
  // deleting the temporary HSM makes a newer backup, so the cluster must exist by then
  plan.only('by hand', () => takeBackup(plan, (backup) => createCluster(plan, backup)));
}

function retireOldCluster(plan: Plan): void {
  const { clusterId } = plan;
  const { store } = plan.state;
  plan.add(
    "Give your clients the new cluster's id and security group. Then review that cluster for " +
      'what is left, such as a copy of its backup in another region, or any findings below.',
  );
  if (hasActiveHsm(plan)) {
    const text = `Keep ${clusterId} and its backups. It may go only when this script says so.`;
    plan.only('by hand', () => compareClusters(plan, text));
    return plan.only('runbook', () => runGate(plan));
  }
  if (store) plan.only('by hand', () => tryStoreKeys(plan, store, NEW_CLUSTER));
  plan.add(
    `Keep ${clusterId} and its backups, because without an active HSM it cannot be compared.`,
  );
}

/** @param earlier without it, the steps take a fresh backup */
function replaceCluster(plan: Plan, earlier?: EarlierBackup): void {
  const { store } = plan.state;
  plan.requireSettled();
  // the repairs that wait for it may be needed to copy the keys
  if (SERVICES.some((service) => isQuorumUnknown(plan, service))) throw needsQuorumValue();
  requireKnownStore(plan);
  const hasNewPassword = store !== undefined && (!!earlier || mayLackPassword(plan, store));
  checkQuotasForBoth(plan);
  if (hasActiveHsm(plan)) stopChanges(plan);
  if (earlier) restoreBackup(plan, earlier());
  else restoreFreshBackup(plan);
  plan.only('by hand', () => {
    addNewHsms(plan);
    if (!store && !hasActiveHsm(plan)) return;
    addClusterToCli(plan, { isEnforced: !earlier && plan.state.isEnforced });
    fetchScript(plan, earlier ? [nameNewPassword(plan)] : []);
  });
  if (earlier && hasActiveHsm(plan)) {
    repeatLaterChanges(plan);
    plan.only('by hand', () => copyLaterKeys(plan));
  }
  if (store) {
    plan.only('runbook', () => runMove(plan, store.id));
    plan.only('by hand', () => {
      if (earlier) resetKmsUser(plan);
      guardMove(plan, store, NEW_CLUSTER, 'keep the old cluster');
      moveStore(plan, store, { cluster: NEW_CLUSTER, hasNewPassword });
    });
  }
  retireOldCluster(plan);
}

export function moveToOtherSubnets(plan: Plan): void {
  plan.add("A cluster's subnets cannot be changed, so its keys must move to a new one.");
  replaceCluster(plan);
}

export function restoreNewerBackup(plan: Plan, newest: Backup): void {
  plan.add(
    'If you restored an older backup on purpose, as after a lockout, accept stale-restore with ' +
      `--baseline. Otherwise a new cluster from ${newest.BackupId} takes this one's place.`,
  );
  replaceCluster(plan, () => fetchBackup(plan, newest));
}

/** Names the copies in other regions of which this region has no usable equal. */
function describeOnlyCopies({ given, clusterId }: Plan): string {
  const usable = listUsable(given, clusterId);
  const local = new Set(usable.filter((backup) => !isElsewhere(backup, given)).map(takenAt));
  const copies = usable.filter((backup) => !local.has(takenAt(backup)));
  if (copies.length === 0) return '';
  const names = copies.slice(0, FINDINGS_SHOWN_MAX).map(nameBackup).join(', ');
  return (
    ` Also consider the copies that only other regions have, such as ${names}. To use one, ` +
    "bring it here with copy-backup-to-region, wait until it is READY, and take the new copy's id."
  );
}

function recoverFromLockout(plan: Plan, reason: string): void {
  plan.add(`${reason} AWS cannot repair that. Keep this cluster, whose keys still work.`);
  const list = sh`cloudhsmv2 describe-backups --filters clusterIds=${plan.clusterId},states=READY`;
  plan.add(
    'Look up the newest backup from before this happened, and set EARLIER_BACKUP to its id. If ' +
      "the new cluster's review reports stale-restore, accept that with --baseline." +
      describeOnlyCopies(plan),
    [plan.query(list, 'Backups[].[BackupId,CreateTimestamp]')],
  );
  replaceCluster(plan, () => variable('EARLIER_BACKUP'));
}

/** Names the KMS keys that a cluster without an active HSM cannot hand over. */
function warnOfLaterKeys(plan: Plan, backup: string, untilMs: number): void {
  const keys = readStoreKeys(plan.given);
  const lacking = keys ? listLacking(keys, untilMs) : [];
  if (lacking.length === 0) return;
  plan.add(
    `${backup} lacks ${nameKeys(lacking)}. The key store moves only if you give up those keys, ` +
      'as the check before the move explains. Their ciphertexts then stay unreadable.',
  );
}

function restoreBetterBackup(plan: Plan, { backup, untilMs }: Coverage): void {
  plan.add(`Of the listed backups, ${nameBackup(backup)} has the most keys, so restore that one.`);
  warnOfLaterKeys(plan, backup.BackupId, untilMs);
  replaceCluster(plan, () => fetchBackup(plan, backup));
}

function replaceDeadCluster(plan: Plan): void {
  plan.add(
    `Keep ${plan.clusterId} and its HSMs, which may hold keys that no backup has. Ask AWS's ` +
      'support whether one can recover. If you cannot wait for that, go on with a new cluster.',
  );
  const better = findBetterBackup(plan);
  if (better) return restoreBetterBackup(plan, better);
  const backup = rescueBackup(plan);
  const listed = listDated(plan.given).find(({ BackupId }) => BackupId === backup);
  if (listed) warnOfLaterKeys(plan, backup, listed.CreateTimestamp);
  replaceCluster(plan, () => backup);
}

function searchForBackup(plan: Plan): void {
  const better = findBetterBackup(plan);
  if (better) {
    plan.add('Delete nothing. No HSM is active, and a new one would not get the latest keys.');
    return restoreBetterBackup(plan, better);
  }
  plan.add('Delete nothing. No HSM is active, and no usable backup was listed in this region.');
  plan.add(
    "Look for a backup in each region, including this one. If there is none, ask AWS's support.",
    [plan.aws('cloudhsmv2 describe-backups', variable('OTHER_REGION'))],
  );
}

export function leaveDeadEnd(plan: Plan, { kind, message }: DeadEnd): void {
  if (kind === 'lockout') recoverFromLockout(plan, message);
  else if (kind === 'dead-hsms') replaceDeadCluster(plan);
  else searchForBackup(plan);
}
