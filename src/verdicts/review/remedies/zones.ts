// Steps that spread a cluster over zones.
import { countSurvivors } from '../case.js';
import { deleteCluster, deleteHsm } from './deletion.js';
import { addHsm, createHsm, listUsableZones, requireSecondZone } from './hsms.js';
import { checkClusterQuota, createCluster, NEW_CLUSTER } from './new-cluster.js';
import { needsActiveHsm, type Plan } from './plan.js';
import { moveToOtherSubnets } from './replacement.js';
import { variable } from './shell.js';

export function addSecondZone(plan: Plan): void {
  if (listUsableZones(plan).length < 2) return moveToOtherSubnets(plan);
  requireSecondZone(plan);
  if (plan.state.hsmsByZone.size < 2) addHsm(plan);
}

export function addSpareHsms(plan: Plan): void {
  if (plan.state.hsmsByZone.size === 0) throw needsActiveHsm();
  if (listUsableZones(plan).length < 2) {
    moveToOtherSubnets(plan);
    return plan.add('Give the new cluster one HSM in each of three zones, or two in each of two.');
  }
  requireSecondZone(plan);
  while (countSurvivors(plan.state.hsmsByZone) < 2) addHsm(plan);
}

/** For a cluster that is not initialized, and so has neither keys nor users. */
export function startAgain(plan: Plan): void {
  plan.add(
    'Do not initialize this cluster. Starting again loses nothing as long as this prints ' +
      'UNINITIALIZED.',
    [plan.describeCluster('Clusters[0].State')],
  );
  checkClusterQuota(plan);
  createCluster(plan);
  createHsm(plan, 'Add its first HSM, whose CSR you then sign.', {
    zone: variable('ZONE_A'),
    cluster: NEW_CLUSTER,
  });
  for (const { HsmId } of plan.given.cluster.Hsms) {
    deleteHsm(plan, `Delete the old cluster's ${HsmId}.`, HsmId);
  }
  deleteCluster(plan, 'Delete the old cluster.');
}
