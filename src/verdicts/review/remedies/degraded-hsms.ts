// Steps that bring back or replace degraded HSMs.
import { sh } from '../../../core/text/shell-words.js';
import { countSurvivors, differs, isDead, listDegraded } from '../case.js';
import type { Item } from '../outputs.js';
import { findOwnStore } from '../stores.js';
import { findTrial, isHolderDown, isRefusedLogin } from '../tried-keys.js';
import { KMS_USER } from './connection.js';
import { deleteHsm, findObstacle } from './deletion.js';
import {
  addHsm,
  awaitZone,
  countActive,
  isAtQuota,
  lacksSecondZone,
  listWorkingZones,
} from './hsms.js';
import { LIST_ALL_KEYS } from './lookups.js';
import { listFailedKeys } from './lost-material.js';
import { DeadEnd, type Plan } from './plan.js';

/** Only the daemon's trial gives these reasons, and only Keyspan can start an HSM. */
function shouldStartHsms({ given }: Plan): boolean {
  const store = findOwnStore(given);
  const keys = (store && findTrial(given, store)?.keys) ?? [];
  return keys.some((key) => isHolderDown(key) || isRefusedLogin(key));
}

/** The later steps do not count on these HSMs, because they may never return. */
export function startHsms(plan: Plan): void {
  const degraded = listDegraded(plan.given.cluster);
  if (degraded.length === 0 || !plan.begin('start HSMs')) return;
  plan.add(
    'Start the HSMs that are down, unless you have tried that. If one becomes ACTIVE, stop here ' +
      'and review again. Otherwise go on. On AWS, you would ask its support.',
    degraded.map(({ HsmId }) => sh`keyspan hsm start ${HsmId} --cluster ${plan.clusterId}`),
  );
}

/**
 * No output shows which HSM replaces which. So the aim depends only on the zones that have HSMs in
 * any state, and a review that is repeated finds it reached.
 */
function lacksHsm(plan: Plan): boolean {
  const { hsmsByZone } = plan.state;
  // clients use and list keys only with two HSMs
  if (countActive(plan) < 2) return true;
  if (listWorkingZones(plan).length < 2) return false;
  const listed = plan.given.cluster.Hsms.map(({ AvailabilityZone }) => AvailabilityZone);
  const { size } = new Set([...listed, ...hsmsByZone.keys()]);
  return size > 2 ? countSurvivors(hsmsByZone) < 2 : hsmsByZone.size < size;
}

function checkCoverage(plan: Plan): void {
  const hasOwners = plan.state.users?.some(
    ({ name, role }) => role !== 'admin' && !role.startsWith('internal') && name !== KMS_USER,
  );
  if (hasOwners === false || !plan.begin('coverage')) return;
  const partial = plan.given.evidence
    .listKnown('keys')
    .find((key) => differs(key['key-info']?.['cluster-coverage']));
  const example = partial ? `, as ${partial['key-reference']} was` : '';
  plan.add(
    `Have each crypto-user except kmsuser run ${LIST_ALL_KEYS}. ` +
      `If a key is missing or inconsistent${example}, stop and ask AWS's support.`,
  );
}

const isDeleted = ({ state }: Plan, id: string): boolean => state.done.has(`delete ${id}`);

function deleteDegraded(plan: Plan, id: string): void {
  if (!plan.begin(`delete ${id}`)) return;
  checkCoverage(plan);
  deleteHsm(
    plan,
    `Delete ${id}, once no client knows only its address. Keys that no other HSM has are lost.`,
    id,
  );
}

/** At the quota, a degraded HSM goes before its replacement comes, if that is safe. */
function freeSlot(plan: Plan): void {
  const { hsmsByZone, open } = plan.state;
  if (!isAtQuota(plan) || lacksSecondZone(plan)) return;
  // owners can list their keys only with two HSMs
  if (countActive(plan) < 2) return;
  const left = listDegraded(plan.given.cluster).filter(
    ({ HsmId }) => open.has(`hsm-degraded: ${HsmId}`) && !isDeleted(plan, HsmId),
  );
  const besideActive = left.find(({ AvailabilityZone }) => hsmsByZone.has(AvailabilityZone));
  // any other may be the only sign that its zone is down, which a cluster in one zone must keep
  const hsm = besideActive ?? (hsmsByZone.size > 1 ? left[0] : undefined);
  if (hsm && !findObstacle(plan, hsm.HsmId)) deleteDegraded(plan, hsm.HsmId);
}

function addReplacements(plan: Plan): void {
  const mayRecover = listFailedKeys(plan.given).length > 0;
  while (lacksHsm(plan)) {
    // a recovery needs the last slot for its temporary cluster
    if (mayRecover && (isAtQuota(plan) || isAtQuota(plan, 1))) return;
    freeSlot(plan);
    addHsm(plan);
  }
}

export function replaceHsm(plan: Plan, hsm: Item<'clusters'>['Hsms'][number]): void {
  const { HsmId, AvailabilityZone: zone } = hsm;
  if (plan.given.cluster.State === 'UNINITIALIZED') {
    deleteHsm(plan, `Delete ${HsmId}. The cluster then needs a certificate for a new CSR.`, HsmId);
    return addHsm(plan, zone);
  }
  if (isDead(plan.given.cluster)) throw new DeadEnd('dead-hsms');
  if (plan.state.hsmsByZone.size === 0) {
    return plan.add(
      `Ask AWS's support, and keep ${HsmId}. No HSM is active, so it may hold keys that no ` +
        'backup has.',
    );
  }
  // this also waits for a replacement that AWS has begun by itself
  plan.requireSettled();
  if (shouldStartHsms(plan)) startHsms(plan);
  else addReplacements(plan);
  const obstacle = findObstacle(plan, HsmId);
  if (obstacle) return obstacle.instead(plan);
  if (lacksSecondZone(plan)) return awaitZone(plan);
  deleteDegraded(plan, HsmId);
}

export function watchDegradedCluster(plan: Plan): void {
  // a degraded HSM explains the state, and has its own steps
  if (listDegraded(plan.given.cluster).length > 0) return;
  plan.add("If the cluster stays DEGRADED although all its HSMs are active, ask AWS's support.", [
    plan.describeCluster('Clusters[0].[State,StateMessage]'),
  ]);
}
