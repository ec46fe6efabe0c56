// One procedure repairs all that is wrong with a key store, so that it is disconnected at most
// once, and only if it must be (KMS guide, "Troubleshooting a custom key store").
import { findOrigin, listUsable, listZones, type Backup, type User } from '../case.js';
import { listDeletedSubnets, listPublicSubnets } from '../network.js';
import { rescueBackup } from './backups.js';
import { fetchScript, guardMove, tryStoreKeys } from './comparison.js';
import {
  connect,
  disconnect,
  hasPasswordError,
  KMS_USER,
  moveStore,
  needsPassword,
  renewKmsUser,
  requireWayBack,
  tellPassword,
} from './connection.js';
import { addHsm, freeAddresses, listUsableZones, requireSecondZone } from './hsms.js';
import { needsLookup } from './lookups.js';
import { liftEnforcement } from './mtls.js';
import { makePrivate, restoreOwnRules } from './network.js';
import type { Plan, PlannedStore } from './plan.js';
import { moveToOtherSubnets, restoreNewerBackup } from './replacement.js';
import { repairUser } from './users.js';

/** What to do before connecting again, for the errors whose cause no output shows. */
const PREPARATIONS: ReadonlyMap<string | undefined, string> = new Map([
  ['USER_LOGGED_IN', 'End every session that is logged in as kmsuser.'],
  ['NETWORK_ERRORS', 'Wait a few minutes.'],
  [
    'INSUFFICIENT_FREE_ADDRESSES_IN_SUBNET',
    "Make sure that each of the cluster's subnets has two free addresses.",
  ],
]);

/** KMS needs HSMs in two zones to update a store, and to create a key. */
function ensureTwoZones(plan: Plan): void {
  const { hsmsByZone } = plan.state;
  // the first HSM is restored from the newest backup
  if (hsmsByZone.size === 0) rescueBackup(plan);
  requireSecondZone(plan);
  while (hsmsByZone.size < Math.min(2, listUsableZones(plan).length)) addHsm(plan);
}

/** KMS neither updates nor connects a store whose cluster has a public subnet. */
function ensurePrivate(plan: Plan): void {
  for (const { id, table } of listPublicSubnets(plan.given)) makePrivate(plan, id, table);
}

const findNewestBackup = ({ given }: Plan, cluster: string | undefined): Backup | undefined =>
  listUsable(given, cluster)[0];

/** Gives this cluster the store of the cluster from whose backup it was restored. */
function takeOverStore(plan: Plan, store: PlannedStore): void {
  if (!plan.state.users) {
    return plan.add('Review this cluster again, because the next steps depend on its users.');
  }
  ensurePrivate(plan);
  renewKmsUser(plan);
  const newest = findNewestBackup(plan, store.cluster)?.BackupId;
  const newer = newest === plan.given.cluster.SourceBackupId ? undefined : newest;
  const advice =
    `keep this cluster. Restore ${newer ?? 'a newer backup'} with the same mode, tags and ` +
    "retention, and follow that cluster's review";
  fetchScript(plan);
  guardMove(plan, store, plan.clusterId, advice);
  moveStore(plan, store, { cluster: plan.clusterId, hasNewPassword: true });
  tryStoreKeys(plan, store, plan.clusterId);
}

function reconnect(plan: Plan, store: PlannedStore): void {
  const renewsPassword = needsPassword(plan, store);
  if (!renewsPassword && store.state !== 'FAILED') return;
  // another attempt with a wrong password would count toward the lockout
  if (!renewsPassword && hasPasswordError(store)) {
    return plan.add(
      'Add the output of this command to the evidence, and review the cluster again, ' +
        'because kmsuser needs repair.',
      [plan.cli('user list')],
    );
  }
  ensurePrivate(plan);
  disconnect(plan, store);
  const preparation = PREPARATIONS.get(store.error);
  if (preparation) plan.add(preparation);
  if (renewsPassword) {
    renewKmsUser(plan);
    tellPassword(plan, store);
  }
  connect(plan, store);
}

export function repairKeyStore(plan: Plan): void {
  const { given, state } = plan;
  const { store } = state;
  if (!store || !plan.begin('key store')) return;
  if (store.isOnOrigin) {
    requireWayBack(plan);
    plan.add(
      `Go on only if this cluster is meant to take over the key store ${store.id}. If it is a ` +
        'rehearsal, or the original is to get HSMs again, accept this finding with --baseline.',
    );
    // the newer backup may have more of the store's keys
    const newest = state.open.has('stale-restore') && findNewestBackup(plan, findOrigin(given));
    if (newest) return restoreNewerBackup(plan, newest);
  } else if (store.wasDisconnected) {
    plan.add('Go on only if this disconnected store is meant to connect again.');
  }
  liftEnforcement(plan);
  restoreOwnRules(plan);
  const lacksSubnet = store.isOnOrigin
    ? listUsableZones(plan).length < 2
    : store.error === 'SUBNET_NOT_FOUND';
  if (lacksSubnet || listDeletedSubnets(given).length > 0) return moveToOtherSubnets(plan);
  for (const zone of listZones(given.cluster)) freeAddresses(plan, zone);
  if (needsPassword(plan, store) || state.hsmsByZone.size === 0) ensureTwoZones(plan);
  if (store.isOnOrigin) takeOverStore(plan, store);
  else reconnect(plan, store);
}

/** Changing the password of kmsuser behind KMS's back would break its store. */
export function repairAnyUser(plan: Plan, user: User): void {
  const { store } = plan.state;
  if (user.username !== KMS_USER || store?.isOnOrigin) return repairUser(plan, user);
  if (store) return repairKeyStore(plan);
  if (plan.given.evidence.find('keyStores')) return repairUser(plan, user);
  throw needsLookup('whether KMS uses this cluster');
}
